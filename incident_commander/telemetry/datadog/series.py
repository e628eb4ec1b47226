"""Converts a Datadog response to one series per service, computing ratios and converting units."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence

import numpy as np

from incident_commander.core.telemetry import FloatArray

from .client import DatadogQueryResult, DatadogSeries
from .readings import DatadogMetricDefinition

Points = tuple[FloatArray, FloatArray, float]
"""The end times of the intervals (Unix seconds), the values, and the length of an interval in seconds."""

_MIN_REGULAR_INTERVALS = 5
"""The minimum number of intervals needed to conclude that Datadog used a longer interval than requested."""
_MAX_STEPS_PER_INTERVAL = 5
"""The longest interval that is accepted, as a multiple of the requested step.

AWS metrics arrive every five minutes. Samples that are further apart are treated as a series with missing values.
"""
_OF_AWS = re.compile(r"^(?:app|net|gwy|targetgroup)/([^/]+)/[0-9a-f]+$")
"""A pattern that extracts the name from the identifier of a load balancer or target group."""


def convert_to_service_series(
    readings: Sequence[DatadogMetricDefinition], answer: DatadogQueryResult, step: int
) -> dict[str, Points]:
    """Return the series of one metric for each service.

    If several definitions have data for a service, the first is used. A definition is skipped if it has less than half
    as many samples as another, because its data source was probably added or removed during the window.

    Args:
        readings: The definitions whose queries were sent, in the order of the queries.
        step: The requested length of an interval, in seconds.
    """
    interval = _interval(answer.times, step)
    found: dict[str, list[FloatArray]] = {}
    first = 0
    for reading in readings:
        for service, values in _of_reading(reading, answer, first):
            found.setdefault(service, []).append(values)
        first += 2 if reading.of else 1
    return {service: (answer.times + interval, _choose_values(several), interval) for service, several in found.items()}


def find_service_tags(
    readings: Sequence[DatadogMetricDefinition], answer: DatadogQueryResult
) -> dict[str, tuple[DatadogMetricDefinition, str]]:
    """Return the first definition that has data for each service, and the tag that selects it, as `name:value`."""
    of_query = [reading for reading in readings for _ in reading.queries("*")]
    found: dict[str, tuple[DatadogMetricDefinition, str]] = {}
    for group in sorted(
        (each for each in answer.groups if 0 <= each.query < len(of_query)), key=lambda each: each.query
    ):
        reading = of_query[group.query]
        if tag := next((name for name in reading.tags if group.tags.get(name)), ""):
            found.setdefault(_service(reading.tags, group.tags), (reading, f"{tag}:{group.tags[tag]}"))
    return found


def _interval(times: FloatArray, step: int) -> float:
    """Return the length of an interval. Datadog omits empty intervals and may use longer ones than requested.

    A longer interval is assumed only if there are enough samples and most of them are evenly spaced.
    """
    distances = np.diff(times)
    if not distances.size:
        return float(step)
    shortest = float(distances.min())
    is_regular = (
        distances.size >= _MIN_REGULAR_INTERVALS and 2 * np.count_nonzero(distances == shortest) > distances.size
    )
    return shortest if shortest <= step or (is_regular and shortest <= _MAX_STEPS_PER_INTERVAL * step) else float(step)


def _of_reading(
    reading: DatadogMetricDefinition, answer: DatadogQueryResult, first: int
) -> Iterator[tuple[str, FloatArray]]:
    parts = _combine_groups(reading, answer, first, _factor)
    if reading.of:
        wholes = _combine_groups(reading, answer, first + 1)
        parts = {service: _ratio(parts.get(service), whole, reading) for service, whole in wholes.items()}
    for service, values in parts.items():
        if reading.over == "increase":
            values = np.concatenate(([np.nan], np.maximum(np.diff(values), 0.0)))
        yield service, 100.0 - values if reading.free else values


def _combine_groups(
    reading: DatadogMetricDefinition,
    answer: DatadogQueryResult,
    query: int,
    factor: Callable[[DatadogMetricDefinition, DatadogSeries], float] = lambda *_: 1.0,
) -> dict[str, FloatArray]:
    """Return the values of each service. Groups with the same service are combined using the query's aggregator."""
    groups: dict[str, list[FloatArray]] = {}
    for group in answer.groups:
        service = _service(reading.tags, group.tags)
        if group.query == query and service:
            groups.setdefault(service, []).append(group.values * factor(reading, group))
    return {service: _together(several, reading.by) for service, several in groups.items()}


def _factor(reading: DatadogMetricDefinition, group: DatadogSeries) -> float:
    """Return the factor that converts a series to the unit of its definition.

    For a duration, the factor is derived from the unit that Datadog reports. Otherwise, the definition's own factor is
    used.
    """
    if group.unit_seconds is None or reading.unit not in ("ms", "seconds"):
        return reading.times
    return group.unit_seconds * (1000.0 if reading.unit == "ms" else 1.0)


def _service(names: Sequence[str], tags: Mapping[str, str]) -> str:
    """Return the service name from the first of the given tags that is present, or an empty string."""
    value = next((tags[name] for name in names if tags.get(name)), "").strip()[:256]
    named = _OF_AWS.match(value)
    return named[1] if named else value


def _together(several: Sequence[FloatArray], by: str) -> FloatArray:
    if len(several) == 1:
        return several[0]
    stacked = np.stack(several)
    seen = np.isfinite(stacked)
    if by == "min":
        combined = np.where(seen, stacked, np.inf).min(axis=0)
    elif by in ("sum", "avg"):
        combined = np.where(seen, stacked, 0.0).sum(axis=0)
        combined = combined / np.maximum(seen.sum(axis=0), 1) if by == "avg" else combined
    else:
        combined = np.where(seen, stacked, -np.inf).max(axis=0)
    return np.where(seen.any(axis=0), combined, np.nan)


def _ratio(part: FloatArray | None, whole: FloatArray, reading: DatadogMetricDefinition) -> FloatArray:
    """Divide `part` by `whole`, with NaN where `whole` is 0. If `part` is a rate, its missing values count as 0."""
    if part is None:
        part = np.full(whole.size, np.nan)
    if reading.over == "rate":
        part = np.nan_to_num(part)
    with np.errstate(invalid="ignore", divide="ignore"):
        return np.where(whole > 0, part / whole, np.nan)


def _choose_values(several: Sequence[FloatArray]) -> FloatArray:
    sizes = [int(np.isfinite(values).sum()) for values in several]
    return next(values for values, size in zip(several, sizes, strict=True) if 2 * size >= max(sizes))
