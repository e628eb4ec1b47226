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

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries
from incident_commander.diagnosis.anomalies.deviations import Deviation
from incident_commander.diagnosis.clues import Clue, Transient
from incident_commander.diagnosis.meaning.lexicon import split_metric_name
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.words import format_growth_factor

from ..incident_reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import GROWN, compute_traffic_factor, is_symptom
from .attacks import hostile_traffic
from .entry_points import find_edge_services, find_services_behind_edge
from .rises import Rise, compute_growth_z_score, measure_rise

_NEUTRAL_RISE_SECONDS = 300.0
"""The rise time at which a surge is equally likely to end by itself or to persist."""
_RISE_TIME_STEP_FACTOR = 1.5
"""The factor by which the rise time must shrink for the log-odds to grow by `_LOG_ODDS_PER_STEP`."""
_LOG_ODDS_PER_STEP = 6.0
"""The log-odds that each step adds. They are large, so that only rise times near the neutral one are inconclusive."""
_MAX_LOG_ODDS = 9.0
"""The most that a sudden rise counts, so that growth at other services can still outweigh it."""
_MIN_LOG_ODDS = -3.0
"""Below these log-odds, a surge is so unlikely to end by itself (5%) that the possibility is not reported."""

_MIN_CROWD_GROWTH_FACTOR = 1.5
"""The traffic growth that counts as a flash crowd. Ordinary variation stays below it."""
_MAX_CROWD_SECONDS = 1200.0
"""A surge that has stayed at its peak for longer than this is no longer expected to end by itself."""
_MIN_SHARE_FROM_EDGE = 0.5
"""The share of a crowd's additional requests that must show at the edge. Otherwise they come from inside the system."""
_MAX_NORMAL_Z_SCORE = 0.5
"""The growth of the other services' traffic, in standard deviations, that does not count against a flash crowd."""
_LOG_ODDS_PER_Z_SCORE = 3.0
"""The log-odds that each further standard deviation subtracts, because demand that grows everywhere tends to last."""
_MAX_RETRY_LEAD_SECONDS = 45.0
"""Traffic that grew at most this long before the failures may be retries, because onsets are a few samples off."""

_CONNECTION_WORDS = frozenset(("pool", "connection", "connections", "conn", "conns"))
_MIN_POOL_USAGE = 0.5
"""A pool that uses less than this share of its capacity causes no problem, so its recovery would not end one."""


@shared_lead_rule
def passing_crowd(reading: IncidentReading) -> Iterator[Transient]:
    """Predict that a surge will end by itself if traffic rose suddenly for only one service behind an edge service."""
    if any(hostile_traffic(reading)):
        return
    for edge in find_edge_services(reading.telemetry, reading.graph):
        yield from _crowds_behind(edge, reading)


@shared_lead_rule
def passing_job(reading: IncidentReading) -> Iterator[Transient]:
    """Predict that a full pool will recover by itself if an unknown client acquired the connections all at once.

    By Little's law (L = lambda W), the number of connections in use is determined by the request rate and the request
    duration. If neither explains the rise and no known caller holds the connections, an unknown client must hold them.
    The rule does not apply if any caller lacks pool metrics.
    """
    for pool in filter(_is_filling_pool, reading.harmful):
        service = pool.series.service
        if _load_explains_connections(service, reading) or not _callers_are_ruled_out(service, reading):
            continue
        rise = measure_rise(pool.series)
        if rise is None:
            continue
        log_odds = min(_MAX_LOG_ODDS, suddenness(rise.seconds))
        if log_odds >= _MIN_LOG_ODDS:
            what = (
                f"Connections to {service} were used up within {rise.seconds / 60:.1f} min, but not by its callers. A "
                "job probably holds them and will release them when it ends."
            )
            yield Transient(service, Clue("metrics", what, log_odds))


def suddenness(rise_seconds: float) -> float:
    """Return the natural log-odds that a surge with this rise time ends by itself.

    The result is negative for a slow rise.
    """
    speedup = _NEUTRAL_RISE_SECONDS / max(rise_seconds, 1.0)
    return _LOG_ODDS_PER_STEP * math.log(speedup) / math.log(_RISE_TIME_STEP_FACTOR)


