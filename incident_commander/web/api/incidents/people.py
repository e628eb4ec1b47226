"""Routes for corrections, snoozing, hints, orders, postmortems and silences."""

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from typing import Annotated

from fastapi import Path, Request
from pydantic import BaseModel, Field

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.manual import Order, Silence
from incident_commander.core.incident import Incident
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.incidents.fixing.approvals import acknowledge_for_order
from incident_commander.incidents.people import edits, requests
from incident_commander.incidents.people.hints import record_hint
from incident_commander.incidents.people.undoing import request_undo
from incident_commander.incidents.stage_context import load_record
from incident_commander.oncall.silenced import check_legacy_silence
from incident_commander.oncall.silences import (
    BadPattern,
    IncidentSilenceAsked,
    SilenceAsked,
    end_silence,
    list_silences,
    set_silence,
    silence_incident,
)
from incident_commander.web.views.reports.peaks import read_stored_postmortem
from incident_commander.web.views.reports.postmortems import load_with_figure

from ..alerts.body import JsonBodyRouter, build_model_body_schema, read_as
from ..operators import Acting, build_approver, build_entitlement, build_incident_error_docs
from ..problems import Refused
from ..services import ApiServices
from .routes import IncidentKey

_INCIDENT = "/api/incidents/{incident_id}"
REFUSALS = build_incident_error_docs("The current state does not allow this. See the error for details.")


class Silences(BaseModel):
    """The active and scheduled silences. `warnings` explains, by id, why a silence may not cover what was meant."""

    silences: list[Silence]
    warnings: dict[str, str] = Field(default={}, exclude_if=lambda found: not found)


class Postmortem(BaseModel):
    """An incident's postmortem, which is empty until the incident ends. `revision` is the number of edits."""

    markdown: str
    revision: int


def build_people_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes for manual actions on an incident, and the routes under `/api/silences`."""
    router, database = JsonBodyRouter(tags=["incidents"], responses=REFUSALS), services.database

    def add[M: BaseModel](
        path: str, model: type[M], change: Callable[[Database, IncidentId, str, M], Awaitable[None]]
    ) -> None:
        @router.post(f"{_INCIDENT}/{path}", summary=change.__doc__, openapi_extra=build_model_body_schema(model))
        async def changed(incident_id: IncidentKey, request: Request, operator: Acting) -> Incident:
            asked = await read_as(model, request)
            await edits.check_edit_permission(build_entitlement(services, operator), IncidentId(incident_id), asked)
            if isinstance(asked, requests.PostmortemAsked):
                await edits.require_readable_postmortem(database, IncidentId(incident_id), operator.log_access)
            await change(database, IncidentId(incident_id), operator.name, asked)
            async with database.read() as unit:
                return await unit.incidents.get(IncidentId(incident_id))

    add("edit", requests.EditAsked, edits.edit_incident)
    add("snooze", requests.SnoozeAsked, edits.snooze_incident)
    add("hints", requests.HintAsked, record_hint)
    add("postmortem", requests.PostmortemAsked, edits.edit_postmortem)

    @router.get(f"{_INCIDENT}/postmortem", summary="The postmortem in Markdown")
    async def postmortem(incident_id: IncidentKey) -> Postmortem:
        record, figure = await load_with_figure(database, IncidentId(incident_id))
        return Postmortem(
            markdown=read_stored_postmortem(record, figure), revision=len(record.of_kind("postmortem.edited"))
        )

    @router.post(
        f"{_INCIDENT}/orders",
        status_code=202,
        summary="Run an action without a vote; policy, checks, kill switch and rollback apply",
    )
    async def order(incident_id: IncidentKey, asked: requests.OrderAsked, operator: Acting, request: Request) -> Order:
        given = await services.operations.orders.give(IncidentId(incident_id), operator.name, asked, operator.rights)
        await acknowledge_for_order(database, services.routing, given, build_approver(services, operator, request))
        return given

    @router.post(
        f"{_INCIDENT}/undo", status_code=202, summary="Undo a fix that was left in place without having been verified"
    )
    async def undo(incident_id: IncidentKey, asked: requests.UndoAsked, operator: Acting) -> Incident:
        return await request_undo(services.operations.orders, IncidentId(incident_id), operator.name, asked)

    @router.post("/api/risks/{risk_id}/fix", status_code=202, tags=["risks"], summary="Start the fix of a risk")
    async def fix(risk_id: str, operator: Acting) -> Incident:
        """Start the offered fix and return its record. The vote, the policy, approval and verification apply."""
        try:
            started = await services.operations.fix_ahead.start(risk_id, operator.name)
        except NotPossible as error:
            raise Refused(409, "risk_id", risk_id[:64], str(error), "GET /api/risks lists the open risks") from error
        return (await load_record(database, started)).incident

    @router.get("/api/silences", summary="List the active and scheduled silences for your services")
    async def listed(request: Request) -> Silences:
        async with database.read() as unit:
            found = await list_silences(unit, datetime.now(UTC))
        rights = request.user.rights
        # A script that manages silences finds its own by their conditions, which may hold an email address.
        shown = [
            silence.mask(keep_contacts=rights.has("respond", silence.services))
            for silence in found
            if rights.has("read", silence.services)
        ]
        return Silences(
            silences=shown, warnings={each.id: text for each in shown if (text := check_legacy_silence(each))}
        )

    @router.post("/api/silences", summary="Silence alerts until a given time")
    async def silence(asked: SilenceAsked, operator: Acting) -> Silence:
        try:
            return await set_silence(database, operator.name, asked, is_limited=not operator.rights.has("respond"))
        except BadPattern as error:
            subject = asked.draft().subject
            raise Refused(422, "body", subject, "the silence would have no effect", str(error)) from error

    @router.post(f"{_INCIDENT}/silence", summary="Silence all alerts of an incident until a given time")
    async def silence_all(incident_id: IncidentKey, asked: IncidentSilenceAsked, operator: Acting) -> Silence:
        return await silence_incident(
            database, IncidentId(incident_id), operator.name, asked, operator.rights.within("respond")
        )

    @router.delete("/api/silences/{silence_id}", summary="End a silence now")
    async def end(silence_id: Annotated[str, Path(max_length=64)], operator: Acting) -> Silence:
        return (await end_silence(database, operator.name, silence_id)).mask(keep_contacts=True)

    return router
