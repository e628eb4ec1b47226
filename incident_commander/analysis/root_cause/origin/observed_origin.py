"""Traces an alerting service's latency or errors to their origin, and returns the result as clues for the diagnosis."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from ....domain.base import ServiceName
from ....domain.telemetry import FloatArray, MetricSeries
from ...anomalies.deviations import clean
from ...call_graph import CallGraph
from ...clues import Clue
from ...meaning.metric_kinds import meaning_of, milliseconds, words_in
from .excess_errors import CallMetrics, Harm
from .localisation import Localisation, localise

_LEAST_REFERENCE = 12
_MOST_ROWS = 2000
_LEAD = 0.25
"""The length of the window before the onset, as a fraction of the length after the onset.

This margin ensures that the window includes the level just before the problem.
"""
_CLEARED = 0.08
"""A service is ruled out if its blame is at most this fraction of the average blame per service."""
_STATISTICS = (("average", "avg", "mean"), ("p50", "median"), (), ("p75", "p90"), ("p95",), ("p99", "p999", "max"))
"""The names of the latency statistics, in order of preference.

Statistics that can be summed across calls are preferred. The empty entry matches metrics whose name includes no
statistic.
"""


@dataclass(frozen=True, slots=True)
class ObservedOrigin:
    """The origin of an alerting service's problem.

    Attributes:
        harm: The kind of metric that was analysed, which is latency or errors.
        found: The ranking, which has no suspects if nothing is unusual.
        clues: One clue for the alerting service and one for each dependency that has metrics. Empty if there are
            no suspects.
    """

    harm: Harm
    found: Localisation
    clues: Mapping[ServiceName, Clue]


def observed_origin(
    metrics: Sequence[MetricSeries],
    graph: CallGraph,
    alerting: ServiceName,
    onset: float,
    until: float,
    harm: Harm | None = None,
) -> ObservedOrigin | None:
    """Find the origin of an alerting service's problem from the latency, errors, availability and traffic of all
    services.

    A clue's strength is the service's share of the blame. If the service has less than the average share, the strength
    is negative instead, down to -1.

    Args:
        onset: When the problem began, in seconds since the epoch. Samples from well before this time form the reference
            period.
        until: The end of the window.
        harm: The kind of metric that the alert is about (latency or errors). If None, the more unusual of the two is
            used.

    Returns:
        The origin, or None if the alerting service has no latency or error metric, or too few samples around the onset.
    """
    rows = _Rows.of([series for series in metrics if series.service == alerting], onset, until)
    if rows is None:
        return None
    tables = [table for each in ("latency", "errors") if (table := _table(each, metrics, rows)) is not None]
    calls: dict[str, frozenset[str]] = {str(caller): callees for caller, callees in graph.callees.items()}
    found = [(localise(calls, alerting, table), table) for table in tables if alerting in table.nodes]
    if not found:
        return None
    best, table = min(found, key=lambda each: (each[1].harm != harm, each[0].chance, each[1].harm))
    return ObservedOrigin(table.harm, best, _clues(best, table, graph, alerting))


def _clues(found: Localisation, table: CallMetrics, graph: CallGraph, alerting: ServiceName) -> dict[ServiceName, Clue]:
    if not found.suspects:
        return {}
    blame = {suspect.node: suspect for suspect in found.suspects}
    known = sorted({alerting, *graph.dependencies(alerting)} & set(table.nodes))
    clues: dict[ServiceName, Clue] = {}
    for service in known:
        suspect = blame.get(service)
        part = 0.0 if suspect is None else suspect.probability
        # Blame below an equal share counts against a service.
        strength = (
            part if part * len(known) >= 1 else max(-1.0, math.log(max(part * len(known), _CLEARED), 1 / _CLEARED))
        )
        said = f"{part:.0%} of the problem in {alerting} originates in {service}."
        what = " ".join(suspect.evidence) if suspect is not None and strength > 0 else said
        clues[ServiceName(service)] = Clue("metrics", what, strength)
    return clues


@dataclass(frozen=True, slots=True)
class _Rows:
    """A time grid with rows of `step` seconds that begins at `start`. The window under test begins at row `first`."""

    start: float
    step: float
    count: int
    first: int

    @classmethod
    def of(cls, series: Iterable[MetricSeries], onset: float, until: float) -> "_Rows | None":
        times = [clean(each.timestamps, each.values)[0] for each in series]
        known = [each[each < until] for each in times]
        known = [each for each in known if each.size >= 2]
        if not known:
            return None
        start = min(float(each[0]) for each in known)
        step = max(float(np.median([np.median(np.diff(each)) for each in known])), (until - start) / _MOST_ROWS)
        count = int((until - start) / step - 1e-9) + 1
        began = min(int((onset - start) / step), count - 2)
        first = max(_LEAST_REFERENCE, began - max(1, int(_LEAD * (count - began))))
        if first >= began:
            return None
        return cls(start, step, count, first)

    def mean(self, series: MetricSeries) -> FloatArray:
        """Return the mean of a series in each row, float64[count], or NaN for a row without samples."""
        times, values = clean(series.timestamps, series.values)
        row = np.floor((times - self.start) / self.step).astype(np.int64)
        inside = (row >= 0) & (row < self.count)
        n = np.bincount(row[inside], minlength=self.count)
        total = np.bincount(row[inside], weights=values[inside], minlength=self.count)
        return np.asarray(np.where(n > 0, total / np.maximum(n, 1), np.nan))


def _table(harm: Harm, metrics: Sequence[MetricSeries], rows: _Rows) -> CallMetrics | None:
    by_service: dict[str, list[MetricSeries]] = {}
    for series in metrics:
        by_service.setdefault(series.service, []).append(series)
    unit = _unstated_unit(metrics) if harm == "latency" else ""
    largest = _largest(metrics) if harm == "errors" else {}
    nodes: list[str] = []
    harms: list[FloatArray] = []
    calls: list[FloatArray] = []
    for service in sorted(by_service):
        asked = _calls(by_service[service], rows)
        values = (
            _latency(by_service[service], rows, unit)
            if harm == "latency"
            else _errors(by_service[service], rows, asked, largest)
        )
        if values is not None:
            nodes.append(service)
            harms.append(values)
            calls.append(asked)
    if not nodes:
        return None
    harmed, counted = np.column_stack(harms), np.column_stack(calls)
    cut = rows.first
    return CallMetrics(harm, tuple(nodes), harmed[:cut], harmed[cut:], counted[:cut], counted[cut:])


def _calls(series: Iterable[MetricSeries], rows: _Rows) -> FloatArray:
    """Return the number of calls in each row, or NaN if the traffic is unknown."""
    found = sorted((each for each in series if _kind(each) == "traffic"), key=lambda each: (_rank(each), each.metric))
    if not found:
        return np.full(rows.count, np.nan)
    mean = rows.mean(found[0])
    per_second = "second" in found[0].unit.lower() or found[0].unit.lower() in ("1/s", "rps", "qps")
    return np.asarray(mean * rows.step) if per_second else mean


def _unstated_unit(metrics: Sequence[MetricSeries]) -> str:
    """Guess the unit of latency metrics that do not declare one, assuming that most calls take between 2 ms and 2 s."""
    unnamed = (clean(each.timestamps, each.values)[1] for each in metrics if not each.unit and _kind(each) == "latency")
    usual = [float(np.median(values)) for values in unnamed if values.size]
    return "seconds" if usual and np.median(usual) < 2.0 else "ms"


def _latency(series: Iterable[MetricSeries], rows: _Rows, unit: str) -> FloatArray | None:
    """Return the latency in each row in seconds, or None if there is no latency metric."""
    found = [each for each in series if _kind(each) == "latency" and milliseconds(1.0, each.unit or unit) is not None]
    if not found:
        return None
    best = min(found, key=lambda each: ("client" in words_in(each.metric), _rank(each), each.metric))
    return np.asarray(rows.mean(best) * ((milliseconds(1.0, best.unit or unit) or 0.0) / 1000.0))


def _errors(
    series: Sequence[MetricSeries], rows: _Rows, calls: FloatArray, largest: Mapping[str, float]
) -> FloatArray | None:
    """Return the share of calls that fail, taken from an error ratio, from availability, or from error and request
    counts.
    """
    for wanted in ("errors", "availability"):
        for each in sorted((s for s in series if _kind(s) == wanted), key=lambda s: (not s.unit, s.metric)):
            if (whole := _whole(each, largest[each.metric])) is not None:
                share = rows.mean(each) / whole
                return np.clip(share if wanted == "errors" else 1.0 - share, 0.0, 1.0)
    for each in sorted((s for s in series if _kind(s) == "errors"), key=lambda s: s.metric):
        if np.isfinite(calls).any():
            per_second = "second" in each.unit.lower() or each.unit.lower() == "1/s"
            failed = rows.mean(each) * (rows.step if per_second else 1.0)
            return np.clip(np.where(calls > 0, failed / np.where(calls > 0, calls, 1.0), np.nan), 0.0, 1.0)
    return None


def _largest(metrics: Sequence[MetricSeries]) -> dict[str, float]:
    """Return the largest value of each error or availability metric across all services.

    These values are used to interpret each metric on the same scale for every service.
    """
    found: dict[str, float] = {}
    for each in metrics:
        if _kind(each) in ("errors", "availability"):
            values = each.values[np.isfinite(each.values)]
            found[each.metric] = float(values.max(initial=found.get(each.metric, 0.0)))
    return found


def _whole(series: MetricSeries, largest: float) -> float | None:
    """Return the value that represents all calls in a series: 1 for a ratio and 100 for a percentage.

    Return None if the series is a count. A rate without a unit is treated as a ratio if it never exceeds 1.
    """
    if stated := {"percent": 100.0, "%": 100.0, "pct": 100.0, "ratio": 1.0}.get(series.unit.lower()):
        return stated
    if series.unit:
        return None
    words, meaning = set(words_in(series.metric)), meaning_of(series.metric)
    if meaning.share:
        return 100.0 if words & {"percent", "percentage"} else meaning.capacity("", largest)
    return 1.0 if meaning.kind == "errors" and "rate" in words and largest <= 1.0 else None


def _kind(series: MetricSeries) -> str:
    return meaning_of(series.metric, series.unit).kind


def _rank(series: MetricSeries) -> int:
    words = set(words_in(series.metric))
    return next((i for i, names in enumerate(_STATISTICS) if words & set(names)), 2)
