"""Finds the metrics that belong together: used and limit, errors and total, hits and misses, time and count."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Literal

from .grammar import Measure

Relation = Literal["used and limit", "errors and total", "hits and misses", "time and count"]


@dataclass(frozen=True, slots=True)
class Pair:
    """The names of two metrics, in the order in which `relation` mentions them."""

    relation: Relation
    first: str
    second: str


@dataclass(frozen=True, slots=True)
class _Pairing:
    """How to recognise the two sides of a relation. Their names may differ only in the words of `differ_in`."""

    relation: Relation
    is_first: Callable[[Measure], bool]
    is_second: Callable[[Measure], bool]
    differ_in: tuple[str, ...]


def _is_used_amount(measure: Measure) -> bool:
    return measure.kind == "usage" and "gauge" in measure.tags and measure.tags.isdisjoint(("idle", "share", "spare"))


def _is_limit(measure: Measure) -> bool:
    return measure.kind == "limit"


def _counts_errors(measure: Measure) -> bool:
    return measure.kind == "errors" and "counter" in measure.tags


def _counts_requests(measure: Measure) -> bool:
    return measure.kind == "requests" and "counter" in measure.tags and measure.tags.isdisjoint(("hit", "miss"))


def _counts_hits(measure: Measure) -> bool:
    return {"hit", "counter"} <= measure.tags and "miss" not in measure.tags


def _counts_misses(measure: Measure) -> bool:
    return {"miss", "counter"} <= measure.tags and "hit" not in measure.tags


def _counts_time(measure: Measure) -> bool:
    return measure.kind == "duration" and {"counter", "time"} <= measure.tags


_PAIRINGS = (
    _Pairing(
        "used and limit", _is_used_amount, _is_limit, differ_in=("used", "ceiling", "setting", "size", "sum", "bytes")
    ),
    _Pairing("errors and total", _counts_errors, _counts_requests, differ_in=("error",)),
    _Pairing("hits and misses", _counts_hits, _counts_misses, differ_in=("hit", "miss")),
    _Pairing("time and count", _counts_time, _counts_requests, differ_in=("time", "timing", "clock")),
)


def find_metric_pairs(measures: Mapping[str, Measure]) -> Iterator[Pair]:
    """Yield the pairs among the metrics of one component. Each second metric is paired with its best partner."""
    for pairing in _PAIRINGS:
        first_by_subject: dict[frozenset[str], str] = {}
        for name in _best_first(measures, pairing.is_first, group="used"):
            first_by_subject.setdefault(measures[name].without(*pairing.differ_in), name)
        for name in _best_first(measures, pairing.is_second, group="ceiling"):
            subject = measures[name].without(*pairing.differ_in)
            if first := first_by_subject.pop(subject, ""):
                yield Pair(pairing.relation, first, name)


def _best_first(measures: Mapping[str, Measure], accepts: Callable[[Measure], bool], *, group: str) -> list[str]:
    """Return the accepted names, starting with those that have the most specific word of a group, then the shortest."""
    names = [name for name, measure in measures.items() if accepts(measure)]
    return sorted(names, key=lambda name: (measures[name].rank_in(group), len(name), name))
