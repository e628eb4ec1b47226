"""Defines incident memory, which stores the outcomes of past incidents.

The module also defines corrections to those outcomes, and the information that is recalled for a new incident.
"""

from typing import Literal, Self

from pydantic import Field, model_validator

from ..base import IncidentId, RunId, ServiceName, UtcDatetime, Value
from ..fixes.ballot import Voter
from ..fixes.plan import ActionName
from ..incident import IncidentStatus
from ..llm.requests import Outcome
from ..telemetry import TESTIMONY
from ..traits import World
from .findings import Evidence, FaultKind, Probability, Verdict

Proof = Literal["proven", "refuted", "open"]
"""Whether an action worked.

`proven` means that the incident was resolved and all checks passed. `refuted` means that a check failed. `open` means
that the result is unknown.
"""


class Cause(Value):
    """A faulty service and the kind of fault that it has."""

    service: ServiceName
    fault: FaultKind


class Tried(Value):
    """The action that was carried out, and its target."""

    action: ActionName
    target: ServiceName


class FixAttempt(Value):
    """One run of a fix, and whether it worked. A fix that could not be applied counts as `refuted`."""

    tried: Tried
    proof: Proof


class RememberedVote(Value):
    """A record of whether a voter chose the plan that was carried out, and how confident the voter was."""

    voter: Voter
    was_for: bool
    confidence: float = Field(ge=0, le=1)


class Remembered(Value):
    """A past incident as it is stored in incident memory. This is the payload of `outcome.remembered`.

    Attributes:
        run: The demo run that the incident belongs to, or None for a real incident.
        symptoms: The symptoms, normalised so that they can be compared with those of other incidents.
        verdict: The verdict of the diagnosis.
        leading: The cause in the most likely hypothesis, regardless of the verdict. None if there was no hypothesis, or
            if the kind of fault is unknown.
        stated: The probability that the diagnosis gave to the `leading` cause.
        failing: The faulty service, if the diagnosis identified the service but not the cause.
        title: The title of the diagnosis. It is empty if an earlier version remembered the incident.
        missing_data: What could not be read, if the diagnosis found no cause.
        addressed: The cause that the action was meant to fix, or None if no action ran.
        tried: The action that ran, or None if no action ran.
        votes: The votes of the deciding round, if an action ran.
        attempts: Every run of a fix, oldest first. It is empty if an earlier version remembered the incident.
    """

    outcome: Outcome
    run: RunId | None = None
    symptoms: tuple[str, ...] = ()
    status: IncidentStatus
    verdict: Verdict | None = None
    leading: Cause | None = None
    stated: Probability | None = Field(default=None, ge=0, le=1)
    failing: ServiceName | None = Field(default=None, exclude_if=lambda service: service is None)
    title: str = Field(default="", exclude_if=lambda title: not title)
    missing_data: str = Field(default="", exclude_if=lambda text: not text)
    addressed: Cause | None = None
    tried: Tried | None = None
    proof: Proof = "open"
    votes: tuple[RememberedVote, ...] = ()
    attempts: tuple[FixAttempt, ...] = Field(default=(), exclude_if=lambda attempts: not attempts)

    @property
    def id(self) -> IncidentId:
        """The incident's id."""
        return self.outcome.incident_id

    @property
    def suspected(self) -> Cause | None:
        """The most likely cause.

        If the diagnosis identified only the failing service, the result is that service with an unknown kind of fault.
        """
        return self.leading or (Cause(service=self.failing, fault="unknown") if self.failing else None)

    @property
    def world(self) -> World:
        """Whether the incident was real or part of a demo run."""
        return "live" if self.run is None else "practice"


class Correction(Value):
    """A person's correction of an incident's cause, which overrides the diagnosis.

    This is the payload of `memory.corrected`.

    Attributes:
        cause: The actual cause, or None if nothing was wrong.
        at: When the correction was made, in wall-clock time.
    """

    incident_id: IncidentId
    cause: Cause | None
    by: str = Field(min_length=1)
    reason: str = Field(min_length=1)
    at: UtcDatetime


class Forgetting(Value):
    """A person's request to stop recalling an incident. This is the payload of `memory.forgotten`."""

    incident_id: IncidentId
    by: str = Field(min_length=1)
    reason: str = Field(min_length=1)
    at: UtcDatetime


class Memory(Value):
    """One stored incident with its newest correction."""

    remembered: Remembered
    correction: Correction | None = None

    @property
    def known(self) -> bool:
        """Whether the cause is known."""
        return self.correction is not None or (self.remembered.proof == "proven" and self.cause is not None)

    @property
    def cause(self) -> Cause | None:
        """The cause that a person entered, or else the cause that a successful action fixed.

        None if there is no known cause.
        """
        if self.correction is not None:
            return self.correction.cause
        return self.remembered.addressed if self.remembered.proof == "proven" else None

    @property
    def refuted(self) -> Cause | None:
        """The diagnosed cause, if the action that was meant to fix it failed its checks. Otherwise None."""
        if self.correction is not None or self.remembered.proof != "refuted":
            return None
        return self.remembered.addressed


class Similar(Value):
    """A stored incident that is similar to the current one.

    Attributes:
        likeness: The fraction of symptoms that both incidents share, from 0 to 1. Rare symptoms have a higher weight.
    """

    memory: Memory
    likeness: float = Field(ge=0, le=1)


class Witness(Value):
    """Evidence for or against a cause, from past incidents or people. The weight of each source is capped.

    Attributes:
        cause: The cause that the evidence concerns. None represents the hypothesis that nothing is wrong.
    """

    cause: Cause | None
    evidence: Evidence

    @model_validator(mode="after")
    def _testified(self) -> Self:
        if self.evidence.signal not in TESTIMONY:
            raise ValueError(f"{self.evidence.signal!r} is not a source of testimony; use one of {sorted(TESTIMONY)}")
        return self


class Experience(Value):
    """How often an action worked in similar incidents. `incidents` lists the incidents in which it failed."""

    tried: Tried
    proven: int = Field(ge=0)
    refuted: int = Field(ge=0)
    incidents: tuple[IncidentId, ...]
    evidence: Evidence


class Recalled(Value):
    """The information from past incidents that is relevant to a new one. This is the payload of `memory.recalled`.

    Attributes:
        similar: The past incidents with their similarity scores, most similar first.
        testimony: The evidence from the past incidents for or against each possible cause.
        experience: Evidence about which actions worked.
    """

    similar: tuple[tuple[IncidentId, float], ...] = ()
    testimony: tuple[Witness, ...] = ()
    experience: tuple[Experience, ...] = ()


NOTHING_RECALLED = Recalled()
