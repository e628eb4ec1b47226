"""Plays a recording's alerts to the product as its server would receive them, and notes what it answers.

The services are built by the server's own code. The differences are that the clock is simulated, queries and
investigations take no time, and the agents and stages run directly, without worker processes and the workflow engine.
"""

import time
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, fields, replace
from datetime import UTC, datetime

from incident_commander.alerts import Parsed, parse_pagerduty_change
from incident_commander.alerts.sources import ENDPOINTS
from incident_commander.alerts.sources.endpoint import Post
from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.event import NewEvent
from incident_commander.core.fixes.plan import Action
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Topology
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.diagnosis import justifies_plan
from incident_commander.incidents.export.incident_case import collect_incident_case
from incident_commander.incidents.follow_up import FollowUp
from incident_commander.incidents.recheck import Recheck
from incident_commander.incidents.stage_context import Next, StageContext, load_record
from incident_commander.incidents.stages import Stages
from incident_commander.incidents.workers import Timed, Workers
from incident_commander.server.composition.environments import build_environments
from incident_commander.server.composition.foundation import Foundation
from incident_commander.server.composition.models import build_models
from incident_commander.server.composition.response import build_response
from incident_commander.telemetry.case_folder import CaseFolder
from tests.lab.cause_line import write_cause_line

from .connected import Scene, staged
from .description import System
from .in_process import Directly, InThisProcess, LoggedErrors, ReplayFailed, foundation, logged_errors
from .prometheus.api import Parameters
from .recording import Json, Recording
from .untidy.activity import Activity
from .untidy.day import plan_activities
from .untidy.merging import add_activities

SERVER_STARTS_SECONDS = 120.0
"""How long after Prometheus the server starts. It then checks its sources, and so discovers the services."""
LAST_LOOK_SECONDS = 1.0
"""How long before a fault ends its open incidents are investigated once more, as if a person had asked for it."""


@dataclass(frozen=True)
class Answer:
    """The outcome of one investigation.

    Attributes:
        at: When it was made, in Unix seconds.
        topology: The graph that was known then.
        diagnosis: None in a replay that does not diagnose.
        explanation: The line about the cause in the notification, which is what people read first.
        action: The action that the agents voted for and passed on to the policy.
        stopped: The actions that the diagnosis justified, if the vote passed none on.
        queries: The number of requests to Prometheus, including those of the check that led to the investigation. A
            server sends more, because it reads the telemetry again in each stage.
        cpu_seconds: The CPU time of all stages, including that of the stand-in for Prometheus.
    """

    at: float
    incident: IncidentId
    topology: Topology
    diagnosis: Diagnosis | None = None
    explanation: str = ""
    action: Action | None = None
    stopped: tuple[Action, ...] = ()
    queries: int = 0
    cpu_seconds: float = 0.0


@dataclass(frozen=True)
class Look:
    """What the agents saw of an open incident, in an investigation or in the check whether one is needed.

    Attributes:
        at: When they saw it, in Unix seconds.
        topology: The graph that was known then.
    """

    at: float
    incident: IncidentId
    topology: Topology
    case: Case


# Formatting a replay would take seconds.
@dataclass(repr=False)
class Replayed:
    """What the product made of a recording.

    Attributes:
        topology: The graph at the end of the replay.
        requests: The path and the parameters of each request to Prometheus.
        refused: The queries that Prometheus would have answered with an error.
        looks: The input of the agents over time, in a replay that keeps it.
        activities: The harmless activities that were added to the recording.
    """

    recording: Recording
    answers: list[Answer] = field(default_factory=list)
    incidents: list[IncidentRecord] = field(default_factory=list)
    alerts: dict[IncidentId, tuple[Alert, ...]] = field(default_factory=dict)
    topology: Topology = field(default_factory=Topology)
    requests: list[tuple[str, Parameters]] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)
    looks: list[Look] = field(default_factory=list)
    activities: Sequence[Activity] = ()


async def replay(
    system: System,
    recording: Recording,
    until: float | None = None,
    *,
    diagnose: bool = True,
    keep_cases: bool = False,
    tidy: bool = False,
) -> Replayed:
    """Replay a recording up to a moment in Unix seconds, or to its end.

    Incidents are investigated whenever the server would do so. Those that are open are also investigated just before
    each fault ends, and at `until`.

    Args:
        diagnose: If false, alerts are only grouped and the graph is only discovered. No agent runs.
        keep_cases: Whether the result holds the input of the agents, as `looks`.
        tidy: Whether the probes report only what was recorded, without the harmless activities of `untidy/`.

    Raises:
        ReplayFailed, Unsupported: The product, or the stand-in for Prometheus, failed.
    """
    activities = [] if tidy else plan_activities(system, recording)
    async with _played(system, add_activities(recording, activities), until, diagnose, keep_cases) as server:
        return replace(await server.result(), activities=activities)


