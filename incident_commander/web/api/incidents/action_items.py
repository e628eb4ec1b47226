"""Routes for the action items of a postmortem."""

from typing import Annotated

from fastapi import APIRouter, Path
from pydantic import BaseModel

from incident_commander.core.base import IncidentId
from incident_commander.incidents.people.action_items import ActionItem, list_action_items
from incident_commander.incidents.stage_context import load_record

from ..operators import GUARDED, NO_INCIDENT, Acting
from ..problems import Problem
from ..services import ApiServices
from .routes import IncidentKey


class ActionItemList(BaseModel):
    """The open action items. `tracker` is `GitHub` or `Jira`, or is empty if no issue tracker is configured."""

    tracker: str
    action_items: tuple[ActionItem, ...]


def build_action_items_router(services: ApiServices) -> APIRouter:
    """Create the routes under `/api/incidents/{id}/action-items`."""
    router = APIRouter(
        prefix="/api/incidents/{incident_id}/action-items",
        tags=["incidents"],
        responses={**NO_INCIDENT, 422: GUARDED[422]},
    )

    @router.get("", summary="The open action items of the postmortem")
    async def listed(incident_id: IncidentKey) -> ActionItemList:
        record = await load_record(services.database, IncidentId(incident_id))
        return ActionItemList(tracker=services.operations.action_items.tracker, action_items=list_action_items(record))

    @router.post(
        "/{item_id}/issue",
        summary="Create a GitHub or Jira issue for an action item, unless one exists",
        responses={
            **GUARDED,
            409: {
                "model": Problem,
                "description": "The incident's current state does not allow this. See the error for details.",
            },
        },
    )
    async def create(
        incident_id: IncidentKey,
        item_id: Annotated[str, Path(max_length=64)],
        operator: Acting,
    ) -> ActionItem:
        return await services.operations.action_items.create(IncidentId(incident_id), item_id, operator.name)

    return router
