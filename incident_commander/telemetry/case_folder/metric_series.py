"""Converts rows in any order to time series."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np
import numpy.typing as npt

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray, MetricSeries

from .metric_rows import OF_INSTANCE, PlaceArray, Rows

IntArray = npt.NDArray[np.int64]

_MAX_CELLS_PER_SAMPLE = 8
"""The threshold for building series with a [series, time] matrix instead of by sorting.

The matrix is faster as long as it has at most this many cells for each sample.
"""
_UNITS = {
    "ms": "ms", "milliseconds": "ms", "seconds": "seconds", "secs": "seconds", "us": "us", "microseconds": "us",
    "bytes": "bytes", "mb": "MB", "mib": "MiB", "gb": "GB", "gib": "GiB",
}  # fmt: skip
_SYMBOLS = {
    "%": "percent", "s": "seconds", "sec": "seconds", "msec": "ms", "µs": "us", "b": "bytes", "kib": "KiB", "ki": "KiB",
    "mi": "MiB", "gi": "GiB", "1/s": "per_second", "/s": "per_second", "rps": "per_second",
}  # fmt: skip
"""Unit symbols that are unambiguous only in brackets, as in `LatencyP95(s)`."""
_BRACKETED = re.compile(r"[(\[]\s*([^()\[\]]+?)\s*[)\]]\s*$")


@dataclass(frozen=True, slots=True)
class _Names:
    """The service and metric names. Each series is numbered by its position among all (service, metric) pairs."""

    services: Sequence[ServiceName]
    metrics: Sequence[str]

    def series(self, of: int, times: FloatArray, values: FloatArray) -> MetricSeries:
        """Build a series from its samples. `of` is the series number."""
        service = self.services[of // len(self.metrics)]
        metric, _, instance = self.metrics[of % len(self.metrics)].partition(OF_INSTANCE)
        return MetricSeries(service, metric, unit_of(metric), times, values, instance=instance)


@dataclass(frozen=True, slots=True, eq=False)
class _Samples:
    """The samples of many series, as equal-length arrays of time indexes, series numbers and values."""

    at: PlaceArray
    of: IntArray
    values: FloatArray


class SeriesBuilder:
    """Builds series from blocks of rows. A later sample of the same series and time replaces an earlier one."""

    def __init__(self) -> None:
        self._blocks: list[Rows] = []
        self._services: dict[ServiceName, int] = {}
        self._metrics: dict[str, int] = {}

    def add(self, rows: Rows) -> None:
        """Add the rows of the next block."""
        of_service = _places(rows.services, self._services)[rows.of_service]
        of_metric = _places(rows.metrics, self._metrics)[rows.of_metric]
        self._blocks.append(replace(rows, services=(), metrics=(), of_service=of_service, of_metric=of_metric))

    def build(self, earliest: float, latest: float) -> tuple[tuple[MetricSeries, ...], int]:
        """Return the sorted series, and the number of rows outside the given range of Unix seconds."""
        if not self._blocks:
            return (), 0
        times, places = np.unique(np.concatenate([rows.times for rows in self._blocks]), return_inverse=True)
        inside = (times >= earliest) & (times <= latest)
        first, n_outside = 0, 0
        samples = []
        for rows in self._blocks:
            at = places[first : first + rows.times.size].astype(np.int32)[rows.at]
            first += rows.times.size
            of = rows.of_service.astype(np.int64) * len(self._metrics) + rows.of_metric
            kept = inside[at]
            if kept.all():
                samples.append(_Samples(at, of, rows.values))
            else:
                n_outside += int(kept.size - kept.sum())
                samples.append(_Samples(at[kept], of[kept], rows.values[kept]))
        self._blocks.clear()
        n_cells = len(self._services) * len(self._metrics) * times.size
        names = _Names(list(self._services), list(self._metrics))
        dense = n_cells <= _MAX_CELLS_PER_SAMPLE * sum(block.values.size for block in samples)
        found = _laid_out(samples, times, names) if dense else _build_series_by_sorting(samples, times, names)
        return tuple(sorted(found, key=lambda series: (series.service, series.metric, series.instance))), n_outside


def _laid_out(samples: Sequence[_Samples], times: FloatArray, names: _Names) -> Iterator[MetricSeries]:
    """Build series by filling a [series, time] matrix. This avoids sorting and is fastest if the matrix is dense."""
    matrix = np.full((len(names.services) * len(names.metrics), times.size), np.nan)
    for block in samples:
        matrix[block.of, block.at] = block.values
    for of, row in enumerate(matrix):
        there = ~np.isnan(row)
        if there.all():
            yield names.series(of, times, row)
        elif there.any():
            yield names.series(of, times[there], row[there])


def _build_series_by_sorting(samples: Sequence[_Samples], times: FloatArray, names: _Names) -> Iterator[MetricSeries]:
    """Build series by sorting the samples. This is used if there are few series, or if their times differ."""
    at = np.concatenate([block.at for block in samples])
    of = np.concatenate([block.of for block in samples])
    values = np.concatenate([block.values for block in samples])
    order = np.lexsort((at, of))
    at, of, values = at[order], of[order], values[order]
    last = np.append((np.diff(of) != 0) | (np.diff(at) != 0), True) if of.size else np.zeros(0, dtype=np.bool_)
    at, of, values = at[last], of[last], values[last]
    present, first = np.unique(of, return_index=True)
    for series, begin, end in zip(present.tolist(), first.tolist(), [*first.tolist()[1:], of.size], strict=True):
        yield names.series(series, times[at[begin:end]], values[begin:end])


def _places[Name: str](names: Sequence[Name], known: dict[Name, int]) -> PlaceArray:
    """Return the index of each name in `known`, adding the names that are new."""
    return np.array([known.setdefault(name, len(known)) for name in names], dtype=np.int32)


def unit_of(metric: str) -> str:
    """Return the unit in a metric's name, such as `ms`, or an empty string if there is none.

    No unit is returned for ratios, because names with `pct` or `ratio` are used both for values from 0 to 1 and for
    values from 0 to 100.
    """
    bracketed = _BRACKETED.search(metric.lower())
    if bracketed is not None:
        symbol = bracketed[1]
        if symbol == "m" and "cpu" in metric.lower():
            return "millicores"
        return _SYMBOLS.get(symbol) or _UNITS.get(symbol, "")
    words = metric.lower().split("_")
    if words[-2:] in (["per", "second"], ["per", "sec"]) or words[-1] in ("rps", "qps"):
        return "per_second"
    return next((_UNITS[word] for word in reversed(words) if word in _UNITS), "")
