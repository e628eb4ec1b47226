"""Turns the raw series of an exporter into series that can be compared over time: rates, means and gauges."""

import json
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.source_links import PrometheusLink
from incident_commander.core.telemetry import FloatArray, MetricSeries

from .client import MetricMetadata, RangeSeries
from .pace import PrometheusGrid
from .readings import INSTANCE_LABELS
from .selectors import format_label_name, format_matcher, format_selector, underscore_name
from .spelling import add_classic_labels, convert_to_classic_name

RATE_SECONDS = 60.0
"""The shortest window for computing a rate. A rate over a single scrape interval is mostly noise."""
REPEATED_SECONDS = 30.0
"""The latency offset of VictoriaMetrics. For points more recent than this, it repeats each series' previous value."""
MAX_HELP_LENGTH = 300
MAX_LABEL_VALUE_LENGTH = 80
"""The maximum number of characters of a label value that are included in a series name."""

_UNSELECTED = frozenset(("__name__", "id", "uid", "image", "image_id", "container_id", "metrics_path"))
_PLUMBING = _UNSELECTED.union(INSTANCE_LABELS)
"""The labels that only identify where a series was scraped, or that change with every restart."""
UNITS = {
    "seconds": "seconds",
    "milliseconds": "ms",
    "ms": "ms",
    "bytes": "bytes",
    "ratio": "ratio",
    "percent": "percent",
}
RATE_UNITS = {"bytes": "bytes_per_second", "seconds": "ratio"}
"""Maps the unit of a counter to the unit of its rate. A rate of seconds per second is treated as a ratio."""
_ROUNDING = 1e-9
_CLOCK_JITTER = 0.15

Labels = Mapping[str, str]
_Key = tuple[str, str, str]
"""The key of a series: its metric name, the labels that distinguish it, and its instance."""


@dataclass(frozen=True, slots=True)
class Scraped:
    """The metadata that is needed to interpret the raw series of one service.

    Attributes:
        common: The labels that all series of a target share, keyed by target. These labels do not help to tell the
            series apart.
        ahead: How many seconds the server's clock is ahead of the local clock.
        limits: The metrics that are returned even if they are constant, or only track the passing of time.
        link: Returns the link to a query.
    """

    service: ServiceName
    source: str
    metadata: Mapping[str, MetricMetadata]
    common: Mapping[tuple[str, ...], frozenset[tuple[str, str]]]
    ahead: float
    limits: frozenset[str] = frozenset()
    link: Callable[[str], PrometheusLink | None] = lambda query: None


def build_comparable_series(
    raw: Sequence[RangeSeries], grid: PrometheusGrid, scraped: Scraped
) -> Iterator[MetricSeries]:
    """Convert counters to rates, and histograms and summaries to a mean and a rate.

    Gauges are unchanged, and constant series are dropped unless they are limits.
    """
    times = np.arange(grid.first, grid.last + grid.step / 2, grid.step)
    steps = max(2, math.ceil(RATE_SECONDS / grid.step))
    rows, selectors = _rows(raw, times, scraped)
    began = _first_samples(rows)
    measured = times.size - _repeated_points(rows, min(math.ceil(REPEATED_SECONDS / grid.step), times.size - 1))

    def rate(key: _Key) -> FloatArray:
        increase = _increase(rows[key], began[key[2]], steps)
        increase[measured:] = np.nan
        return increase / (steps * grid.step)

    for key, values in rows.items():
        name, labels, instance = key
        family, _, end = name.rpartition("_")
        about = scraped.metadata.get(name)
        reach = steps * grid.step
        query = f"rate({selectors[key]}[{reach:.0f}s])"
        if end == "sum" and (count := (f"{family}_count", labels, instance)) in rows:
            about, counted = scraped.metadata.get(family), rate(count)
            values = np.divide(rate(key), counted, out=np.full(times.size, np.nan), where=counted > 0)
            name, unit = f"{family}_mean", _unit(family, about)
            query += f" / rate({selectors[count]}[{reach:.0f}s])"
        elif _is_counter(name, values, scraped.metadata):
            about = about or scraped.metadata.get(family)
            values = rate(key)
            unit = _rate_unit(name, about)
        elif _is_clock(values, grid.step) and name not in scraped.limits:
            continue
        else:
            unit, reach = _unit(name, about), 0.0
            query = selectors[key]
        known = np.isfinite(values)
        if _varies(values[known]) or name in scraped.limits:
            yield MetricSeries(
                service=scraped.service,
                metric=name + labels,
                unit=unit,
                timestamps=times[known] - scraped.ahead,
                values=values[known],
                source=scraped.source,
                reach=reach,
                instance=instance,
                help=about.help[:MAX_HELP_LENGTH] if about else "",
                link=scraped.link(query),
            )


def find_constant_series(raw: Sequence[RangeSeries], grid: PrometheusGrid, scraped: Scraped) -> Iterator[MetricSeries]:
    """Yield the series that have the same value at every time of the grid. Such a counter has a rate of zero."""
    times = np.arange(grid.first, grid.last + grid.step / 2, grid.step)
    rows, selectors = _rows(raw, times, scraped)
    for (name, labels, instance), values in rows.items():
        family, _, end = name.rpartition("_")
        known, about = np.isfinite(values), scraped.metadata.get(name) or scraped.metadata.get(family)
        is_counter = _is_counter(name, values, scraped.metadata)
        has_no_mean = end == "sum" and (f"{family}_count", labels, instance) in rows
        has_enough_samples = known.sum() >= (2 if is_counter else 1)  # A rate needs two.
        if has_no_mean or not has_enough_samples or np.ptp(values[known]):
            continue
        unit, level = _unit(name, about), values[known]
        if is_counter:
            unit, level = _rate_unit(name, about), np.zeros(level.size)
        yield MetricSeries(
            service=scraped.service,
            metric=name + labels,
            unit=unit,
            timestamps=times[known] - scraped.ahead,
            values=level,
            source=scraped.source,
            instance=instance,
            help=about.help[:MAX_HELP_LENGTH] if about else "",
            link=scraped.link(selectors[name, labels, instance]),
        )


