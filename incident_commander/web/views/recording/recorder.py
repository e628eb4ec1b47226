"""Records a demo run: starts it, follows it to its end and collects its data in one value."""

import asyncio
import platform
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import lru_cache
from importlib.metadata import version
from pathlib import Path

from pydantic import TypeAdapter

from incident_commander.core.base import IncidentId, RunId, Value
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.event import INSTALLATION, Actor, Event
from incident_commander.core.files.toml import read_toml
from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.incident import Incident
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.release import RELEASE
from incident_commander.core.store import Database
from incident_commander.core.telemetry import MetricSeries, Window
from incident_commander.core.utilities.activity import wait_for_event
from incident_commander.demo.replay.metric_traces import select_metric_traces
from incident_commander.demo.replay.recording import AssumedFigure, Producer, Recording, UnreadableRecording
from incident_commander.demo.replay.run_report import RunReport
from incident_commander.demo.simulator import Assumptions, DemoCompany, load_assumptions
from incident_commander.demo.simulator.scenarios import Scenario, get_scenario
from incident_commander.fixes.agents.case import Case
from incident_commander.incidents.collecting.observe import LOOKBACK
from incident_commander.incidents.stage_context import load_record
from incident_commander.incidents.stages import Stages
from incident_commander.incidents.summaries.making import summarise_case, trim_summary_for_recording

from ..limited import Within, redact_record
from ..operations import Operations
from ..progress import VOTING, ProgressReport, Step, build_step_start_progress, convert_event_to_progress
from ..vote.rounds import build_vote
from .producers import list_consulted_services

PATIENCE_SECONDS = 240.0
"""The timeout for a run. It is many times longer than a typical run."""
PRODUCERS_FILE = Path(__file__).parent / "producers.toml"

_LOOK_SECONDS = 0.2
"""How often to check whether a run has ended.

Polling is needed because a run that ends without an incident does not trigger a notification.
"""
_EVENTS_AT_ONCE = 500

Tell = Callable[[ProgressReport], None]


@dataclass(slots=True)
class RunRecorder:
    """Records demo runs of one installation.

    Runs must not overlap, since a recording includes the installation's events during its incident.
    """

    database: Database
    company: DemoCompany
    operations: Operations
    stages: Stages

    async def record(
        self,
        scenario: str,
        seed: int,
        tell: Tell,
        faults: Mapping[Voter, VoterFault] | None = None,
        model_seconds: float = 0,
    ) -> Recording:
        """Run a scenario to its end and record it.

        Args:
            tell: Called when a stage starts or ends, and on other progress.
            faults: The fault to inject into each voter that should fail.
            model_seconds: The additional time for a model's investigation.

        Raises:
            ValueError: The scenario or the seed is invalid; the message says what is valid.
            TimeoutError: The run did not end within `PATIENCE_SECONDS` and `model_seconds`.
        """
        following = _Following(self, tell)
        async with asyncio.timeout(PATIENCE_SECONDS + model_seconds):
            report = await following.to_the_end(scenario, seed, faults)
            tell(build_step_start_progress("record", "The run has ended; the recording is being written"))
            return await self._recording(report, following.scraped, following.diagnosed)

    async def _recording(self, report: RunReport, scraped: Sequence[MetricSeries], diagnosed: Case | None) -> Recording:
        record = await load_record(self.database, report.incident_id) if report.incident_id else None
        recording = await _build_recording(self.operations, report, record, scraped)
        if record is None:
            return recording.add_digest()
        async with self.database.read() as unit:
            installation = await unit.ledger.of_incident(INSTALLATION)
        summary = await self._summary(diagnosed, record) if diagnosed else None
        return recording.updated({"events": _together(record.events, installation), "summary": summary}).add_digest()

    async def _summary(self, case: Case, record: IncidentRecord) -> TelemetrySummary:
        return trim_summary_for_recording(
            (await self.stages.analysts.examine(summarise_case, case, record.diagnosis)).value
        )


async def record_finished_demo(operations: Operations, incident_id: IncidentId, within: Within = None) -> Recording:
    """Return the recording of a demo incident that has run on this installation.

    It has no events of the installation, and nothing that is shown only to people who are signed in.

    Raises:
        UnreadableRecording: There is no such demo incident, or its run has not ended.
    """
    async with operations.database.read() as unit:
        incident = await unit.incidents.find(incident_id)
    run_id = incident.practice_run if incident else None
    report = await operations.run_report(run_id) if run_id else None
    if report is None or report.incident_id != incident_id:
        raise UnreadableRecording(f"{incident_id} is not a demo incident that has ended; run one on /ops")
    record = redact_record(await load_record(operations.database, incident_id), within)
    environment = await operations.company.environment(report.run_id)
    window = Window(start=record.incident.began_at - LOOKBACK, end=await environment.clock.now())
    recording = await _build_recording(operations, report, record, await environment.metrics.metrics(window))
    return recording.updated({"recorded_at": recording.run.started_at}).add_digest()


async def _build_recording(
    operations: Operations, report: RunReport, record: IncidentRecord | None, scraped: Sequence[MetricSeries]
) -> Recording:
    """Return the recording of a run without its digest. `record` is None if no alert fired."""
    company = operations.company
    async with operations.database.read() as unit:
        run = await unit.practice.get(report.run_id)
    scenario = get_scenario(run.scenario)
    return Recording(
        recorded_at=datetime.now(UTC),
        versions={
            "incident-commander": RELEASE.version,
            "python": platform.python_version(),
            "numpy": version("numpy"),
        },
        title=scenario.title,
        description=_description(scenario),
        run=run,
        report=report,
        incident=record.incident if record else None,
        events=record.events if record else (),
        public_keys=dict(operations.public_keys()),
        answer=await company.answer(run.id),
        baseline=await company.baseline(run.scenario, run.seed),
        courses=await company.courses(
            run.id, record.predictions if record else (), record.incident if record else None
        ),
        assumptions=_assumed_figures(company.assumptions),
        traces=select_metric_traces(record, scraped, company.assumptions.scrape_interval_seconds.value)
        if record
        else (),
        producers=_producers_of(record) if record else (),
    )


