"""Routes to download and edit the executive report for a period."""

from typing import Annotated

from fastapi import APIRouter, Query, Request, Response

from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.incidents.people.requests import PostmortemAsked
from incident_commander.web.views.reports.executive import ExecutiveReport, edit_executive_report, load_executive_report

from ..alerts.body import build_model_body_schema, read_as
from ..operators import GUARDED, Acting
from ..problems import Problem, Refused
from ..results import WindowQuery, ZoneQuery, parse_requested_period
from ..services import ApiServices
from .downloads import FILES, FileFormat, build_download_response

_PATH = "/api/reports/executive"
_VersionQuery = Annotated[int | None, Query(ge=0, description="0 is the generated text; without it, the newest.")]
_EstimateQuery = Annotated[bool, Query(description="Include costs that are estimated from industry default prices.")]


def build_executive_router(services: ApiServices) -> APIRouter:
    """Create the routes `GET` and `POST /api/reports/executive`, and its `/versions`."""
    router = APIRouter(tags=["results"], responses={status: {"model": Problem} for status in (409, 422, 503)})

    async def report(window: str, zone: str, version: int | None = None, estimate: bool = False) -> ExecutiveReport:
        results = services.operations.results
        try:
            return await load_executive_report(
                services.database, results, parse_requested_period(window, zone), version, estimate=estimate
            )
        except NotPossible as error:
            raise Refused(404, "version", version, str(error), f"GET {_PATH}/versions lists them") from error

    @router.get(
        _PATH,
        response_class=Response,
        responses={**FILES, 404: {"model": Problem, "description": "There is no such version."}},
        summary="The executive report of a week, month or quarter, as Markdown or PDF",
    )
    async def executive(
        window: WindowQuery = "month",
        version: _VersionQuery = None,
        format: FileFormat = "md",
        estimate: _EstimateQuery = False,
        zone: ZoneQuery = "UTC",
    ) -> Response:
        found = await report(window, zone, version, estimate)
        return await build_download_response(found.markdown, f"executive-report-{found.period.name}", format)

    @router.get(f"{_PATH}/versions", summary="The newest version of the executive report, and all its edits")
    async def executive_versions(window: WindowQuery = "month", zone: ZoneQuery = "UTC") -> ExecutiveReport:
        return await report(window, zone)

    @router.post(
        _PATH,
        responses=GUARDED,
        summary="Save an edited version of the executive report; earlier versions remain",
        openapi_extra=build_model_body_schema(PostmortemAsked),
    )
    async def edit_executive(
        request: Request, operator: Acting, window: WindowQuery = "month", zone: ZoneQuery = "UTC"
    ) -> ExecutiveReport:
        chosen, asked = parse_requested_period(window, zone), await read_as(PostmortemAsked, request)
        try:
            await edit_executive_report(services.database, chosen, operator.name, asked)
        except NotPossible as error:
            raise Refused(409, "revision", asked.revision, str(error), f"GET {_PATH}/versions has the edits") from error
        return await report(chosen.name, zone)

    return router
