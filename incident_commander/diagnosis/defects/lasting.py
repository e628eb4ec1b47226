"""Selects the defects that are a risk even though no alert has fired."""

from collections.abc import Iterable
from datetime import datetime, timedelta

from incident_commander.core.diagnosis.findings import Defect

from .detected import POSSIBLE, PROBABLE, DetectedDefect

_MIN_DURATION = timedelta(minutes=10)
"""How long a defect must have lasted to be a risk. Rollouts and new nodes cause brief failures that need no fix."""
_MIN_DURATION_IF_POSSIBLE = timedelta(minutes=30)
"""How long a state that may be temporary or intended must have lasted to be a risk."""


def select_lasting_defects(defects: Iterable[DetectedDefect], now: datetime) -> tuple[Defect, ...]:
    """Return the defects that deserve attention without an alert, because they have an impact and have lasted.

    A state that may be intended counts only if its start is known. Side notes never count.
    """
    return tuple(defect.stored for defect in defects if _is_lasting(defect, now))


def _is_lasting(defect: DetectedDefect, now: datetime) -> bool:
    if defect.certainty >= PROBABLE:
        return now - defect.since >= _MIN_DURATION
    return defect.certainty >= POSSIBLE and defect.is_dated and now - defect.since >= _MIN_DURATION_IF_POSSIBLE
