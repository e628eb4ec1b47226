"""Finds surges that are likely to end by themselves, such as flash crowds and jobs that hold connections.

Flash crowds rise and fall within minutes and all request the same content (Jung, Krishnamurthy & Rabinovich, *Flash
crowds and denial of service attacks*, WWW 2002; Ari et al., *Managing flash crowds on the internet*, MASCOTS 2003).
Demand that grew slowly, or across all services, tends to persist. Without other information, a surge is expected to
last for a period proportional to its rise time (Gott, *Implications of the Copernican principle*, Nature 363, 1993).
Similarly, a batch job acquires its connections all at once and later releases them, whereas a leak acquires them one by
one.

Both cases are recognised by the speed of the rise. For a rise of about five minutes, the result is inconclusive.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from ....domain.base import ServiceName
from ....domain.telemetry import FloatArray, MetricSeries, Observations
from ...anomalies.deviations import Deviation, clean
from ...anomalies.screening import running_median
from ...clues import Clue, Passing
from ...meaning.metric_kinds import meaning_of, words_in
from ...words import multiple
from ..reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import GROWN, is_symptom, traffic_factor
from .entry_points import behind, edges
from .load_surges import hostile_traffic

_CROWD = 1.5
"""The minimum traffic growth factor that counts as a flash crowd."""
_MINUTES_SECONDS = 300.0
"""The rise time at which a surge is equally likely to end by itself or to persist."""
_STAYED_SECONDS = 1200.0
"""A surge that has lasted this long is no longer expected to end by itself."""
_TELLS, _PER_FACTOR = 6.0, 1.5
"""The effect of the rise time of a surge on the log-odds that the surge ends by itself.

The log-odds increase by `_TELLS` whenever the rise time shrinks by a factor of `_PER_FACTOR`.
"""
_MOST, _LEAST = 9.0, -3.0
_AS_USUAL, _PER_DEVIATION = 0.5, 3.0
"""The parameters for judging whether the traffic of other services has also grown.

