"""Chooses the items of a summary that a person should look at first."""

from collections import defaultdict
from collections.abc import Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.diagnosis.telemetry_summary import Item, LogItem, MetricItem
from incident_commander.llm.investigation.telemetry_tools import interleave_groups

from .weights import ERROR_WEIGHT, SLIGHT_WEIGHT

MAX_CLUES = 12
_MIN_SUSPECT_SCORE = ERROR_WEIGHT
"""Below this score, only a new error makes a service a suspect. Healthy systems have such noise too."""
_MAX_ALIKE = 2
"""The number of services with the same finding that are listed before the services with other findings."""


def rank_clues(items: Sequence[Item], diagnosis: Diagnosis | None) -> list[Item]:
    """Return the clues, best first.

    An item's score is its own weight plus the probability that the diagnosis gives to its service. When the diagnosis
    is unsure, its first suspect is often wrong, so each suspect gets one clue before any gets a second. A symptom that
    spreads, such as a backlog, must not fill the first places either.
    """
    suspicion: defaultdict[ServiceName | None, float] = defaultdict(float)
    for cause in diagnosis.hypotheses if diagnosis else ():
        suspicion[cause.service] += cause.probability

    def score(item: Item) -> float:
        return item.weight + suspicion[subject_of(item)]

    ranked = sorted((each for each in items if each.weight > SLIGHT_WEIGHT), key=score, reverse=True)
    best: dict[ServiceName | None, Item] = {}
    for item in ranked:
        if score(item) >= _MIN_SUSPECT_SCORE or _is_new_error(item):
            best.setdefault(subject_of(item), item)
    varied = interleave_groups(ranked, lambda each: (subject_of(each), each.kind), 1)
    others = (each for each in varied if each is not best.get(subject_of(each)))
    return [*interleave_groups(best.values(), _finding, _MAX_ALIKE), *others][:MAX_CLUES]


def subject_of(item: Item) -> ServiceName | None:
    """Return the service that an item is about."""
    return item.about or item.service


def _is_new_error(item: Item) -> bool:
    """Even a single line can state the cause, because many programs report a fatal problem only once."""
    return item.kind == "log" and item.trend == "new" and item.level in ("ERROR", "FATAL")


def _finding(item: Item) -> str:
    """Return what an item says without the service's name. An item without a meaning is like no other."""
    meaning = item.meaning if isinstance(item, MetricItem | LogItem) else ""
    return meaning.replace(subject_of(item) or "", "") or item.id