async def exported(system: System, recording: Recording, *, at_first_alert: bool = False) -> CaseFolder:
    """Export the incident of a recording's last fault, just before the fault ends or at its first alert.

    If faults overlap, the first of them counts, so that all are still on. No agent runs. If several incidents are open,
    this is the first one that was opened after the fault began. No harmless activity is added, because the labels of
    exported cases describe the recording.
    """
    last_began = max(each["on"] for each in recording.faults)
    fault = min((each for each in recording.faults if each["off"] > last_began), key=lambda each: each["on"])
    alerted = (each["at"] for each in recording.requests if each["at"] > fault["on"] and _fires(each))
    at = min(alerted) + LAST_LOOK_SECONDS if at_first_alert else fault["off"] - LAST_LOOK_SECONDS
    async with _played(system, recording, at, diagnose=False, keep_cases=False) as server:
        replayed = await server.result()
        firing = [
            each
            for each in replayed.incidents
            if each.incident.ended_at is None
            and any(alert.status == "firing" for alert in replayed.alerts[each.incident.id])
        ]
        if not firing:
            raise ReplayFailed(f"No alert of {recording.name} is firing at that moment, so there is nothing to export.")
        record = min(firing, key=lambda each: each.incident.opened_at.timestamp() < fault["on"])
        return await collect_incident_case(
            record, server.environments.connections.environment, datetime.fromtimestamp(at, UTC)
        )


def firing_alerts(recording: Recording) -> list[Alert]:
    """Return each delivery of a firing alert in a recording."""
    parsed = (_parse(each, datetime.fromtimestamp(each["at"], UTC)) for each in recording.requests)
    return [alert for each in parsed for alert in each.alerts if alert.status == "firing"]


@asynccontextmanager
async def _played(
    system: System, recording: Recording, until: float | None, diagnose: bool, keep_cases: bool
) -> AsyncIterator[_Server]:
    end = recording.end if until is None else until
    looks = {fault["off"] - LAST_LOOK_SECONDS for fault in recording.faults} | ({until} if until else set())
    requests = deque(sorted(recording.requests, key=lambda request: request["at"]))
    start = min(recording.start + SERVER_STARTS_SECONDS, end, *(each["at"] for each in requests))
    async with staged(system, recording, start) as scene, _server(scene, diagnose, keep_cases) as server:
        while True:
            due = server.follow_up.due_at
            following = [*looks, *(each["at"] for each in requests), *([due.timestamp()] if due else [])]
            if (moment := min(following, default=end + 1)) > end:
                break
            scene.move_to(max(moment, scene.seconds))
            while requests and requests[0]["at"] <= moment:
                await server.receive(requests.popleft())
            if moment in looks:
                looks.remove(moment)
                await server.ask_again()
            await server.follow()
        scene.move_to(end)
        yield server