def _crowds_behind(edge: ServiceName, reading: IncidentReading) -> Iterator[Transient]:
    backends = find_services_behind_edge(edge, reading.telemetry, reading.graph)
    edge_rise = _traffic_rise(edge, reading)
    added_at_edge = edge_rise.added if edge_rise is not None else 0.0
    for service in backends:
        rise = _traffic_rise(service, reading)
        if rise is None or not _may_be_crowd(service, rise, added_at_edge, reading):
            continue
        penalty = _general_growth_penalty(_unrelated_traffic(service, backends, reading), rise.start)
        log_odds = min(_MAX_LOG_ODDS, suddenness(rise.seconds)) - penalty
        if log_odds >= _MIN_LOG_ODDS:
            what = (
                f"Requests to {service} rose to {format_growth_factor(rise.factor)} times the usual rate within "
                f"{rise.seconds / 60:.1f} min. They come from the usual sources, and such surges tend to end on "
                "their own."
            )
            yield Transient(service, Clue("metrics", what, log_odds))


def _may_be_crowd(service: ServiceName, rise: Rise, added_at_edge: float, reading: IncidentReading) -> bool:
    """Return whether a rise in traffic is large, recent, and made of new requests from outside."""
    if rise.factor < _MIN_CROWD_GROWTH_FACTOR or not _traffic_grew_before_failures(service, reading):
        return False
    seconds_at_peak = reading.telemetry.window.end.timestamp() - rise.start - rise.seconds
    came_through_edge = added_at_edge >= _MIN_SHARE_FROM_EDGE * rise.added
    return seconds_at_peak <= _MAX_CROWD_SECONDS and came_through_edge


def _traffic_grew_before_failures(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether a service's traffic is abnormal, and became so before any failures that could cause retries.

    The failures of its callers count too, because the service itself may not measure any.
    """
    related = {service, *reading.graph.dependents(service)}
    deviations = [d for d in reading.deviations if d.series.service in related and d.ongoing]
    traffic_onsets = [d.onset for d in deviations if d.meaning.kind == "traffic" and d.series.service == service]
    if not traffic_onsets:
        return False
    first_failure = min((d.onset for d in deviations if is_symptom(d) and d.harmful), default=math.inf)
    return first_failure > min(traffic_onsets) + _MAX_RETRY_LEAD_SECONDS


def _unrelated_traffic(
    service: ServiceName, backends: tuple[ServiceName, ...], reading: IncidentReading
) -> list[MetricSeries]:
    """Return the traffic of the other backends, except those that pass requests on to this service."""
    if not reading.graph.callees:
        return []  # Without a call graph, growth elsewhere may be the same requests being passed on.
    related = {service, *reading.graph.dependents(service)}
    traffic = (_traffic_series(name, reading) for name in backends if name not in related)
    return [series for series in traffic if series is not None]


def _general_growth_penalty(other_traffic: list[MetricSeries], since: float) -> float:
    """Return the natural log-odds against a flash crowd that follow from growth in the traffic of other services."""
    z_score = compute_growth_z_score(other_traffic, since)
    if z_score is None:
        return 0.0
    return max(0.0, _LOG_ODDS_PER_Z_SCORE * (z_score - _MAX_NORMAL_Z_SCORE))


def _traffic_rise(service: ServiceName, reading: IncidentReading) -> Rise | None:
    series = _traffic_series(service, reading)
    return measure_rise(series) if series is not None else None


def _traffic_series(service: ServiceName, reading: IncidentReading) -> MetricSeries | None:
    for series in reading.series.get(service, ()):
        if infer_metric_meaning(series.metric, series.unit).kind == "traffic":
            return series
    return None


def _is_filling_pool(deviation: Deviation) -> bool:
    return deviation.meaning.resource == "pool" and (deviation.fullness or 0.0) >= _MIN_POOL_USAGE


def _load_explains_connections(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether more requests or slower requests explain why more connections to a service are in use."""
    slow_services = {d.series.service for d in reading.harmful if d.meaning.kind in ("latency", "io")}
    is_slower = not slow_services.isdisjoint((service, *reading.graph.dependencies(service)))
    return is_slower or compute_traffic_factor(service, reading.deviations) > GROWN


def _callers_are_ruled_out(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether a service has known callers, and the metrics of each show that its pool is normal."""
    callers = reading.graph.callers.get(service, frozenset())
    with_abnormal_pool = {d.series.service for d in reading.harmful if d.meaning.resource == "pool"}
    if not callers or callers & with_abnormal_pool:
        return False
    return all(_has_connection_metrics(caller, reading) for caller in callers)


def _has_connection_metrics(service: ServiceName, reading: IncidentReading) -> bool:
    return any(
        _CONNECTION_WORDS.intersection(split_metric_name(series.metric)) for series in reading.series.get(service, ())
    )
