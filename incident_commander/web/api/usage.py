"""Routes that report the usage of AI services: calls, latency, cost and remaining budget."""

from fastapi import APIRouter

from incident_commander.core.base import IncidentId

from ..views.usage import IncidentUsage, UsageReport
from .incidents.routes import IncidentKey
from .operators import NO_INCIDENT
from .problems import Problem
from .services import ApiServices


def build_usage_router(services: ApiServices) -> APIRouter:
    """Create the routes `GET /api/usage` and `/api/incidents/{incident_id}/usage`."""
    router = APIRouter(tags=["usage"], responses={503: {"model": Problem}})
    reports = services.operations.usage

    @router.get(
        "/api/usage",
        summary="AI calls by service, model and task, with latency, tokens and cost, and the day's budget",
    )
    async def usage() -> UsageReport:
        return await reports.report()

    @router.get(
        "/api/incidents/{incident_id}/usage",
        responses={**NO_INCIDENT, 422: {"model": Problem}},
        summary="All AI calls for one incident, and the rest of its budget",
    )
    async def usage_of(incident_id: IncidentKey) -> IncidentUsage:
        return await reports.of_incident(IncidentId(incident_id))

    return router