class _Server:
    """The services that take an alert to a proposed action."""

    def __init__(self, scene: Scene, base: Foundation, diagnose: bool, keep_cases: bool, errors: LoggedErrors) -> None:
        self.environments = build_environments(base, None, None, frozenset())
        response = build_response(base, self.environments, build_models(base), base.settings.memory)
        stages = response.stages
        parts = {each.name: getattr(stages, each.name) for each in fields(stages)}
        if not diagnose:
            stages = _OnlyEnding(**parts)
        elif keep_cases:
            stages = _reporting_cases(self._keep)(**parts)
        changed = Recheck(stages, self.environments).change if diagnose else None
        self.follow_up = FollowUp(base.database, self._queue, changed=changed)
        self._lifecycle = Directly(base.database, self.environments, stages)
        self._scene, self._database, self._intake, self._errors = scene, base.database, response.intake, errors
        self._diagnose = diagnose
        self._looks: dict[tuple[float, IncidentId], Look] = {}
        self._waiting: deque[tuple[IncidentId, int]] = deque()
        self._answers: list[Answer] = []
        self._counted = 0, time.process_time()

    async def receive(self, request: Json) -> None:
        """Take in a recorded request."""
        parsed = _parse(request, self._scene.now())
        failed = (await self._intake.accept(parsed.alerts)).failed
        if parsed.bad or failed:
            raise ReplayFailed(f"An alert was refused: {(*parsed.bad, *failed)[0]}")
        await self._intake.record_changes(parsed.changes)

    async def ask_again(self) -> None:
        """Request a new investigation of each open incident."""
        now = self._scene.now()
        async with self._database.write() as unit:
            for incident in await unit.incidents.unfinished(practice=False):
                event = NewEvent(
                    key=f"{incident.id}/investigation.requested/{now.isoformat()}",
                    incident_id=incident.id,
                    kind="investigation.requested",
                    actor="lab",
                    clock="wall",
                    occurred_at=now,
                    payload={"reason": "The replay takes a last look."},
                )
                await unit.ledger.append(event)

    async def follow(self) -> None:
        """Run the investigations that are due."""
        await self._intake.expire()
        self._cost()
        await self.follow_up.look()
        while self._waiting:
            await self._investigate(*self._waiting.popleft())
            await self.follow_up.look()
        self._errors.check()

    async def result(self) -> Replayed:
        async with self._database.read() as unit:
            incidents = sorted(await unit.incidents.all(), key=lambda incident: incident.opened_at)
            records = [IncidentRecord(each, await unit.ledger.of_incident(each.id)) for each in incidents]
            alerts = {each.id: await unit.alerts.of_incident(each.id) for each in incidents}
        topology, prometheus = await self._topology(), self._scene.prometheus
        refused = list(dict.fromkeys(prometheus.refused))
        recording, looks = self._scene.recording, list(self._looks.values())
        return Replayed(recording, self._answers, records, alerts, topology, prometheus.requests, refused, looks)

    async def _keep(self, case: Case) -> None:
        """Keep the newest case of each incident and moment. A check and its investigation read the same telemetry."""
        at, incident_id = self._scene.seconds, case.incident.id
        self._looks[at, incident_id] = Look(at, incident_id, await self._topology(), case)

    async def _queue(self, incident_id: IncidentId, round: int) -> None:
        self._waiting.append((incident_id, round))

    async def _investigate(self, incident_id: IncidentId, round: int) -> None:
        await self._lifecycle.investigate(incident_id, round)
        cost = self._cost()
        record = (await load_record(self._database, incident_id)).newest_investigation
        answer = Answer(self._scene.seconds, incident_id, await self._topology(), **cost)
        if (found := record.diagnosis) is not None:
            action = record.chosen.action if record.authorisation and record.chosen else None
            justified = tuple(plan.action for plan in record.plans if justifies_plan(found, plan))
            stopped = justified if record.tally and not action else ()
            told = {"diagnosis": found, "explanation": write_cause_line(record), "action": action, "stopped": stopped}
            self._answers.append(replace(answer, **told))
        elif not self._diagnose and record.incident.ended_at is None:
            self._answers.append(answer)

    def _cost(self) -> dict[str, float]:
        """Return the requests and the CPU time since the last call."""
        before, self._counted = self._counted, (len(self._scene.prometheus.requests), time.process_time())
        return {"queries": self._counted[0] - before[0], "cpu_seconds": self._counted[1] - before[1]}

    async def _topology(self) -> Topology:
        try:
            return await self.environments.connections.environment.topology.topology()
        except SourceUnavailable as error:
            return Topology(gaps=error.gaps)


@asynccontextmanager
async def _server(scene: Scene, diagnose: bool, keep_cases: bool) -> AsyncIterator[_Server]:
    async with foundation(scene.settings, scene.now, InThisProcess(1) if diagnose else _NoAgents(1)) as base:
        with logged_errors() as errors:
            server = _Server(scene, base, diagnose, keep_cases, errors)
            server.follow_up.open()
            try:
                await server.environments.connections.check()
                yield server
            finally:
                await server.environments.connections.close()


def _parse(request: Json, now: datetime) -> Parsed:
    if request["path"] == "/v2/change/enqueue":
        return Parsed((), changes=(parse_pagerduty_change(request["body"], now),))
    for endpoint in ENDPOINTS:
        if endpoint.path == request["path"]:
            return endpoint.read(Post(request["body"], {"content-type": "application/json"}, now))
    raise ReplayFailed(f"The replay cannot deliver a request to {request['path']}.")


def _fires(request: Json) -> bool:
    parsed = _parse(request, datetime.fromtimestamp(request["at"], UTC))
    return any(alert.status == "firing" for alert in parsed.alerts)


class _NoAgents(Workers):
    async def _submit[T](self, function: Callable[..., T], *args: object, **kwargs: object) -> Timed[T]:
        raise ReplayFailed(f"{function.__module__} was called in a replay that must not diagnose.")


class _OnlyEnding(Stages):
    """Stages that investigate nothing, and only end an incident whose alerts have cleared."""

    async def detect(self, context: StageContext) -> Next:
        if context.incident.ended_at is None:
            await self._is_over(context)
        return "stop"

    async def communicate(self, context: StageContext) -> Next:
        return "stop" if context.incident.ended_at is None else "go_on"

    async def learn(self, context: StageContext) -> Next:
        return "go_on"


def _reporting_cases(report: Callable[[Case], Awaitable[None]]) -> type[Stages]:
    """Return a class of stages that reports each case that it reads."""

    class Reporting(Stages):
        async def case_at(self, *arguments: object) -> Case:
            case = await super().case_at(*arguments)
            await report(case)
            return case

    return Reporting
