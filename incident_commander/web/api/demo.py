"""Routes to start demo runs, read their reports, reset them, and scrape the demo company's metrics."""

from typing import Annotated, Literal

from fastapi import APIRouter, Path, Request, Response
from fastapi.responses import JSONResponse, PlainTextResponse
from pydantic import BaseModel, ConfigDict, Field

from incident_commander.core.base import RunId
from incident_commander.core.demo import ApproverKind
from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.demo.replay.run_report import RunReport
from incident_commander.incidents.people.permission import Permission

from .alerts.body import build_model_body_schema, read_as
from .incidents.routes import ID_PATTERN
from .operators import GUARDED, Acting
from .problems import Problem, Refused
from .services import ApiServices

EXPOSITION = "text/plain; version=0.0.4; charset=utf-8"


class DemoRequest(BaseModel):
    """A request to start a demo scenario. All fields are optional.

    An empty request starts the demo, which plays on the /ops page in about 45 seconds. The demo switches to full speed
    as soon as a program reads incidents or a run's report through this API. A run that is started without a token
    notifies nobody.

    Attributes:
        pace: Simulated seconds per real second. If null, simulated time stops while the agents compute.
        external_alerting: True if your own Prometheus scrapes `/sandbox/metrics` and sends the alerts. Requires `pace`.
        approver: Who answers approval requests: the simulated operator, or a person (on /ops, by REST or in Slack).
        faults: The faults to inject into voting agents in this run.
        watch: If true, the incident response always pauses so that a person can follow it. If false, it never pauses.
    """

    model_config = ConfigDict(extra="forbid", strict=True)

    scenario: str | None = None
    seed: int | None = Field(default=None, ge=0, lt=2**32)
    pace: float | None = Field(default=None, ge=1, le=600, allow_inf_nan=False)
    external_alerting: bool = False
    approver: ApproverKind = "modelled"
    faults: dict[Voter, VoterFault] = {}
    watch: bool = False

    @property
    def involves_team(self) -> bool:
        """Whether the run needs a person's approval, or alerts from the team's own monitoring."""
        return self.approver == "person" or self.external_alerting


class DemoUrls(BaseModel):
    """The URLs at which a demo run can be followed. The incident's URLs are null until the first alert fires."""

    run: str
    ops: str
    incident: str | None
    timeline: str | None


class DemoStarted(BaseModel):
    """A demo run that was started."""

    run_id: str
    scenario: str
    seed: int
    incident_id: str | None
    urls: DemoUrls


class UnderWay(BaseModel):
    """The response for a demo run that has not finished yet. Retry the request later."""

    run_id: str
    status: Literal["running"] = "running"


def build_demo_router(services: ApiServices, permission: Permission) -> APIRouter:
    """Create the routes `POST /api/incidents/demo`, the routes under `/api/practice`, and `GET /sandbox/metrics`."""
    router = APIRouter(tags=["practice"])

    @router.post(
        "/api/incidents/demo",
        status_code=202,
        response_model=DemoStarted,
        responses={code: {"model": Problem} for code in (400, 401, 413, 422, 429, 503)},
        summary="Start a demo run",
        openapi_extra=build_model_body_schema(DemoRequest, required=False),
    )
    async def demo(request: Request) -> JSONResponse:
        wanted = await read_as(DemoRequest, request, empty={})
        names = tuple(services.operations.scenario_names())
        if wanted.scenario is not None and wanted.scenario not in names:
            raise Refused(
                422, "scenario", wanted.scenario, "there is no such scenario", f"choose one of {', '.join(names)}"
            )
        by_visitor, demos = not request.user.is_signed_in, services.operations.demos
        try:
            async with permission.place_for_a_run(request.user, involves_team=wanted.involves_team):
                is_demo = not wanted.model_fields_set or (wanted.watch and wanted.model_fields_set == {"watch"})
                shown = await demos.start(until_read=not wanted.watch, by_visitor=by_visitor) if is_demo else None
                run = shown or await services.operations.start_scenario(
                    wanted.scenario,
                    wanted.seed,
                    pace=wanted.pace,
                    external_alerting=wanted.external_alerting,
                    approver=wanted.approver,
                    faults=wanted.faults,
                    watched=wanted.watch,
                    by_visitor=by_visitor,
                )
        except ValueError as error:
            raise Refused(422, "body", wanted.scenario, str(error), f"scenarios are {', '.join(names)}") from error
        incident = await services.operations.incident_of(run.id)
        at = f"/api/incidents/{incident.id}" if incident else None
        started = DemoStarted(
            run_id=run.id,
            scenario=run.scenario,
            seed=run.seed,
            incident_id=incident.id if incident else None,
            urls=DemoUrls(
                run=f"/api/practice/{run.id}", ops="/ops", incident=at, timeline=f"{at}/timeline" if at else None
            ),
        )
        return JSONResponse(started.model_dump(mode="json"), status_code=202)

    @router.get(
        "/api/practice/{run_id}",
        response_model=RunReport,
        responses={
            202: {"model": UnderWay, "description": "The run is still running."},
            404: {"model": Problem, "description": "There is no such run."},
        },
        summary="A demo run's report, once it has ended",
    )
    async def report(run_id: Annotated[str, Path(pattern=ID_PATTERN)]) -> Response:
        await services.operations.demos.hurry()
        judged = await services.operations.run_report(RunId(run_id))
        if judged is None:
            return JSONResponse(UnderWay(run_id=run_id).model_dump(), status_code=202)
        return JSONResponse(judged.model_dump(mode="json"))

    @router.post(
        "/api/practice/reset",
        status_code=204,
        responses=GUARDED,
        summary="End all demo runs; their events stay in the ledger",
    )
    async def reset(_: Acting) -> None:
        await services.operations.company.reset()

    @router.get("/sandbox/metrics", response_class=PlainTextResponse, summary="The demo company's metrics")
    async def metrics() -> Response:
        return Response(services.operations.company.exposition(), media_type=EXPOSITION)

    return router
