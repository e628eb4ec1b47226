"""Routes to reinvestigate, close or reopen a real incident."""

from datetime import timedelta

from fastapi import APIRouter, Request
from pydantic import BaseModel, Field

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.manual import Closure
from incident_commander.core.incident import Incident
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.reopening import reopen_incident

from ..alerts.body import build_model_body_schema, read_as
from ..controls import ReasonGiven
from ..operators import Acting, build_entitlement, build_incident_error_docs
from ..services import ApiServices
from .routes import IncidentKey


class CloseAsked(ReasonGiven):
    """A request to close an incident, with the reason."""

    closure: Closure | None = None
    silence_minutes: float | None = Field(
        default=None,
        gt=0,
        le=7 * 24 * 60,
        description="How long the alerts that still fire stay silent. Default: IC_CLOSE_SILENCE_MINUTES, 4 hours.",
    )
    alerts_ended: bool = Field(
        default=False, description="The alerts no longer fire, although their sender has not reported a resolution."
    )


class Requested(BaseModel):
    """Confirms that an investigation was requested. The incident's timeline shows when the investigation begins."""

    incident_id: str
    timeline_url: str


def build_manual_router(services: ApiServices, manual: ManualControl) -> APIRouter:
    """Create the routes `POST /api/incidents/{incident_id}/investigate`, `/close` and `/reopen`."""
    router = APIRouter(tags=["incidents"])
    refusals = build_incident_error_docs("The incident's status does not allow this, or it belongs to a demo run.")

    @router.post(
        "/api/incidents/{incident_id}/investigate",
        status_code=202,
        responses=refusals,
        summary="Investigate an incident again now",
        openapi_extra=build_model_body_schema(ReasonGiven),
    )
    async def investigate(incident_id: IncidentKey, request: Request, operator: Acting) -> Requested:
        why = await read_as(ReasonGiven, request)
        await manual.investigate(IncidentId(incident_id), operator.name, why.reason)
        return Requested(incident_id=incident_id, timeline_url=f"/api/incidents/{incident_id}/timeline")

    @router.post(
        "/api/incidents/{incident_id}/close",
        responses=refusals,
        summary="Close an incident, and silence its firing alerts for a limited time",
        openapi_extra=build_model_body_schema(CloseAsked),
    )
    async def close(incident_id: IncidentKey, request: Request, operator: Acting) -> Incident:
        why = await read_as(CloseAsked, request)
        await build_entitlement(services, operator).to_close(IncidentId(incident_id))
        silence = timedelta(minutes=why.silence_minutes) if why.silence_minutes else None
        return await manual.close(
            IncidentId(incident_id),
            operator.name,
            why.reason,
            why.closure,
            silence=silence,
            alerts_ended=why.alerts_ended,
        )

    @router.post(
        "/api/incidents/{incident_id}/reopen",
        responses=refusals,
        summary="Open an ended incident again, or undo its merge",
        openapi_extra=build_model_body_schema(ReasonGiven),
    )
    async def reopen(incident_id: IncidentKey, request: Request, operator: Acting) -> Incident:
        why = await read_as(ReasonGiven, request)
        key, entitlement = IncidentId(incident_id), build_entitlement(services, operator)
        incident, _ = await reopen_incident(manual, services.intake, entitlement, key, operator.name, why.reason)
        return incident

    return router
