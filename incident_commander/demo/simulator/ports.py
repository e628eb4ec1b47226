"""Implements the domain's ports for a demo run.

The ports read scraped data and run actions, but cannot see the injected fault. They never return data from the future:
no window extends past the current simulated time, and the archive contains only the past.
"""

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import TypeVar

from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.fixes.plan import Action, ApprovalAnswer, Plan, Receipt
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

T = TypeVar("T")

OPERATOR = "a simulated operator"
_SCRAPES_AT_ONCE = 8


def build_demo_environment(
    dial: Dial, line: SimulationQueue, archive: SampleArchive, policy: Policy, assumptions: Assumptions
) -> Environment:
    """Return all ports of one run."""
    view = _View(dial, line, archive)
    return Environment(
        clock=DemoClock(dial, line),
        metrics=DemoMetrics(view),
        logs=DemoLogs(view),
        traces=DemoTraces(view),
        changes=DemoChanges(view),
        topology=DemoTopology(archive.topology),
        impact=DemoImpact(view, assumptions),
        executor=DemoExecutor(line),
        policy=policy,
        approver=DemoOperator(assumptions.operator_answer_seconds.value),
        stage_seconds=assumptions.stage_seconds() if dial.pace is None else {},
        rules=(DemoAlertRules(),),
        traits=PRACTICE,
    )


class _View:
    """A view of the archive up to the current simulated time."""

    def __init__(self, dial: Dial, line: SimulationQueue, archive: SampleArchive) -> None:
        self._dial = dial
        self._line = line
        self.archive = archive

    async def until_now(self, window: Window) -> Window:
        """Shorten a window so that it ends no later than the current simulated time.

        A run that advances with real time is first simulated up to that time.
        """
        now = self._dial.now()
        if self._dial.pace is not None:
            await self._line.advance(now)
        end = min(window.end, now + timedelta(microseconds=1))
        return Window(start=min(window.start, end), end=end)


class DemoMetrics:
    """Implements `MetricsPort` for a demo run."""

    def __init__(self, view: _View) -> None:
        self._view = view

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        return self._view.archive.series(await self._view.until_now(window))


class DemoLogs:
    """Implements `LogsPort` for a demo run."""

    def __init__(self, view: _View) -> None:
        self._view = view

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        return await _collect_chunks(generate_log_lines(self._view.archive, await self._view.until_now(window)))


class DemoTraces:
    """Implements `TracesPort` for a demo run."""

    def __init__(self, view: _View) -> None:
        self._view = view

    async def traces(self, window: Window) -> tuple[Span, ...]:
        return await _collect_chunks(generate_spans(self._view.archive, await self._view.until_now(window)))


class DemoChanges:
    """Implements `ChangesPort` for a demo run."""

    def __init__(self, view: _View) -> None:
        self._view = view

    async def changes(self, window: Window) -> tuple[Change, ...]:
        seen = await self._view.until_now(window)
        return tuple(c for c in self._view.archive.changes if seen.start <= c.at < seen.end)


class DemoTopology:
    """Implements `TopologyPort` for a demo run."""

    def __init__(self, topology: Topology) -> None:
        self._topology = topology

    async def topology(self) -> Topology:
        return self._topology


class DemoImpact:
    """Implements `ImpactPort` for a demo run. The customer impact is simulated, and its cost is assumed."""

    def __init__(self, view: _View, assumptions: Assumptions) -> None:
        self._view = view
        self._assumptions = assumptions

    async def impact(self, window: Window) -> Impact:
        return compute_simulated_impact(self._view.archive, await self._view.until_now(window), self._assumptions)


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


class DemoExecutor:
    """Implements `Executor` for a demo run."""

    def __init__(self, line: SimulationQueue) -> None:
        self._line = line

    async def received(self, idempotency_key: str) -> Receipt | None:
        return await self._line.received(idempotency_key)

    async def execute(self, action: Action, idempotency_key: str) -> Receipt:
        return await self._line.execute(action, idempotency_key)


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
            reason="The agents agree on the plan, and its checks will show whether it works.",
            answered_at=asked_at + self._answer_after,
        )


async def _collect_chunks(chunks: Iterable[list[T]]) -> tuple[T, ...]:
    """Collect all chunks into one tuple, and let other tasks run between chunks."""
    found: list[T] = []
    for number, chunk in enumerate(chunks):
        found += chunk
        if number % _SCRAPES_AT_ONCE == 0:
            await yield_to_event_loop()
    return tuple(found)
