"""Defines the results that evidence rules return.

A `Clue` is one argument for or against a cause, a `Lead` is a suspected cause, and a `Transient` is a reason to expect
that a problem will end by itself.
"""

import math
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, FaultKind
from incident_commander.core.telemetry import Signal

DECISIVE, STRONG, SUPPORTING, SLIGHT = 1.0, 0.625, 0.375, 0.2
"""The strengths of a clue.

A decisive clue is enough on its own, and a strong clue needs one more clue. The two weaker kinds can only support other
clues.
"""
REFUTING = -1.5
"""The strength of a clue that counts against a cause and outweighs one decisive clue in its favour."""


@dataclass(frozen=True, slots=True)
class Clue:
    """One argument about a cause. Its weight as evidence is its strength multiplied by the weight of its rule.

    Attributes:
        what: The observation as a sentence.
        strength: How fully the rule applies, where 1 is typical of a clear case. It is negative if the clue counts the
            other way than the rule usually does.
        at: When the observed event began in seconds since the epoch, or None if it began with the problem.
        is_hint: Whether it only suggests the cause, as a bare status code does. A hint is never proof.
    """

    signal: Signal
    what: str
    strength: float = 1.0
    at: float | None = None
    is_hint: bool = False


@dataclass(frozen=True, slots=True)
class Lead:
    """A suspected cause, which consists of a service, a kind of fault and the clues that one rule found for it.

    Attributes:
        onset: When the earliest observed event began, in seconds since the epoch.
        concern: The severity, in [0, 1]. It can be high before customers notice anything, as with a data leak or a
            filling disk.
        rule: The name of the rule that found the lead. The registry sets this field.
        defect: The exact defect, if the state of a cluster shows it.
        is_guess: Whether timing is the only connection between this cause and the alerts.
    """

    service: ServiceName
    fault: FaultKind
    onset: float
    clues: tuple[Clue, ...]
    concern: float
    rule: str = ""
    defect: Defect | None = None
    is_guess: bool = False

    @property
    def support(self) -> float:
        """The sum of the strengths of the lead's clues."""
        return sum(clue.strength for clue in self.clues)

    @property
    def strength(self) -> float:
        """The lead's `support`, clamped to [0, 1]."""
        return min(1.0, max(0.0, self.support))


@dataclass(frozen=True, slots=True)
class Transient:
    """A reason to expect that a problem in a service will end by itself.

    Attributes:
        clue: The observation. Its strength is the natural log-odds that the problem ends by itself, and is negative if
            the problem is more likely to persist.
    """

    service: ServiceName
    clue: Clue

    @property
    def probability(self) -> float:
        """The probability that the problem ends by itself."""
        return 1.0 / (1.0 + math.exp(-self.clue.strength))
