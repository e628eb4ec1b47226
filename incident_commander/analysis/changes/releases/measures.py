"""Converts a metric to per-minute values for comparing releases.

The values measure something that a release can make worse, such as failures, latency, CPU usage or memory usage.
"""

from dataclasses import dataclass
from typing import Literal

import numpy as np

from ....domain.base import ServiceName
from ....domain.telemetry import FloatArray, MetricSeries
from ....domain.texts.wording import metric_text
from ...meaning.metric_kinds import meaning_of, milliseconds, words_in
from ...words import amount

MINUTE = 60.0
_OF_THE_MACHINE = frozenset(("node", "host", "machine"))
_SLOWEST_IN_SECONDS = 2.0
"""A latency without a unit is read as seconds if its median is below this value, and otherwise as milliseconds."""

MeasureKind = Literal["failures", "events", "latency", "cpu", "memory"]
"""The kinds of measure. `failures` is a share of requests, and `events` is any other error count, such as restarts."""


@dataclass(frozen=True, slots=True)
class Measure:
    """A conversion of one of a service's metrics to a scale on which higher is worse.

    Attributes:
        callee: The dependency whose requests the metric measures, or None if it measures the service itself.
        unit: The unit of the converted values, which is `ratio` for a share and `ms` for latency.
        scale, offset: A converted value is `offset + scale * value`.
    """

    name: str
    kind: MeasureKind
    callee: ServiceName | None
    unit: str
    scale: float = 1.0
    offset: float = 0.0

    @property
    def is_of_requests(self) -> bool:
        """Whether the metric has samples only while requests are served."""
        return self.kind in ("failures", "latency")

    def by_minute(self, series: MetricSeries, minutes: range) -> FloatArray:
        """Return the converted mean for each of the given minutes since the epoch, or NaN for a minute
        without samples.
        """
        at = np.ceil(series.timestamps / MINUTE).astype(np.int64) - minutes.start
        kept = (at >= 0) & (at < len(minutes)) & np.isfinite(series.values)
        counts = np.bincount(at[kept], minlength=len(minutes))
        sums = np.bincount(at[kept], series.values[kept], minlength=len(minutes))
        return np.where(counts > 0, self.offset + self.scale * sums / np.maximum(counts, 1), np.nan)

    def text(self, value: float) -> str:
        """Format a converted value with its unit."""
        return amount(round(value, 4), self.unit)


def measure_of(several: list[MetricSeries], callee: ServiceName | None = None) -> Measure | None:
    """Return the conversion for one metric of one service, or None if the metric is irrelevant to releases.

    Args:
        callee: The dependency that the series measure, if known. Otherwise it is taken from a metric name that ends in
            `_to_<dependency>`.
    """
    first = several[0]
    own, _, called = first.metric.partition("_to_")
    callee = callee or (ServiceName(called) if called else None)
    meaning, name = meaning_of(own, first.unit), metric_text(own)
    values = np.concatenate([each.values[np.isfinite(each.values)] for each in several])
    if not values.size or not _OF_THE_MACHINE.isdisjoint(words_in(own)):
        return None
    whole = meaning.capacity(first.unit, float(values.max()))
    if meaning.kind == "availability" and whole:
        return Measure(name, "failures", callee, "ratio", -1.0 / whole, 1.0)
    if meaning.kind == "errors":
        return (
            Measure(name, "failures", callee, "ratio", 1.0 / whole)
            if whole
            else Measure(name, "events", callee, first.unit)
        )
    if meaning.kind == "latency":
        guessed = 1000.0 if np.median(values) < _SLOWEST_IN_SECONDS else 1.0
        return Measure(name, "latency", callee, "ms", milliseconds(1.0, first.unit) or guessed)
    if meaning.kind == "saturation" and meaning.resource in ("cpu", "memory"):
        kind: MeasureKind = "cpu" if meaning.resource == "cpu" else "memory"
        # The use of a resource can exceed its request, so the largest value does not tell the scale.
        whole = meaning.capacity(first.unit, float(np.median(values)))
        whole = 100.0 if "percent" in words_in(own) and float(values.max()) > 1.5 else whole
        return Measure(name, kind, None, "ratio", 1.0 / whole) if whole else Measure(name, kind, None, first.unit)
    return None


def between(value: float, none: float, full: float) -> float:
    """Return the position of a value between two bounds on a logarithmic scale, in [0, 1]."""
    return float(np.clip(np.log(max(value, none) / none) / np.log(full / none), 0.0, 1.0))
