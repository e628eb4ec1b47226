"""Converts a metric to per-minute values for comparing releases.

The values measure something that a release can make worse, such as failures, latency, CPU usage or memory usage.
"""

from dataclasses import dataclass
from typing import Literal, NamedTuple

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray, MetricSeries
from incident_commander.core.texts.wording import format_metric_name
from incident_commander.diagnosis.meaning.lexicon import split_metric_name
from incident_commander.diagnosis.meaning.metric_kinds import Meaning, convert_to_milliseconds, infer_metric_meaning
from incident_commander.diagnosis.words import format_rounded_amount

MINUTE = 60.0
_MACHINE_WORDS = frozenset(("node", "host", "machine"))
_MAX_LATENCY_IN_SECONDS = 2.0
"""A latency without a unit is read as seconds if its median is below this value, and otherwise as milliseconds."""
_MAX_USAGE_RATIO = 1.5
"""A usage that is called a percentage is read as a ratio up to this value, because a ratio can exceed 1 a little."""
EPSILON = 1e-9
"""A lower bound on a divisor that may be zero."""

MeasureKind = Literal["failures", "events", "latency", "cpu", "memory"]
"""The kinds of measure. `failures` is a share of requests, and `events` is any other error count, such as restarts."""


class Thresholds(NamedTuple):
    """The value up to which a difference is normal variation, and the value from which it is conclusive evidence."""

    normal: float
    conclusive: float

    def strength(self, value: float) -> float:
        """Return the position of a value between the thresholds on a logarithmic scale, in [0, 1]."""
        position = np.log(max(value, self.normal) / self.normal) / np.log(self.conclusive / self.normal)
        return float(np.clip(position, 0.0, 1.0))


@dataclass(frozen=True, slots=True)
class ReleaseMeasure:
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
        """Return the converted mean for each of the given minutes since the epoch, or NaN if it has no samples."""
        columns = np.ceil(series.timestamps / MINUTE).astype(np.int64) - minutes.start
        usable = (columns >= 0) & (columns < len(minutes)) & np.isfinite(series.values)
        counts = np.bincount(columns[usable], minlength=len(minutes))
        sums = np.bincount(columns[usable], series.values[usable], minlength=len(minutes))
        return np.where(counts > 0, self.offset + self.scale * sums / np.maximum(counts, 1), np.nan)

    def text(self, value: float) -> str:
        """Format a converted value with its unit."""
        return format_rounded_amount(round(value, 4), self.unit)


def find_release_measure(instances: list[MetricSeries], callee: ServiceName | None = None) -> ReleaseMeasure | None:
    """Return the conversion for one metric of one service, or None if the metric is irrelevant to releases.

    Args:
        callee: The dependency that the series measure, if known. Otherwise it is taken from a metric name that ends in
            `_to_<dependency>`.
    """
    unit = instances[0].unit
    metric, _, callee_in_name = instances[0].metric.partition("_to_")
    if not callee and callee_in_name:
        callee = ServiceName(callee_in_name)
    values = np.concatenate([series.values[np.isfinite(series.values)] for series in instances])
    if not values.size or not _MACHINE_WORDS.isdisjoint(split_metric_name(metric)):
        return None

    name = format_metric_name(metric)
    meaning = infer_metric_meaning(metric, unit)
    full_scale = meaning.capacity(unit, float(values.max()))
    if meaning.kind == "availability" and full_scale:
        return ReleaseMeasure(name, "failures", callee, "ratio", scale=-1.0 / full_scale, offset=1.0)
    if meaning.kind == "errors" and full_scale:
        return ReleaseMeasure(name, "failures", callee, "ratio", scale=1.0 / full_scale)
    if meaning.kind == "errors":
        return ReleaseMeasure(name, "events", callee, unit)
    if meaning.kind == "latency":
        return ReleaseMeasure(name, "latency", callee, "ms", scale=_milliseconds_per_unit(unit, values))
    if meaning.kind == "saturation" and meaning.resource in ("cpu", "memory"):
        return _usage_measure(metric, unit, meaning, values)
    return None


def _milliseconds_per_unit(unit: str, values: FloatArray) -> float:
    guess = 1000.0 if np.median(values) < _MAX_LATENCY_IN_SECONDS else 1.0
    return convert_to_milliseconds(1.0, unit) or guess


def _usage_measure(metric: str, unit: str, meaning: Meaning, values: FloatArray) -> ReleaseMeasure:
    kind: MeasureKind = "cpu" if meaning.resource == "cpu" else "memory"
    # The use of a resource can exceed its request, so the largest value does not show the scale.
    full_scale = meaning.capacity(unit, float(np.median(values)))
    if "percent" in split_metric_name(metric) and float(values.max()) > _MAX_USAGE_RATIO:
        full_scale = 100.0
    if full_scale:
        return ReleaseMeasure(format_metric_name(metric), kind, callee=None, unit="ratio", scale=1.0 / full_scale)
    return ReleaseMeasure(format_metric_name(metric), kind, callee=None, unit=unit)
