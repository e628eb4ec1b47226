"""The input of an agent: one incident with its telemetry at one moment."""

from dataclasses import dataclass
from datetime import datetime

from ..domain.alert import Alert
from ..domain.findings import Impact
from ..domain.incident import Incident
from ..domain.memory import NOTHING_RECALLED, Recalled, Witness
from ..domain.model_hypotheses import NO_ADVICE, Advice
from ..domain.policy import Notice
from ..domain.telemetry import Observations


@dataclass(frozen=True, slots=True)
class Case:
    """The input of every `examine`. Picklable. It holds no telemetry port, so an agent sees only this data.

    Attributes:
        impact: The current impact on customers; None if it could not be read.
        now: On the incident's clock; the end of the observed window.
        notices: The change freezes and maintenance windows that are in force.
        recalled: What memory says about similar incidents; used by diagnosis and resolution.
        advice: The causes that models suspect; used by diagnosis only.
        hints: What people suspect; used by diagnosis only.
        weights: The weights of evidence rules that this installation has learned, as (rule, weight); the other rules
            keep the shipped ones.
    """

    incident: Incident
    alerts: tuple[Alert, ...]
    observations: Observations
    impact: Impact | None
    now: datetime
    notices: tuple[Notice, ...] = ()
    recalled: Recalled = NOTHING_RECALLED
    advice: Advice = NO_ADVICE
    hints: tuple[Witness, ...] = ()
    weights: tuple[tuple[str, float], ...] = ()
