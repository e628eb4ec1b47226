"""Finds overloads that are caused by more requests, either from customers or from retries."""

from collections.abc import Container, Iterator, Mapping

from incident_commander.core.base import ServiceName
from incident_commander.diagnosis.anomalies.deviations import Deviation
from incident_commander.diagnosis.call_graph import CallGraph
from incident_commander.diagnosis.clues import DECISIVE, SLIGHT, STRONG, Clue, Lead
from incident_commander.diagnosis.meaning.lexicon import split_metric_name
from incident_commander.diagnosis.words import describe_deviation, format_growth_factor

from ..incident_reading import IncidentReading
from ..registry import lead_rule
from ..resources import SIMULTANEOUS_SECONDS, SURGE, compute_traffic_factor, is_symptom

_REQUEST_WORDS = frozenset(("requests", "request", "rps"))
_MIN_BUSIER_SERVICES = 2
"""Demand from customers passes through several services. Growth at a single service may be retries or a job."""
_MIN_BUSIER_SHARE = 0.6
"""The share of the services with request metrics whose traffic must have grown. Not all of them serve customers."""
_MIN_SHARE_OF_ENTRY_GROWTH = 0.5
"""Each service's growth factor must be this share of the entry point's, or the growth is not proportional."""
_MAX_EARLY_STRAIN_SECONDS = 1.5 * SIMULTANEOUS_SECONDS
"""How long before the traffic a service's problem may appear to begin, because a gradual rise is detected late."""
_OVERLOAD_CONCERN = 0.5
"""The severity, in [0, 1], of more demand. It strains a service, but nothing is broken."""

_MIN_RETRY_GROWTH_FACTOR = 1.8
"""The growth of incoming traffic in a retry storm. One retry of most requests nearly doubles the traffic."""
_MAX_RETRY_THROUGHPUT_FACTOR = 0.9
"""In a retry storm, a dependency's traffic falls below this share of its usual level, because less work gets done."""


@lead_rule
def more_demand(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest an overload when traffic grew at the entry point and most services behind it saw proportional growth."""
    request_series = {
        s for s in reading.telemetry.metrics if not _REQUEST_WORDS.isdisjoint(split_metric_name(s.metric))
    }
    measured = {series.service for series in request_series}
    rises = {d.series.service: d for d in reading.deviations if _is_rising_traffic(d) and d.series in request_series}
    if len(rises) < max(_MIN_BUSIER_SERVICES, _MIN_BUSIER_SHARE * len(measured)):
        return

    growth = {service: compute_traffic_factor(service, reading.deviations) for service in rises}
    entry = _busiest_entry_point(growth, measured, reading.graph)
    is_proportional = min(growth.values()) >= _MIN_SHARE_OF_ENTRY_GROWTH * growth[entry]
    if growth[entry] < SURGE or not is_proportional:
        return

    rise = rises[entry]
    strained = _strained_services(reading, since=rise.onset - _MAX_EARLY_STRAIN_SECONDS)
    if not strained:
        return
    overloaded = _most_visibly_overloaded(strained, entry=entry, busier=rises, alerting=reading.alerting)
    what = (
        f"Requests to {entry} grew to {format_growth_factor(growth[entry])} times the usual rate, "
        f"and they grew similarly at {len(rises)} of {len(measured)} services."
    )
    clues = (
        Clue("metrics", what, DECISIVE),
        Clue("metrics", f"Traffic rose first. {describe_deviation(rise)}", SLIGHT, rise.onset),
    )
    yield Lead(_bottleneck(overloaded, rises, reading), "overload", rise.onset, clues, concern=_OVERLOAD_CONCERN)


def are_repeated(service: ServiceName, deviations: tuple[Deviation, ...], graph: CallGraph) -> bool:
    """Return whether a service is in a retry storm: it receives many more requests, but sends fewer.

    A retry storm continues after its trigger is gone. Shedding load ends it, but adding capacity may not (Bronson et
    al., *Metastable failures in distributed systems*, HotOS 2021).
    """
    if compute_traffic_factor(service, deviations) < _MIN_RETRY_GROWTH_FACTOR:
        return False
    callees = graph.callees.get(service, frozenset())
    return any(compute_traffic_factor(callee, deviations) < _MAX_RETRY_THROUGHPUT_FACTOR for callee in callees)


def _is_rising_traffic(deviation: Deviation) -> bool:
    return deviation.meaning.kind == "traffic" and deviation.ongoing and deviation.excursion.direction == "up"


def _busiest_entry_point(
    growth: Mapping[ServiceName, float], measured: set[ServiceName], graph: CallGraph
) -> ServiceName:
    """Return the service whose traffic grew most, preferring those that no service with request metrics calls."""
    entry_points = [service for service in growth if measured.isdisjoint(graph.callers.get(service, ()))]
    return max(entry_points or growth, key=lambda service: (growth[service], service))


def _strained_services(reading: IncidentReading, since: float) -> list[ServiceName]:
    """Return the service of each symptom or saturated resource that began since a time, most important first."""
    strains = (d for d in reading.harmful if d.meaning.kind == "saturation" or is_symptom(d))
    return [strain.series.service for strain in strains if strain.onset >= since]


def _most_visibly_overloaded(
    strained: list[ServiceName], *, entry: ServiceName, busier: Container[ServiceName], alerting: Container[ServiceName]
) -> ServiceName:
    """Choose among the strained services: the only alerting one, or else the entry point, or else the worst one."""
    candidates = [service for service in strained if service in busier] or strained
    alerting_candidates = {service for service in candidates if service in alerting}
    if len(alerting_candidates) == 1:
        return alerting_candidates.pop()
    if entry in strained:
        return entry
    return candidates[0]


def _bottleneck(service: ServiceName, busier: Container[ServiceName], reading: IncidentReading) -> ServiceName:
    """Return the service itself if it is saturated, or else its deepest dependency with more traffic and symptoms."""
    if not reading.telemetry.topology.calls or reading.resource_strength(service, "overload") >= STRONG:
        return service
    for dependency in reversed(reading.graph.dependencies(service)):
        if dependency in busier and reading.symptomatic.get(dependency, 0.0) > STRONG:
            return dependency
    return service
