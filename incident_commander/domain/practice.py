"""Runs of the practice company. A run is rebuilt from its scenario, its seed and the actions it received."""

from typing import Literal

from pydantic import Field

from .ballot import Voter
from .base import JsonObject, RunId, ServiceName, UtcDatetime, Value
from .fault import VoterFault
from .findings import FaultKind
from .plan import Action, ActionName
from .provenance import Provenance

ApproverKind = Literal["modelled", "person"]

WAS_RESET = "The practice run was reset before the response finished."
"""The reason with which the incident of an aborted run is closed. Figures recognise such an incident by it."""


class Pacing(Value):
    """How the response in a practice run is slowed down for people to watch.

    Attributes:
        seconds: About how long it takes on the wall clock; 0 for full speed.
        quiet: Whether nobody is notified of it.
        until_read: Whether it goes on at full speed once a program reads incidents or reports through the API.
    """

    seconds: float = Field(ge=0)
    quiet: bool = False
    until_read: bool = False


class PracticeRun(Value):
    """One practice run.

    Attributes:
        pace: Simulated seconds per second of wall time; None if simulated time moves only on request.
        external_alerting: True if a Prometheus scrapes the run and sends the alerts, so the run itself sends none.
        approver: Who answers approvals: the simulated operator, or a person on /ops.
        faults: The voters that are made to fail in this run, and how.
        epoch: Simulated time at which the run begins, with a history without faults.
        opened_at: Simulated time up to which that history was computed in advance.
        started_at: Wall clock.
        clock_at: Simulated time reached, if time moves only on request.
        pacing: None if the response does not pause.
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


class JournalEntry(Value):
    """The simulation's record of one received action; `deliveries` counts how often its key was received."""

    run: RunId
    sequence: int = Field(ge=1)
    idempotency_key: str
    action: Action
    received_at: UtcDatetime
    applied: bool
    detail: str
    deliveries: int = Field(default=1, ge=1)


class Answer(Value):
    """The true cause of a practice incident, for scoring after its end. No port gives access to it.

    Attributes:
        service: The service at fault; None if there is no fault.
        onset: Simulated time at which the fault began; None if there is none.
        acceptable: The (action, target) pairs that fix it; empty if none does and acting is wrong.
        harmful: The pairs that make it worse.
    """

    service: ServiceName | None
    fault: FaultKind | None
    onset: UtcDatetime | None = None
    acceptable: tuple[tuple[ActionName, ServiceName], ...]
    harmful: tuple[tuple[ActionName, ServiceName], ...]
    explanation: str


class Baseline(Value):
    """The results of the same seed with a simulated human responder, and with none. Durations in simulated seconds.

    Attributes:
        acknowledged_seconds: From onset to the human's acknowledgement.
        mttr_seconds: From onset to the end of customer impact; None if the human does not fix it either.
        customer_cost_usd: For `human` and for `nobody`, over the same period.
        assumptions: The figures used, with the file that cites them.
    """

    acknowledged_seconds: float | None
    mttr_seconds: float | None
    customer_cost_usd: dict[str, float]
    assumptions: JsonObject
    provenance: Provenance


class Flow(Value):
    """One kind of customer impact, as a rate for each scrape.

    Attributes:
        name: `failed requests`, `slow requests`, ...
        price: The assumption with the cost of one of them, in USD: `usd_per_failed_request`, ...
        per_second: float[n_scrapes].
    """

    name: str
    price: str
    per_second: tuple[float, ...]


class Handover(Value):
    """What the modelled engineer did after this system called a person; `acted_at` is None if no action fixed it."""

    called_at: UtcDatetime
    acknowledged_at: UtcDatetime
    acted_at: UtcDatetime | None


class Course(Value):
    """Customer impact over time with one responder: this system, the simulated human, or nobody.

    The costs of all three cover the same scrapes, so they can be compared.

    Attributes:
        requests_per_second: Requests by customers, float[n_scrapes].
        flows: The kinds of impact that cost something. The cost is the sum over all of them of
            `per_second * interval_seconds * price`.
        acknowledged_at: When the incident was acknowledged; None for nobody.
        acted_at: When the first action was received; None if there was none.
        well_at: When customer impact ended for good; None if not within the period.
        handover: None if no person was called, and in recordings that do not simulate that person.
    """

    name: Literal["ours", "human", "nobody"]
    requests_per_second: tuple[float, ...]
    flows: tuple[Flow, ...]
    acknowledged_at: UtcDatetime | None = None
    acted_at: UtcDatetime | None = None
    well_at: UtcDatetime | None = None
    # Not serialised when None, so that recordings without this field keep their digest.
    handover: Handover | None = Field(default=None, exclude_if=lambda handover: handover is None)


class Courses(Value):
    """Customer impact of one seed with each of the three responders, in simulated time.

    Attributes:
        start: Start of the first scrape: the onset of the fault, or of the harmless event in a run without one.
        alerted_at: When the first alert fired; None if none did.
    """

    start: UtcDatetime
    interval_seconds: float = Field(gt=0)
    alerted_at: UtcDatetime | None
    ours: Course
    human: Course
    nobody: Course
