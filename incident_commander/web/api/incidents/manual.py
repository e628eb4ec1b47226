"""Routes to reinvestigate, close or reopen a real incident."""

from datetime import timedelta

from pydantic import BaseModel, Field

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.manual import Closure
from incident_commander.core.incident import Incident
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.reopening import reopen_incident

from ..alerts.body import JsonBodyRouter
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


def build_manual_router(services: ApiServices, manual: ManualControl) -> JsonBodyRouter:
    """Create the routes `POST /api/incidents/{incident_id}/investigate`, `/close` and `/reopen`."""
    router = JsonBodyRouter(tags=["incidents"])
    refusals = build_incident_error_docs("The incident's status does not allow this, or it belongs to a demo run.")

    @router.post(
        "/api/incidents/{incident_id}/investigate",
        status_code=202,
        responses=refusals,
        summary="Investigate an incident again now",
    )
    async def investigate(incident_id: IncidentKey, asked: ReasonGiven, operator: Acting) -> Requested:
        await manual.investigate(IncidentId(incident_id), operator.name, asked.reason)
        return Requested(incident_id=incident_id, timeline_url=f"/api/incidents/{incident_id}/timeline")

    @router.post(
        "/api/incidents/{incident_id}/close",
        responses=refusals,
        summary="Close an incident, and silence its firing alerts for a limited time",
    )
    async def close(incident_id: IncidentKey, asked: CloseAsked, operator: Acting) -> Incident:
        await build_entitlement(services, operator).to_close(IncidentId(incident_id))
        silence = timedelta(minutes=asked.silence_minutes) if asked.silence_minutes else None
        return await manual.close(
            IncidentId(incident_id),
            operator.name,
            asked.reason,
            asked.closure,
            silence=silence,
            alerts_ended=asked.alerts_ended,
        )

    @router.post(
        "/api/incidents/{incident_id}/reopen",
        responses=refusals,
        summary="Open an ended incident again, or undo its merge",
    )
    async def reopen(incident_id: IncidentKey, asked: ReasonGiven, operator: Acting) -> Incident:
        key, entitlement = IncidentId(incident_id), build_entitlement(services, operator)
        incident, _ = await reopen_incident(manual, services.intake, entitlement, key, operator.name, asked.reason)
        return incident

    return router
