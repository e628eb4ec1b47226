"""Defines demo runs, which simulate an incident at a fictional company.

A run can be rebuilt from its scenario, its seed and the actions that it received.
"""

from typing import Literal

from pydantic import Field

from .base import JsonObject, RunId, ServiceName, UtcDatetime, Value
from .diagnosis.findings import FaultKind
from .fixes.ballot import Voter
from .fixes.plan import Action, ActionName
from .fixes.voter_faults import VoterFault
from .provenance import Provenance

ApproverKind = Literal["modelled", "person"]

WAS_RESET = "The practice run was reset before the response finished."
"""The reason recorded for closing an incident whose demo run was aborted. Statistics use this text to recognise
such incidents.
"""


class Pacing(Value):
    """The settings that slow down the response in a demo run so that people can watch it.

    Attributes:
        seconds: Approximately how long the response takes in real time. 0 means full speed.
        quiet: Whether notifications are suppressed.
        until_read: Whether the response switches to full speed as soon as a program reads incidents or reports through
            the API.
    """

    seconds: float = Field(ge=0)
    quiet: bool = False
    until_read: bool = False


class DemoRun(Value):
    """One demo run.

    Attributes:
        pace: The number of simulated seconds that pass per second of real time. None if simulated time advances only on
            request.
        external_alerting: True if a Prometheus server scrapes the run and sends the alerts. In that case, the run sends
            no alerts itself.
        approver: Whether the simulated operator or a real person answers approval requests.
        faults: The fault that is injected into each voter in this run.
        epoch: The simulated time at which the run's telemetry begins. The run starts with a fault-free period.
        opened_at: The simulated time at which the precomputed fault-free telemetry ends.
        started_at: When the run was started, in wall-clock time.
        clock_at: The current simulated time, if time advances only on request.
        pacing: How the response is slowed down, or None if it runs without pauses.
        by_visitor: Whether it was started by somebody who was not signed in.
    """

    id: RunId
    scenario: str
    seed: int = Field(ge=0, lt=2**32)
    pace: float | None = None
    external_alerting: bool = False
    approver: ApproverKind = "modelled"
    faults: dict[Voter, VoterFault] = {}
    epoch: UtcDatetime
    opened_at: UtcDatetime
    started_at: UtcDatetime
    clock_at: UtcDatetime
    ended: bool = False
    # Not serialised when None, so that recordings keep their digest.
    pacing: Pacing | None = Field(default=None, exclude_if=lambda pacing: pacing is None)
    by_visitor: bool = Field(default=False, exclude_if=lambda by_visitor: not by_visitor)

    @property
    def is_quiet(self) -> bool:
        """Whether the run notifies nobody."""
        return self.by_visitor or (self.pacing is not None and self.pacing.quiet)

    @property
    def is_open_to_visitors(self) -> bool:
        """Whether visitors may watch the run, because it involves none of the team's people, channels or monitoring."""
        return self.is_quiet and self.approver == "modelled" and not self.external_alerting


class JournalEntry(Value):
    """The simulator's record of an action that it received.

    `deliveries` counts how often the idempotency key was received.
    """

    run: RunId
    sequence: int = Field(ge=1)
    idempotency_key: str
    action: Action
    received_at: UtcDatetime
    applied: bool
    detail: str
    deliveries: int = Field(default=1, ge=1)


class TrueCause(Value):
    """The true cause of a demo incident, which is used to score the response afterwards. Agents cannot access it.

    Attributes:
        service: The faulty service, or None if there is no fault.
        onset: The simulated time at which the fault began, or None if there is no fault.
        acceptable: The (action, target) pairs that fix the fault. If empty, taking any action is wrong.
        harmful: The (action, target) pairs that make the fault worse.
    """

    service: ServiceName | None
    fault: FaultKind | None
    onset: UtcDatetime | None = None
    acceptable: tuple[tuple[ActionName, ServiceName], ...]
    harmful: tuple[tuple[ActionName, ServiceName], ...]
    explanation: str

    def accepts(self, executed: Action | None) -> bool:
        """Return whether an action fixes the fault. Taking no action is acceptable only if no action fixes it."""
        return (executed.name, executed.target) in self.acceptable if executed else not self.acceptable


class Baseline(Value):
    """The results of a demo run in two baseline cases: with a simulated human responder, and with no responder.

    Durations are in simulated seconds.

    Attributes:
        acknowledged_seconds: The time from the start of the fault until the human acknowledges it.
        mttr_seconds: The time from the start of the fault until customer impact ends, or None if the human does not fix
            it.
        customer_cost_usd: The cost of the customer impact, keyed by `human` and `nobody`. Both costs cover the same
            period.
        assumptions: The assumed values, with the file that cites their sources.
    """

    acknowledged_seconds: float | None
    mttr_seconds: float | None
    customer_cost_usd: dict[str, float]
    assumptions: JsonObject
    provenance: Provenance


class Flow(Value):
    """One kind of customer impact, measured as a rate at each scrape.

    Attributes:
        name: The kind of impact, such as `failed requests` or `slow requests`.
        price: The name of the assumption that gives the cost per occurrence, such as `usd_per_failed_request`.
        per_second: The rate at each scrape.
    """

    name: str
    price: str
    per_second: tuple[float, ...]


class Handover(Value):
    """The simulated engineer's response after the agents handed the incident over.

    `acted_at` is None if no action fixed the fault.
    """

    called_at: UtcDatetime
    acknowledged_at: UtcDatetime
    acted_at: UtcDatetime | None


class Course(Value):
    """The customer impact over time for a given responder: Incident Commander, the simulated human, or nobody.

    The costs for all three responders are computed over the same period, so they can be compared.

    Attributes:
        requests_per_second: The rate of customer requests at each scrape.
        flows: The kinds of impact that have a cost. The total cost is the sum of `per_second * interval_seconds *
            price`.
        acknowledged_at: When the incident was acknowledged. None if there is no responder.
        acted_at: When the first action was received, or None if there was no action.
        well_at: When customer impact ended permanently, or None if it did not end within the period.
        handover: The engineer's response. None if no person was paged, or if the recording does not simulate the
            engineer.
    """

    name: Literal["ours", "human", "nobody"]
    requests_per_second: tuple[float, ...]
    flows: tuple[Flow, ...]
    acknowledged_at: UtcDatetime | None = None
    acted_at: UtcDatetime | None = None
    well_at: UtcDatetime | None = None
    # Not serialised when None, so that recordings without this field keep their digest.
    handover: Handover | None = Field(default=None, exclude_if=lambda handover: handover is None)

    def has_impact(self, interval_seconds: float) -> bool:
        """Return whether at least one request failed or was slow, or anything else with a cost happened.

        A course without any impact lacks `well_at` only if an alert fires in its last minutes.
        """
        return any(sum(flow.per_second) * interval_seconds >= 1 for flow in self.flows)


class Courses(Value):
    """The customer impact of the same demo run with each of the three responders, in simulated time.

    Attributes:
        start: The time of the first scrape, which is when the fault began. A run without a fault simulates a harmless
            event instead, and `start` is when that event began.
        alerted_at: When the first alert fired, or None if no alert fired.
    """

    start: UtcDatetime
    interval_seconds: float = Field(gt=0)
    alerted_at: UtcDatetime | None
    ours: Course
    human: Course
    nobody: Course

    @property
    def requests_per_hour(self) -> float:
        """The shop's traffic at the start of the run. It is at least 1, so that a revenue can be divided by it."""
        return max(1.0, self.nobody.requests_per_second[0] * 3600)
