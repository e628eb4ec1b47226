"""Derives what a metric says about a service from what it measures.

`infer_metric_measure` reads the name. This module applies the `signals`, `resources` and `topics` of `grammar.toml`
to that result, in this order. Each step builds on the earlier ones, so that they cannot contradict each other.
"""

from dataclasses import dataclass
from functools import lru_cache
from typing import Literal

from .grammar import Measure, infer_metric_measure
from .lexicon import MetricKind, Resource, apply_first_matching_rule, load_grammar

Harm = Literal["up", "down", "either"]

NO_TROUBLE: frozenset[MetricKind] = frozenset(
    ("traffic", "clients", "conversion", "refusals", "denials", "identity", "egress", "other")
)
"""The kinds of metric that can help explain a problem, but whose anomalies alone do not make a service unhealthy."""

_WORSE_WHEN_LOWER: frozenset[MetricKind] = frozenset(("availability", "cache", "conversion", "limit"))
_NEVER_A_SHARE: frozenset[MetricKind] = frozenset(("latency", "io", "traffic", "identity", "egress", "limit", "other"))
_WITH_RESOURCE: frozenset[MetricKind] = frozenset(("saturation", "limit", "io", "errors"))

_PERCENT_UNITS = frozenset(("percent", "%", "pct"))
_MS_PER_UNIT = {"ms": 1.0, "milliseconds": 1.0, "s": 1e3, "seconds": 1e3, "us": 1e-3, "microseconds": 1e-3}
_UNITS_PER_MEBIBYTE = {"bytes": 2.0**20, "kib": 2.0**10, "mib": 1.0, "mb": 1.0, "gib": 2.0**-10, "gb": 2.0**-10}

_NEGLIGIBLE_LATENCY_MS = 5.0
"""Users do not notice this much latency, even if it is many times the usual value."""
_NEGLIGIBLE_LAG_MS = 100.0
"""A queue whose items wait this long is keeping up."""
_NEGLIGIBLE_CORES = 0.25
"""An idle process can use this much CPU for background work."""
_NEGLIGIBLE_MEBIBYTES = 64.0
"""This much memory or disk space comes and goes in normal operation."""
_NEGLIGIBLE_POOL_ITEMS = 5.0
"""This many connections, threads or files fit in almost any pool."""
_MAX_CORES = 32.0
"""If a CPU usage has no unit and exceeds this value, it is read as a percentage. Few services use more cores."""
_MAX_RATIO = 1.5
"""A share without a unit is a percentage if it exceeds this value. A ratio can be slightly above 1."""


@dataclass(frozen=True, slots=True)
class Meaning:
    """What a metric says about a service.

    Attributes:
        kind: The golden signal, or one of the other signals that `grammar.toml` describes.
        resource: The resource that is used, limited or failing, otherwise `none`.
        harm: The direction of change that is bad, or `either`.
        share: Whether the value is a fraction or percentage, and therefore has a natural maximum.
        least: The largest amount that is too small to matter, in the metric's unit, or 0 if that is unknown.
        remaining: Whether the metric measures how much of the resource is left.
        maybe_percent: Whether the metric is a CPU usage that has no unit and might therefore be a percentage.
        topic: The topic in `topics.toml` that an anomaly of the metric has, or None.
    """

    kind: MetricKind
    resource: Resource
    harm: Harm
    share: bool
    least: float = 0.0
    remaining: bool = False
    maybe_percent: bool = False
    topic: str | None = None

    def capacity(self, unit: str, largest: float) -> float | None:
        """Return the metric's natural maximum in its own unit, or None if it has none.

        Args:
            largest: The largest observed value. It decides between a maximum of 1 and 100 if the unit is ambiguous.
        """
        if not self.share:
            return 100.0 if self.maybe_percent and _MAX_CORES < largest <= 100 else None
        if unit.lower() in _PERCENT_UNITS:
            return 100.0
        return 1.0 if unit.lower() == "ratio" or largest <= _MAX_RATIO else 100.0


@lru_cache(maxsize=4096)
def infer_metric_meaning(metric: str, unit: str = "") -> Meaning:
    """Return what a metric says about a service. An unrecognised metric has the kind `other`."""
    measure = infer_metric_measure(metric, unit=unit)
    tags = measure.tags | {f"kind:{measure.kind}"}
    signal = apply_first_matching_rule(load_grammar().signals[measure.kind], tags) or "other"
    tags |= {f"signal:{signal}"}
    resource = _resource(signal, tags)
    tags |= {f"resource:{resource}"}

    remaining = measure.kind == "usage" and not tags.isdisjoint(("idle", "allowance"))
    share = signal not in _NEVER_A_SHARE and _is_share(measure, signal, unit)
    is_cpu_usage = resource == "cpu" and "used" in tags
    return Meaning(
        kind=signal,
        resource=resource,
        harm="down" if remaining else _harm(signal, measure),
        share=share,
        least=0.0 if share else _negligible_amount(signal, resource, {*measure.words, unit.lower()}),
        remaining=remaining,
        maybe_percent=is_cpu_usage and not unit and tags.isdisjoint(("cores", "cpu_unit", "time", "clock", "counter")),
        topic=apply_first_matching_rule(load_grammar().topics, tags),
    )


def convert_to_milliseconds(value: float, unit: str) -> float | None:
    """Convert `value` to milliseconds. Return None if `unit` is not a unit of time."""
    factor = _MS_PER_UNIT.get(unit.lower())
    return None if factor is None else value * factor


def _resource(signal: MetricKind, tags: frozenset[str]) -> Resource:
    if signal not in _WITH_RESOURCE:
        return "none"
    return apply_first_matching_rule(load_grammar().resources, tags) or "none"


def _harm(signal: MetricKind, measure: Measure) -> Harm:
    if signal in _WORSE_WHEN_LOWER:
        return "down"
    is_disk_activity = {"disk", "disk_io"} <= measure.tags
    if signal in ("traffic", "other") and not is_disk_activity:
        return "either"
    return "up"


def _is_share(measure: Measure, signal: MetricKind, unit: str) -> bool:
    """Return whether a metric is a fraction or a percentage. Its unit is more reliable than its name."""
    if unit:
        return unit.lower() in _PERCENT_UNITS or unit.lower() == "ratio"
    is_success_rate = signal == "availability" and {"success", "rate"} <= measure.tags
    return "share" in measure.tags or is_success_rate


def _negligible_amount(signal: MetricKind, resource: Resource, words: set[str]) -> float:
    """Return the amount that is too small to matter, in the unit that `words` name, or 0 if that is unknown."""
    if signal == "latency":
        return _in_time_unit(_NEGLIGIBLE_LATENCY_MS, words)
    if signal != "saturation":
        return 0.0
    match resource:
        case "cpu":
            # Cores are the largest unit of CPU, so this amount is negligible in an unknown unit too.
            return 1000 * _NEGLIGIBLE_CORES if "millicores" in words else _NEGLIGIBLE_CORES
        case "memory" | "disk":
            units = words.intersection(_UNITS_PER_MEBIBYTE)
            return max((_NEGLIGIBLE_MEBIBYTES * _UNITS_PER_MEBIBYTE[unit] for unit in units), default=0.0)
        case "pool":
            return _NEGLIGIBLE_POOL_ITEMS
        case "queue":
            return _in_time_unit(_NEGLIGIBLE_LAG_MS, words)
        case _:
            return 0.0


def _in_time_unit(ms: float, words: set[str]) -> float:
    return min((ms / _MS_PER_UNIT[unit] for unit in words.intersection(_MS_PER_UNIT)), default=0.0)
