"""Chooses the items of a summary that a person should look at first."""

from collections import defaultdict
from collections.abc import Sequence

from ...domain.base import ServiceName
from ...domain.findings import Diagnosis
from ...domain.telemetry_summary import Item
from ..investigation.telemetry_tools import in_turns
from .weights import SLIGHT_WEIGHT

MAX_CLUES = 12


def ranked_clues(items: Sequence[Item], diagnosis: Diagnosis | None) -> list[Item]:
    """Return the clues, best first.

    An item's rank is its own weight plus the probability that the diagnosis gives to its service. When the diagnosis is
    unsure, its first suspect is often wrong, so each service gets one clue before any service gets a second.
    """
    suspicion: defaultdict[ServiceName | None, float] = defaultdict(float)
    for cause in diagnosis.hypotheses if diagnosis else ():
        suspicion[cause.service] += cause.probability
    abnormal = (each for each in items if each.weight > SLIGHT_WEIGHT)
    ranked = sorted(abnormal, key=lambda each: -(each.weight + suspicion[subject_of(each)]))
    return in_turns(ranked, subject_of, 1)[:MAX_CLUES]


def subject_of(item: Item) -> ServiceName | None:
    """Return the service that an item is about."""
    return item.about or item.service
