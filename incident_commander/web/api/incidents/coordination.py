"""Routes for an incident's notes, updates, roles and call. `GET /api/incidents/{id}` has the team in its story."""

from functools import partial
from typing import Annotated

from fastapi import Path
from pydantic import BaseModel

from incident_commander.core.base import IncidentId
from incident_commander.core.incident import Incident
from incident_commander.core.story import StoryTeam, StoryUpdate
from incident_commander.core.story.team import build_team
from incident_commander.core.story.updates import list_updates
from incident_commander.incidents.coordination import roles, updates
from incident_commander.incidents.coordination.drafts import draft_update
from incident_commander.incidents.coordination.notices import Reach
from incident_commander.incidents.coordination.requests import CallAsked, RoleAsked, UpdateAsked
from incident_commander.incidents.people.requests import NoteAsked
from incident_commander.incidents.stage_context import load_record
from incident_commander.web.views.reports.status.publishing import draft_for_status_page, explain_unpublished

from ..alerts.body import JsonBodyRouter
from ..operators import Acting
from ..services import ApiServices
from .assignment import find_known_person
from .people import REFUSALS
from .routes import IncidentKey


class UpdateList(BaseModel):
    """An incident's updates, newest first, and drafts for the next one.

    `public_draft` is empty if the status page does not show the incident.
    """

    updates: list[StoryUpdate]
    draft: str
    public_draft: str


def build_coordination_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes `notes`, `updates`, `roles` and `call` under `/api/incidents/{id}`."""
    router = JsonBodyRouter(prefix="/api/incidents/{incident_id}", tags=["incidents"], responses=REFUSALS)
    database, operations = services.database, services.operations

    @router.post("/notes", summary="Write a note on the timeline, and notify the people whom it mentions")
    async def note(incident_id: IncidentKey, asked: NoteAsked, operator: Acting) -> Incident:
        await updates.add_note(database, operations.notifications, IncidentId(incident_id), operator.name, asked)
        async with database.read() as unit:
            return await unit.incidents.get(IncidentId(incident_id))

    @router.get("/updates", summary="List the updates, with drafts for the next one")
    async def read_updates(incident_id: IncidentKey) -> UpdateList:
        record = await load_record(database, IncidentId(incident_id))
        public_draft = draft_for_status_page(operations.status_file, record)
        return UpdateList(updates=list_updates(record.events), draft=draft_update(record), public_draft=public_draft)

    @router.post("/updates", summary="Post or correct an update; this pages nobody")
    async def post(incident_id: IncidentKey, asked: UpdateAsked, operator: Acting) -> updates.PostedUpdate:
        explain = partial(explain_unpublished, operations.status_file)
        key = IncidentId(incident_id)
        return await updates.post_update(database, operations.notifications, key, operator.name, asked, explain)

    @router.post("/updates/preview", summary="Preview a public update, and get the digest that publishing it needs")
    async def preview(incident_id: IncidentKey, asked: UpdateAsked, _: Acting) -> updates.UpdatePreview:
        record = await load_record(database, IncidentId(incident_id))
        return updates.preview_update(record, asked, partial(explain_unpublished, operations.status_file))

    @router.delete("/updates/{update_id}", summary="Withdraw an update")
    async def withdraw(
        incident_id: IncidentKey, update_id: Annotated[str, Path(max_length=64)], operator: Acting
    ) -> Reach:
        key = IncidentId(incident_id)
        return await updates.withdraw_update(database, operations.notifications, key, operator.name, update_id)

    @router.post("/roles", summary="Give a responder a role, or name the lead")
    async def role(incident_id: IncidentKey, asked: RoleAsked, operator: Acting) -> StoryTeam:
        key = IncidentId(incident_id)
        known = asked.updated({"person": await find_known_person(services, "person", asked.person, key, operator)})
        await roles.assign_role(database, operations.notifications, key, operator.name, known)
        return build_team(await load_record(database, key))

    @router.post("/call", summary="Set or remove the link to the call")
    async def call(incident_id: IncidentKey, asked: CallAsked, operator: Acting) -> StoryTeam:
        await roles.set_call_link(database, IncidentId(incident_id), operator.name, asked)
        return build_team(await load_record(database, IncidentId(incident_id)))

    return router