def _together(events: tuple[Event, ...], installation: tuple[Event, ...]) -> tuple[Event, ...]:
    """Merge an incident's events with the installation-wide events, in ledger order.

    Installation-wide events from before the incident's first event are omitted.
    """
    since = [event for event in installation if event.sequence > events[0].sequence]
    return tuple(sorted((*events, *since), key=lambda event: event.sequence))


@dataclass(slots=True)
class _Following:
    """Follows one run and reports its progress.

    Attributes:
        scraped: All metrics, covering the period from before the incident to the last stage. It is empty if there is no
            incident.
        diagnosed: The case at the time of the diagnosis, or None if there was no diagnosis.
    """

    recorder: RunRecorder
    tell: Tell
    scraped: tuple[MetricSeries, ...] = ()
    diagnosed: Case | None = None
    _step: Step = "company"
    _incident: Incident | None = None
    _last_read: int = 0
    _events: list[Event] = field(default_factory=list)
    _faults: Mapping[Voter, VoterFault] = field(default_factory=dict)

    async def to_the_end(self, scenario: str, seed: int, faults: Mapping[Voter, VoterFault] | None) -> RunReport:
        """Start the run and wait for its report."""
        changed = asyncio.Event()
        unsubscribe = self.recorder.database.subscribe(lambda _: changed.set())
        try:
            run = await self.recorder.operations.start_scenario(scenario, seed, faults=faults)
            self._faults = run.faults
            self.tell(build_step_start_progress("company", "The simulation has started and runs until the first alert"))
            while True:
                changed.clear()
                await self._report_new_events(run.id)
                if self._incident is None or self._step == "learn":
                    report = await self.recorder.operations.run_report(run.id)
                    if report is not None:
                        await self._report_new_events(run.id)
                        return report
                await wait_for_event(changed, _LOOK_SECONDS)
        finally:
            unsubscribe()

    async def _report_new_events(self, run_id: RunId) -> None:
        """Report what has happened since the last call."""
        self._incident = self._incident or await self.recorder.operations.incident_of(run_id)
        if self._incident is None:
            return
        async with self.recorder.database.read() as unit:
            events = await unit.ledger.after(self._last_read, _EVENTS_AT_ONCE)
        for event in events:
            self._last_read = event.sequence
            if event.incident_id != self._incident.id:
                continue
            self._events.append(event)
            progress = self._told(event, IncidentRecord(self._incident, tuple(self._events)))
            if progress is not None:
                self.tell(progress)
                self._step = progress.stage
            if event.kind == "stage.started" and event.payload["stage"] == "learn":
                await self._keep_scraped(run_id, self._incident, event.occurred_at)

    def _told(self, event: Event, record: IncidentRecord) -> ProgressReport | None:
        if event.kind not in VOTING:
            return convert_event_to_progress(event, self._step)
        vote = build_vote(record, faults=self._faults)
        return convert_event_to_progress(event, self._step, record.plans, None if vote.state == "none" else vote)

    async def _keep_scraped(self, run_id: RunId, incident: Incident, until: datetime) -> None:
        """Read and store the run's metrics, and the case that was diagnosed.

        They are read before the run ends. Reading them later would require rebuilding the run's environment.
        """
        environment = await self.recorder.company.environment(run_id)
        self.scraped = await environment.metrics.metrics(Window(start=incident.began_at - LOOKBACK, end=until))
        record = IncidentRecord(incident, tuple(self._events))
        if started := record.stage_event("stage.started", "diagnose"):
            self.diagnosed = await self.recorder.stages.case_at(record, environment, started.occurred_at)


def _description(scenario: Scenario) -> str:
    """Describe the variants of a scenario without revealing which one the seed selects."""
    ways = ", ".join(variant.name.replace("_", " ") for variant in scenario.variants)
    return f"Cases vary by service, start time, intensity and cause. The possible causes are: {ways}."


def _assumed_figures(used: Assumptions) -> tuple[AssumedFigure, ...]:
    """Return every assumed figure that the run used.

    A figure that the viewer changed also includes its default value.
    """
    shipped = dict(load_assumptions())
    return tuple(
        AssumedFigure(
            name=name,
            value=figure.value,
            source=figure.source,
            shipped=shipped[name].value if figure != shipped[name] else None,
        )
        for name, figure in used
    )


class _Method(Value):
    what: str


@lru_cache(maxsize=1)
def _methods() -> dict[Actor, _Method]:
    return TypeAdapter(dict[Actor, _Method]).validate_python(read_toml(PRODUCERS_FILE))


def _producers_of(record: IncidentRecord) -> tuple[Producer, ...]:
    """Return a `Producer` for each actor in the record, in order of first appearance. People have none."""
    actors = dict.fromkeys(event.actor for event in record.events if event.actor in _methods())
    simulated = Provenance(kind="simulated", source="local")
    return tuple(
        Producer(
            actor=actor,
            what=_methods()[actor].what,
            models=list_consulted_services(record, actor),
            provenance=simulated,
        )
        for actor in actors
    )
