"""Routes to list and handle risks, and to choose the sources that are scanned for them."""

from collections.abc import Awaitable
from decimal import Decimal
from typing import Annotated

from fastapi import Path, Query, Request
from pydantic import BaseModel, Field, StrictBool

from incident_commander.core.access import Operator
from incident_commander.core.access.form_fields import Ahead
from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.diagnosis.risk import RiskScore, TrackedRisk
from incident_commander.core.privacy.concealment import conceal_risk
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.incidents.risks.service import ScanSource, UnknownRisk

from ..views.pages.risks import format_snooze_notice
from .alerts.body import JsonBodyRouter
from .operators import GUARDED, Acting
from .problems import Problem, Refused
from .services import ApiServices

MAX_PAGE = 2000
"""The most risks in one answer, which is then about 4 MB."""

RiskKey = Annotated[str, Path(max_length=64)]
_SEE_SOURCES = "GET /api/risks/sources lists the sources with their estimated costs"


class RiskList(BaseModel):
    """The current risks, the soonest first.

    `score` is an estimate for the last 30 days. It is null if you may read only some services.
    `total` is present only if the answer does not have all risks, and `next_offset` only if more risks follow.
    """

    risks: list[TrackedRisk]
    score: RiskScore | None
    total: int | None = Field(default=None, exclude_if=lambda total: total is None)
    next_offset: int | None = Field(default=None, exclude_if=lambda offset: offset is None)


class SourceList(BaseModel):
    """The sources that can be scanned for risks."""

    sources: list[ScanSource]


class RiskSnoozeAsked(Value):
    """The time until which nobody is notified of a risk. It is shortened if the outage is due by then."""

    until: Ahead


class SnoozedRisk(TrackedRisk):
    """A risk after a snooze. `notice` says when the snooze ends, and whether it was shortened."""

    notice: str


class SwitchAsked(Value):
    """A request to switch the scan of a source on or off."""

    name: str = Field(max_length=300)
    on: StrictBool
    monthly_usd: Decimal | None = Field(
        default=None, description="The estimate that you accept. It is required to switch on a source that has a cost."
    )


def build_risks_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes under `/api/risks`."""
    router, risks = JsonBodyRouter(prefix="/api/risks", tags=["risks"]), services.operations.risks
    refusals: dict[int | str, dict[str, object]] = {
        **GUARDED,
        404: {"model": Problem, "description": "There is no such risk or source."},
        409: {"model": Problem, "description": "The source's cost is unknown, or was not accepted."},
    }

    @router.get("", responses={503: {"model": Problem}}, summary="The risks of the services that you may read")
    async def listed(
        request: Request,
        limit: Annotated[int, Query(ge=1, le=MAX_PAGE, description="Maximum number of risks")] = MAX_PAGE,
        offset: Annotated[int, Query(ge=0, description="Number of risks to skip")] = 0,
    ) -> RiskList:
        rights = request.user.rights
        own, score = await risks.list_risks(lambda service: rights.has("read", [service]))
        page = own[offset : offset + limit]
        return RiskList(
            risks=[conceal_risk(risk) for risk in page],
            score=score if rights.has("read") else None,
            total=len(own) if len(page) < len(own) else None,
            next_offset=offset + limit if offset + limit < len(own) else None,
        )

    @router.get("/sources", responses={503: {"model": Problem}}, summary="The sources, with the cost of scanning them")
    async def sources() -> SourceList:
        return SourceList(sources=await risks.sources())

    @router.put("/sources", responses=refusals, summary="Switch a source on or off")
    async def switch(asked: SwitchAsked, operator: Acting) -> ScanSource:
        source = next((each for each in await risks.sources() if each.name == asked.name), None)
        if source is None:
            raise Refused(404, "name", asked.name, "there is no such source", _SEE_SOURCES)
        if asked.on and (cost := source.monthly_usd) is not None and (asked.monthly_usd or 0) < cost:
            problem = f"scanning this source costs about {cost} USD a month"
            raise Refused(409, "monthly_usd", asked.monthly_usd, problem, f"to accept this, send monthly_usd: {cost}")
        try:
            return await risks.switch(asked.name, asked.on, operator.name)
        except NotPossible as error:
            raise Refused(409, "name", asked.name, str(error), _SEE_SOURCES) from error

    @router.post("/{risk_id}/snooze", responses=refusals, summary="Snooze a risk")
    async def snooze(risk_id: RiskKey, asked: RiskSnoozeAsked, operator: Acting) -> SnoozedRisk:
        risk = await _known(risk_id, operator, risks.snooze(risk_id, asked.until, operator.name))
        return SnoozedRisk(**dict(risk), notice=format_snooze_notice(risk, asked.until, get_utc_now()))

    @router.post("/{risk_id}/dismiss", responses=refusals, summary="Dismiss a risk")
    async def dismiss(risk_id: RiskKey, operator: Acting) -> TrackedRisk:
        return await _known(risk_id, operator, risks.dismiss(risk_id, operator.name))

    @router.post("/{risk_id}/restore", responses=refusals, summary="Undo a snooze, dismissal or confirmed fix")
    async def restore(risk_id: RiskKey, operator: Acting) -> TrackedRisk:
        return await _known(risk_id, operator, risks.restore(risk_id, operator.name))

    @router.post("/{risk_id}/confirm-fix", responses=refusals, summary="Confirm that you have fixed a risk")
    async def confirm_fix(risk_id: RiskKey, operator: Acting) -> TrackedRisk:
        return await _known(risk_id, operator, risks.confirm_fix(risk_id, operator.name))

    return router


async def _known(risk_id: str, operator: Operator, change: Awaitable[TrackedRisk]) -> TrackedRisk:
    try:
        risk = await change
    except UnknownRisk as error:
        raise Refused(404, "risk_id", risk_id, "there is no such open risk", "GET /api/risks lists them") from error
    with limit_logs_to(operator.log_access):
        return conceal_risk(risk)
