"""Checks that the signs that a kind of fault requires were observed. They are listed in `observation_kinds.toml`."""

from collections.abc import Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind

from ..meaning.observation_kinds import has_requirements
from ..observations.change_links import list_changes_off_hosts
from ..observations.systemd_units import is_from_systemd
from .incident_reading import IncidentReading
from .resources import GROWN, compute_traffic_factor, find_nearly_exhausted_resource

_MIN_POOL_USAGE = 0.8
"""The share of a pool that must be in use. A pool that only grew is doing its job."""


def has_evidence_for(fault: FaultKind, service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether a service shows the signs that a kind of fault requires."""
    signs = {
        *_observed_kinds(service, reading),
        *_strained_resources(service, reading),
        *_reported_changes(service, reading),
    }
    if _has_alert_about(fault, service, reading):
        signs.add("watched")
    # Callers retry when idle sessions have taken the connections, so more traffic then proves nothing.
    if "held" not in signs and _has_more_traffic(service, reading):
        signs.add("traffic")
    if "unmonitored" not in signs and may_callers_notice_outage(service, reading):
        signs.add("missed")
    return has_requirements(fault, signs)


def _observed_kinds(service: ServiceName, reading: IncidentReading) -> Iterator[str]:
    for observation in reading.observations:
        is_own = service in (observation.about, observation.source) and not observation.is_vague
        # A service's idle sessions are observed at the database that it uses.
        may_hold_sessions = observation.kind == "held" and service in reading.graph.dependents(observation.about)
        if is_own or may_hold_sessions:
            yield observation.kind


def _strained_resources(service: ServiceName, reading: IncidentReading) -> Iterator[str]:
    cache_users = {name for name in reading.graph.dependents(service) if reading.components.cache_of(name) == service}
    for deviation in reading.harmful:
        owner, meaning = deviation.series.service, deviation.meaning
        has_room_in_pool = meaning.resource == "pool" and (deviation.fullness or 0.0) < _MIN_POOL_USAGE
        if owner == service and not has_room_in_pool:
            yield meaning.resource
        if meaning.kind == "cache" and (owner == service or owner in cache_users):
            yield "misses"
    yield from filter(None, map(find_nearly_exhausted_resource, reading.list_blamable_if_steady(service)))


def _reported_changes(service: ServiceName, reading: IncidentReading) -> Iterator[str]:
    for change in list_changes_off_hosts(reading.telemetry):
        if change.service not in (service, None):
            continue
        yield "change"
        if change.kind != "scaling":
            yield "deployment"


def _has_alert_about(fault: FaultKind, service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether an alert reports this fault for the service or its machine, and may still be right."""
    concerned = {service, None, *reading.components.machines_of(service)}
    firing = (each for each in reading.alerts if each.fault == fault and each.is_beyond is not False)
    # The alert about a backlog is for the queue, whereas the fault is in a consumer.
    return any(each.alert.service in concerned or fault == "queue_backlog" for each in firing)


def _has_more_traffic(service: ServiceName, reading: IncidentReading) -> bool:
    on_the_way = (service, *reading.graph.dependents(service))
    return any(compute_traffic_factor(name, reading.deviations) > GROWN for name in on_the_way)


def may_callers_notice_outage(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether the callers of a service have problems, or whether no caller has metrics that could show any."""
    complaining = (each.source for each in reading.observations if each.kind != "unmonitored")
    failing = {*reading.symptomatic, *reading.alerted, *complaining}
    callers = set(reading.graph.dependents(service))
    if failing & callers:
        return True
    if not reading.components.are_calls_known(*(failing - {service})):
        return True  # a failing service may be a caller that nobody knows of
    if callers:
        return callers.isdisjoint(reading.series)
    if service in reading.alerted and _is_seen_stopped(service, reading):
        return True  # a healthy service that may not even call it cannot disprove both the alert and the host
    return not any(service in reading.components.may_call(name) for name in reading.series)


def _is_seen_stopped(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether a host probe or systemd saw a service stop, and no other instance of it runs."""
    stops = (stop for stop in reading.observations if stop.about == service and stop.kind == "down")
    return any((stop.signal == "host" or is_from_systemd(stop)) and not stop.still_runs for stop in stops)