Growth of up to `_AS_USUAL` standard deviations is normal. Each further standard deviation subtracts `_PER_DEVIATION`
from the log-odds that the surge ends by itself.
"""
_BASELINE_SECONDS, _NOW_SECONDS = 600.0, 120.0
_LEAST_DEVIATION = 0.01
_CONNECTIONS = frozenset(("pool", "connection", "connections", "conn", "conns"))
_FEWEST_ANCHORS = 4


@shared_lead_rule
def passing_crowd(reading: IncidentReading) -> Iterator[Passing]:
    """Predict that a surge will end by itself if traffic rose suddenly for only one service behind an edge service."""
    observations, found, graph = reading.telemetry, reading.deviations, reading.graph
    for edge in () if any(hostile_traffic(reading)) else edges(observations, graph):
        routes = behind(edge, observations, graph)
        came_in = _added(edge, observations)
        for service in routes:
            series = _traffic(observations, service)
            rise = rise_of(series) if series is not None else None
            if series is None or rise is None or rise.factor < _CROWD or _asked_again(service, found):
                continue
            has_stayed = observations.window.end.timestamp() - rise.start - rise.seconds > _STAYED_SECONDS
            if has_stayed or came_in < 0.5 * rise.added:
                continue
            apart = frozenset((service, *graph.dependents(service)))
            # Without a call graph, growth elsewhere may be the same requests passed on.
            others = [name for name in routes if name not in apart] if graph.callees else []
            elsewhere = [other for name in others if (other := _traffic(observations, name)) is not None]
            weight = min(_MOST, suddenness(rise.seconds)) - _broadness(elsewhere, rise.start)
            if weight >= _LEAST:
                what = (
                    f"Requests to {service} rose to {multiple(rise.factor)} times the usual rate within "
                    f"{rise.seconds / 60:.1f} min. They come from the usual sources, and such surges tend to end on "
                    "their own."
                )
                yield Passing(service, Clue("metrics", what, weight))


@shared_lead_rule
def passing_job(reading: IncidentReading) -> Iterator[Passing]:
    """Predict that a full pool will recover by itself if an unknown client acquired the connections all at once.

    By Little's law (L = lambda W), the number of connections in use is determined by the request rate and the request
    duration. If neither explains the rise and no known caller holds the connections, an unknown client must hold them.
    The rule does not apply if any caller lacks pool metrics.
    """
    found, ongoing, graph, metrics = reading.deviations, reading.harmful, reading.graph, reading.telemetry.metrics
    held = {d.series.service for d in ongoing if d.meaning.resource == "pool"}
    measured = {series.service for series in metrics if not _CONNECTIONS.isdisjoint(words_in(series.metric))}
    slow = {d.series.service for d in ongoing if d.meaning.kind in ("latency", "io")}
    for deviation in ongoing:
        service = deviation.series.service
        # A pool with room to spare explains no trouble, so its end would not end any.
        if deviation.meaning.resource != "pool" or (deviation.fullness or 0.0) < 0.5:
            continue
        callers = graph.callers.get(service, frozenset())
        explained = slow & {service, *graph.dependencies(service)} or callers & held
        if not callers or not callers <= measured or explained or traffic_factor(service, found) > GROWN:
            continue
        rise = rise_of(deviation.series)
        weight = min(_MOST, suddenness(rise.seconds)) if rise is not None else 0.0
        if rise is not None and weight >= _LEAST:
            what = (
                f"Connections to {service} were used up within {rise.seconds / 60:.1f} min, but not by its callers. A "
                "job probably holds them and will release them when it ends."
            )
            yield Passing(service, Clue("metrics", what, weight))


def suddenness(rise_seconds: float) -> float:
    """Return the natural log-odds that a surge with this rise time ends by itself.

    The result is negative for a slow rise.
    """
    return _TELLS * math.log(_MINUTES_SECONDS / max(rise_seconds, 1.0)) / math.log(_PER_FACTOR)


@dataclass(frozen=True, slots=True)
class Rise:
    """The rise of a series to its current value.

    Attributes:
        factor: The current value as a multiple of the usual one.
        added: The difference from the usual value, in the series' unit.
        seconds: The time from 10% to 90% of the rise.
        start: When 10% of the rise was reached, in seconds since the epoch.
    """

    factor: float
    added: float
    seconds: float
    start: float


def rise_of(series: MetricSeries) -> Rise | None:
    """Return the rise of a series from its usual value, or None if it did not rise or has too few points."""
    times, values = clean(series.timestamps, series.values)
    if values.size < 20:
        return None
    usual, now = float(np.median(values[: values.size // 2])), float(np.median(values[-5:]))
    if now <= usual or usual <= 0:
        return None
    share = (running_median(values, 3) - usual) / (now - usual)
    top = int(np.argmax(share >= 0.9))
    below = np.flatnonzero(share[:top] < 0.1)
    bottom = int(below[-1]) if below.size else 0
    return Rise(now / usual, now - usual, float(times[top] - times[bottom]), float(times[bottom]))


def _broadness(elsewhere: list[MetricSeries], start: float) -> float:
    """Return the natural log-odds that other services' traffic also grew since `start`, or 0 if there is no sign of
    that.

    The growth is compared with the earlier variation in that traffic.
    """
    total = _sum_of(elsewhere)
    if total is None:
        return 0.0
    times, values = total
    step = float(np.median(np.diff(times)))
    began = int(np.searchsorted(times, start))
    before, recent = max(3, round(_BASELINE_SECONDS / step)), max(3, round(_NOW_SECONDS / step))
    lag = times.size - 1 - began

    def growth(at: int) -> float:
        then, now = values[at - before : at], values[at + lag - recent + 1 : at + lag + 1]
        return math.log(float(np.median(now) / np.median(then)))

    if lag < recent or began < before:
        return 0.0
    usual = [growth(at) for at in range(before, began - lag, max(1, recent // 2))]
    if len(usual) < _FEWEST_ANCHORS:
        return 0.0
    deviation = max(float(np.std(usual, ddof=1)), _LEAST_DEVIATION)
    beyond = (growth(began) - float(np.mean(usual))) / deviation
    return max(0.0, _PER_DEVIATION * (beyond - _AS_USUAL))


def _sum_of(several: list[MetricSeries]) -> tuple[FloatArray, FloatArray] | None:
    """Return the times and the sum of several series, or None if there are none or their sample times differ."""
    cleaned = [clean(series.timestamps, series.values) for series in several]
    if not cleaned or cleaned[0][0].size < 20 or any(not np.array_equal(times, cleaned[0][0]) for times, _ in cleaned):
        return None
    total: FloatArray = np.sum([values for _, values in cleaned], axis=0)
    return (cleaned[0][0], total) if float(total.min()) > 0 else None


def _added(edge: ServiceName, observations: Observations) -> float:
    """Return how far an edge service's traffic is above its usual level, in the metric's unit."""
    series = _traffic(observations, edge)
    rise = rise_of(series) if series is not None else None
    return rise.added if rise is not None else 0.0


def _traffic(observations: Observations, service: ServiceName) -> MetricSeries | None:
    for series in observations.metrics:
        if series.service == service and meaning_of(series.metric, series.unit).kind == "traffic":
            return series
    return None


def _asked_again(service: ServiceName, found: tuple[Deviation, ...]) -> bool:
    """Return whether a service's additional traffic consists of retries.

    This is assumed if the service began to fail before its traffic grew, or at the same time.
    """
    own = [d for d in found if d.series.service == service and d.ongoing]
    grew = [d.onset for d in own if d.meaning.kind == "traffic"]
    failed = [d.onset for d in own if is_symptom(d) and d.harmful]
    return not grew or (bool(failed) and min(failed) <= min(grew) + 45.0)
