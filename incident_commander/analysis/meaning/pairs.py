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


def _is_total(measure: Measure) -> bool:
    return measure.kind == "requests" and "counter" in measure.tags and measure.tags.isdisjoint(("hit", "miss"))


_PAIRINGS = (
    _Pairing(
        "used and limit",
        lambda each: each.kind == "usage" and "gauge" in each.tags and each.tags.isdisjoint(("idle", "share", "spare")),
        lambda each: each.kind == "limit",
        ("used", "ceiling", "setting", "size", "sum", "bytes"),
    ),
    _Pairing("errors and total", lambda each: each.kind == "errors" and "counter" in each.tags, _is_total, ("error",)),
    _Pairing(
        "hits and misses",
        lambda each: {"hit", "counter"} <= each.tags and "miss" not in each.tags,
        lambda each: {"miss", "counter"} <= each.tags and "hit" not in each.tags,
        ("hit", "miss"),
    ),
    _Pairing(
        "time and count",
        lambda each: each.kind == "duration" and {"counter", "time"} <= each.tags,
        _is_total,
        ("time", "timing", "clock"),
    ),
)


def pairs_among(measures: Mapping[str, Measure]) -> Iterator[Pair]:
    """Yield the pairs among the metrics of one component. Each second metric is paired with its best partner."""
    for pairing in _PAIRINGS:
        firsts: dict[frozenset[str], str] = {}
        candidates = (name for name in measures if pairing.is_first(measures[name]))
        for name in sorted(candidates, key=lambda name: (measures[name].rank_in("used"), len(name), name)):
            firsts.setdefault(measures[name].without(*pairing.differ_in), name)
        seconds = (name for name in measures if pairing.is_second(measures[name]))
        for name in sorted(seconds, key=lambda name: (measures[name].rank_in("ceiling"), len(name), name)):
            if first := firsts.pop(measures[name].without(*pairing.differ_in), ""):
                yield Pair(pairing.relation, first, name)