def get_series_instance(labels: Labels) -> str:
    """Return the pod that a series describes, or the scraped address if there is no pod."""
    labels = add_classic_labels(labels)
    return next((labels[name] for name in INSTANCE_LABELS if name in labels), "")


def build_target_key(labels: Labels) -> tuple[str, ...]:
    """Return a key that identifies a series' exporter and the pod that it reports on."""
    return labels.get("job", ""), labels.get("instance", ""), get_series_instance(labels)


def find_common_labels(listed: Sequence[Labels]) -> dict[tuple[str, ...], frozenset[tuple[str, str]]]:
    """Return, for each target, the labels that all of its series share."""
    common: dict[tuple[str, ...], frozenset[tuple[str, str]]] = {}
    for labels in listed:
        target = build_target_key(labels)
        common[target] = common[target].intersection(labels.items()) if target in common else frozenset(labels.items())
    return common


def _rows(
    raw: Sequence[RangeSeries], times: FloatArray, scraped: Scraped
) -> tuple[dict[_Key, FloatArray], dict[_Key, str]]:
    """Align each series to `times`, with NaN for missing samples. Also return the selector of each.

    If a restart changes only labels such as the container ID, the series before and after the restart are joined.
    """
    rows: dict[_Key, FloatArray] = {}
    selectors: dict[_Key, str] = {}
    for series in raw:
        common = scraped.common.get(build_target_key(series.labels), frozenset())
        own = ",".join(
            f"{format_label_name(name)}={json.dumps(value[:MAX_LABEL_VALUE_LENGTH], ensure_ascii=False)}"
            for name, value in sorted(series.labels.items() - common)
            if underscore_name(name) not in _PLUMBING
        )
        key = (series.labels.get("__name__", ""), f"{{{own}}}" if own else "", get_series_instance(series.labels))
        row = rows.setdefault(key, np.full(times.size, np.nan))
        row[np.searchsorted(times, series.timestamps - 0.5).clip(max=times.size - 1)] = series.values
        lasting = (format_matcher(name, "=", value) for name, value in series.labels.items() if name not in _UNSELECTED)
        selectors[key] = format_selector(key[0], *lasting)
    return rows, selectors


def _first_samples(rows: Mapping[_Key, FloatArray]) -> dict[str, int]:
    """Return the index of each instance's first sample."""
    began: dict[str, int] = {}
    for (_, _, instance), row in rows.items():
        began[instance] = min(began.get(instance, row.size), int(np.isfinite(row).argmax()))
    return began


def _repeated_points(rows: Mapping[_Key, FloatArray], most: int) -> int:
    """Count the trailing points, up to `most`, at which every series repeats its previous value.

    Such points might not be real measurements. A rate that included them would show a drop in every counter at once.
    """
    changed = (back for back in range(most) if any(abs(row[-1 - back] - row[-2 - back]) > 0 for row in rows.values()))
    return next(changed, most)


def _increase(counter: FloatArray, began: int, steps: int) -> FloatArray:
    """Return a counter's increase over the preceding `steps`. As in Prometheus, a decrease is treated as a reset.

    Args:
        began: The index at which the instance was first scraped. The counter is taken to be zero from then until its
            first sample, because libraries create a counter at its first event.
    """
    filled = counter.copy()
    filled[began : np.isfinite(counter).argmax()] = 0.0
    known = np.isfinite(filled)
    values = filled[known]
    rises = np.diff(values, prepend=values[:1])
    filled[known] = np.where(rises < 0, values, rises).cumsum()
    increase = np.full(filled.size, np.nan)
    increase[steps:] = filled[steps:] - filled[:-steps]
    return increase


def _is_counter(name: str, values: FloatArray, metadata: Mapping[str, MetricMetadata]) -> bool:
    """Return whether a metric is a counter, judging by its declared type, then its name, and then its values.

    A metric without a declared type counts as a counter if it increases at the majority of the sampled times and never
    decreases. MySQL exports such metrics.
    """
    family, _, end = name.rpartition("_")
    declared = metadata.get(name) or (metadata.get(family) if end in ("total", "count", "sum") else None)
    if declared is not None and declared.type != "unknown":
        return declared.type in ("counter", "histogram", "summary")
    if end == "total" or (declared is None and end in ("count", "sum") and not metadata):
        return True
    rises = np.diff(values[np.isfinite(values)])
    early = rises[: rises.size // 2]
    return bool(early.size and np.count_nonzero(rises < 0) == 0 and 2 * np.count_nonzero(early) > early.size)


def _is_clock(values: FloatArray, step: float) -> bool:
    """Return whether a gauge merely tracks the passing of time, as an uptime does."""
    rises = np.diff(values)
    rises = rises[np.isfinite(rises)]
    return bool(rises.size and np.allclose(rises, step, rtol=_CLOCK_JITTER))


def _unit(name: str, about: MetricMetadata | None) -> str:
    words = (about.unit if about else "", *reversed(convert_to_classic_name(name).removesuffix("_total").split("_")))
    return next((UNITS[word] for word in words if word in UNITS), "count")


def _rate_unit(counter: str, about: MetricMetadata | None) -> str:
    return "per_second" if counter.endswith("_count") else RATE_UNITS.get(_unit(counter, about), "per_second")


def _varies(values: FloatArray) -> bool:
    return values.size > 1 and bool(np.ptp(values) > _ROUNDING * np.abs(values).max())
