"""Implements the domain's ports for a demo run.

The ports read scraped data and run actions, but cannot see the injected fault. They never return data from the future:
no window extends past the current simulated time, and the archive contains only the past.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.fixes.plan import ApprovalAnswer, Plan
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment, Policy
from incident_commander.core.telemetry import Change, LogRecord, MetricSeries, Span, Topology, Window
from incident_commander.core.traits import PRACTICE

from .alarm_signals import DemoAlertRules
from .archive import SampleArchive
from .assumptions import Assumptions, build_assumed_provenance
from .clock import DemoClock, Dial, yield_to_event_loop
from .hindsight.answers import compute_cost_per_minute
from .signals.logs import generate_log_lines
from .signals.traces import generate_spans
from .simulation_requests import SimulationQueue

OPERATOR = "a simulated operator"
_SCRAPES_AT_ONCE = 8


def build_demo_environment(
    dial: Dial, line: SimulationQueue, archive: SampleArchive, policy: Policy, assumptions: Assumptions
) -> Environment:
    """Return all ports of one run."""
    telemetry = DemoTelemetry(dial, line, archive, assumptions)
    return Environment(
        clock=DemoClock(dial, line),
        metrics=telemetry,
        logs=telemetry,
        traces=telemetry,
        changes=telemetry,
        topology=DemoTopology(archive.topology),
        impact=telemetry,
        executor=line,
        policy=policy,
        approver=DemoOperator(assumptions.operator_answer_seconds.value),
        stage_seconds=assumptions.stage_seconds() if dial.pace is None else {},
        rules=(DemoAlertRules(),),
        traits=PRACTICE,
    )


@dataclass(frozen=True, slots=True, eq=False)
class DemoTelemetry:
    """Implements the ports for metrics, logs, traces, changes and customer impact, up to the current simulated time."""

    _dial: Dial
    _line: SimulationQueue
    _archive: SampleArchive
    _assumptions: Assumptions

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        return self._archive.series(await self._until_now(window))

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        return await _collect_chunks(generate_log_lines(self._archive, await self._until_now(window)))

    async def traces(self, window: Window) -> tuple[Span, ...]:
        return await _collect_chunks(generate_spans(self._archive, await self._until_now(window)))

    async def changes(self, window: Window) -> tuple[Change, ...]:
        seen = await self._until_now(window)
        return tuple(change for change in self._archive.changes if seen.start <= change.at < seen.end)

    async def impact(self, window: Window) -> Impact:
        return compute_simulated_impact(self._archive, await self._until_now(window), self._assumptions)

    async def _until_now(self, window: Window) -> Window:
        """Shorten a window so that it ends no later than the current simulated time.

        A run that advances with real time is first simulated up to that time.
        """
        now = self._dial.now()
        if self._dial.pace is not None:
            await self._line.advance(now)
        end = min(window.end, now + timedelta(microseconds=1))
        return Window(start=min(window.start, end), end=end)


class DemoTopology:
    """Implements `TopologyPort` for a demo run."""

    def __init__(self, topology: Topology) -> None:
        self._topology = topology

    async def topology(self) -> Topology:
        return self._topology


def compute_simulated_impact(archive: SampleArchive, window: Window, assumptions: Assumptions) -> Impact:
    """Return the customer impact in a window, and its cost per minute."""
    low, high = archive.span(window)
    felt = archive.customers[low:high]
    provenance = build_assumed_provenance(
        "Customer requests are simulated, and the cost of a failed or slow request is an assumption."
    )
    if len(felt) == 0:
        return Impact(failed_share=0, requests_per_second=0, usd_per_minute=None, provenance=provenance)
    asked, failed, slow, late = (float(x) for x in felt.mean(axis=0))
    return Impact(
        failed_share=min(1.0, (failed + slow + late) / max(asked, 1e-9)),
        requests_per_second=asked,
        usd_per_minute=compute_cost_per_minute(failed, slow + late, assumptions),
        provenance=provenance,
    )


class DemoOperator:
    """An `Approver` that simulates a person answering after an assumed delay.

    The person approves every plan, unless it has an action but no checks to verify that action.
    """

    def __init__(self, answer_seconds: float) -> None:
        self._answer_after = timedelta(seconds=answer_seconds)

    async def answer(self, incident: Incident, plan: Plan, asked_at: datetime) -> ApprovalAnswer:
        if plan.action is not None and not plan.checks:
            return ApprovalAnswer(
                answer="denied",
                by=OPERATOR,
                reason="The plan has no check that would show whether it works.",
                answered_at=asked_at + self._answer_after,
            )
        return ApprovalAnswer(
            answer="approved",
            by=OPERATOR,
            reason="The agents agree on the fix, and its checks will show whether it works.",
            answered_at=asked_at + self._answer_after,
        )


async def _collect_chunks[T](chunks: Iterable[list[T]]) -> tuple[T, ...]:
    """Collect all chunks into one tuple, and let other tasks run between chunks."""
    found: list[T] = []
    for number, chunk in enumerate(chunks):
        found += chunk
        if number % _SCRAPES_AT_ONCE == 0:
            await yield_to_event_loop()
    return tuple(found)
