"""Suggests causes that involve a resource, such as a disk or a queue.

A resource is suspected if an alert is about it, if it is exhausted, or if the metrics of a suspected service point to
it.
"""

import math
from collections.abc import Iterator

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.telemetry import MetricSeries
from incident_commander.core.texts.wording import format_service_metric
from incident_commander.diagnosis.anomalies.shifts import MedianShift
from incident_commander.diagnosis.clues import DECISIVE, STRONG, SUPPORTING, Clue, Lead, Transient
from incident_commander.diagnosis.defects.detected import CERTAIN
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.observations import get_observation_kind
from incident_commander.diagnosis.weights import has_topic_phrase
from incident_commander.diagnosis.words import describe_deviation, format_rounded_amount

from ..alerts import ReadAlert
from ..incident_reading import IncidentReading
from ..registry import lead_rule, shared_lead_rule
from ..resources import FAULT_OF_RESOURCE, find_nearly_exhausted_resource, get_resource_fault, is_sudden_rise
from .stopped_services import is_restarting_for_release

_OFTEN_SIDE_EFFECTS: frozenset[FaultKind] = frozenset(
    ("overload", "memory_leak", "connection_pool_exhaustion", "service_down")
)
"""The kinds of fault whose alerts are as likely to report a side effect as to report the root cause."""
_GRADUAL_FAULTS: frozenset[FaultKind] = frozenset(("disk_full", "memory_leak"))
"""The kinds of fault that build up over time, so that a sudden jump suggests a measurement error."""
_RESTART_LOG_ODDS = 2.0
"""The natural log-odds that a service that has just stopped for a release will recover by itself."""
_ALWAYS_FULL_CONCERN = 0.5
"""The severity, in [0, 1], of a resource that is always full. It has no headroom, but it is not getting worse."""
_MIN_HELD_GROWTH_FACTOR = 3.0
"""How much the number of connections that are idle in a transaction must grow. A few of them are normal."""
_MAX_STALLED_RATE_FACTOR = 1 / 3
"""A consumer has stalled if one of its rates fell below this share of its usual value."""


@shared_lead_rule
def alert_on_resource(reading: IncidentReading) -> Iterator[Lead | Transient]:
    """Suggest the alerting resource, such as a disk, a certificate or a lock, as the cause.

    For an alert about a queue, the queue's consumers are suggested.
    """
    first_alerts = {(alert.alert.service, alert.fault): alert for alert in reversed(reading.alerts)}
    for alert in first_alerts.values():
        service = alert.alert.service or _component_on_machine(alert, reading)
        if service is None or alert.fault == "unknown":
            continue
        if _metrics_agree_with(alert, service, reading):
            yield from _leads_from_alert(alert, service, reading)


def _component_on_machine(alert: ReadAlert, reading: IncidentReading) -> ServiceName | None:
    """Return the component in which a machine's series show the fault that the machine's alert reports."""
    machine = reading.components.machine_at(alert.alert.labels)
    for observation in reading.observations:
        if observation.source == machine and alert.fault in get_observation_kind(observation.kind).faults:
            return observation.about
    return None


def _metrics_agree_with(alert: ReadAlert, service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether the metrics are consistent with an alert.

    They are inconsistent if the resource is back to normal, or if its metric jumped suddenly while no service has
    symptoms.
    """
    deviations = [d for d in reading.harmful if d.series.service == service and get_resource_fault(d) == alert.fault]
    if alert.fault in _GRADUAL_FAULTS and not reading.symptomatic and any(map(is_sudden_rise, deviations)):
        return False
    if alert.is_beyond is not None:
        return alert.is_beyond
    if deviations:
        return True
    # No metric is abnormal. That contradicts the alert only if the resource is measured.
    measured = {infer_metric_meaning(series.metric, series.unit).resource for series in reading.series.get(service, ())}
    return all(FAULT_OF_RESOURCE.get(resource) != alert.fault for resource in measured)


def _leads_from_alert(alert: ReadAlert, service: ServiceName, reading: IncidentReading) -> Iterator[Lead | Transient]:
    onset = alert.onset or alert.alert.fired_at.timestamp()
    is_restarting = alert.fault == "service_down" and is_restarting_for_release(service, onset, reading.telemetry)
    if is_restarting and not _has_broken_release(service, reading):
        yield Transient(service, Clue("changes", f"{service} is restarting for a release.", _RESTART_LOG_ODDS))
        return
    strength = SUPPORTING if alert.fault in _OFTEN_SIDE_EFFECTS else DECISIVE
    suspects = _responsible_for_backlog(service, reading) if alert.fault == "queue_backlog" else (service,)
    # The more suspects share one alert, the less it says about each of them.
    clue = Clue("alerts", alert.sentence, strength / math.sqrt(len(suspects)), onset)
    for suspect in suspects:
        yield Lead(suspect, alert.fault, onset, (clue,), concern=strength)


def _has_broken_release(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether the platform shows that a service's release fails, so that it will not recover by itself."""
    return any(
        defect.service == service and defect.rollout and defect.certainty >= CERTAIN for defect in reading.defects
    )


def _responsible_for_backlog(queue: ServiceName, reading: IncidentReading) -> tuple[ServiceName, ...]:
    """Return a queue's consumers, or else the components that its backlog is waiting for, or else the queue itself."""
    if consumers := reading.consumers(queue):
        return consumers
    backlogs = (each for each in reading.observations if each.kind == "backlog" and each.source == queue)
    return tuple(backlog.about for backlog in backlogs if backlog.about != queue) or (queue,)


@shared_lead_rule
def growing_queue(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest the consumers of a growing queue as the cause."""
    largest_backlogs = {d.series.service: d for d in reversed(reading.abnormal) if d.meaning.resource == "queue"}
    for queue, backlog in largest_backlogs.items():
        for consumer in reading.consumers(queue):
            what = f"{describe_deviation(backlog)} {consumer} consumes this queue."
            clues = [Clue("metrics", what, STRONG * backlog.score, backlog.onset)]
            if stall := _stalled_rate(consumer, reading):
                clues.append(Clue("metrics", stall.sentence, SUPPORTING))
            yield Lead(consumer, "queue_backlog", backlog.onset, tuple(clues), concern=0.0)


def _stalled_rate(consumer: ServiceName, reading: IncidentReading) -> MedianShift | None:
    """Return the clearest drop in any rate of a consumer, or None."""
    for shift in reading.shifts:
        is_consumer_rate = shift.series.service == consumer and shift.series.unit == "per_second"
        if is_consumer_rate and shift.factor < _MAX_STALLED_RATE_FACTOR:
            return shift
    return None


@lead_rule
def always_full(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest an alerting service's resource as the cause if it is nearly exhausted throughout the window.

    Memory is excluded, because caches and heaps fill it by design.
    """
    changed = {d.series for d in reading.harmful}
    for service in reading.alerting:
        for series in reading.list_blamable_if_steady(service):
            if series not in changed and (lead := _always_full_lead(series)):
                yield lead


def _always_full_lead(series: MetricSeries) -> Lead | None:
    resource = find_nearly_exhausted_resource(series)
    if resource is None or resource == "memory":
        return None
    level = format_rounded_amount(float(np.nanmedian(series.values)), series.unit)
    what = f"{format_service_metric(series.metric, series.service)} has been near {level} for the whole period."
    return Lead(
        service=series.service,
        fault=FAULT_OF_RESOURCE[resource],
        onset=float(series.timestamps[0]),
        clues=(Clue("metrics", what, STRONG),),
        concern=_ALWAYS_FULL_CONCERN,
    )


@shared_lead_rule
def held_connections(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a database's most affected caller as the cause, if the database has connections idle in a transaction."""
    clearest_rises = {s.series.service: s for s in reversed(reading.shifts) if _is_rise_in_held_connections(s)}
    for database, shift in clearest_rises.items():
        if holder := _likely_connection_holder(database, reading):
            what = f"{shift.sentence} {holder} calls {database}, and its requests are affected."
            clue = Clue("metrics", what, STRONG)
            yield Lead(holder, "connection_pool_exhaustion", reading.onset, (clue,), concern=0.0)


def _is_rise_in_held_connections(shift: MedianShift) -> bool:
    has_grown = shift.after >= _MIN_HELD_GROWTH_FACTOR * max(1.0, shift.before)
    return has_grown and has_topic_phrase("held_connections", shift.series.metric)


def _likely_connection_holder(database: ServiceName, reading: IncidentReading) -> ServiceName | None:
    """Return the most affected caller of a database, preferring one that is alerting, or None if none is affected."""
    affected_callers = reading.graph.callers.get(database, frozenset()) & reading.symptomatic.keys()
    candidates = []
    for caller in sorted(affected_callers):
        # A caller that waits for another dependency keeps its transactions open for that reason.
        other_dependencies = reading.graph.callees[caller] - {database}
        if other_dependencies.isdisjoint(reading.symptom_alerts):
            candidates.append(caller)
    return max(candidates, key=lambda name: (name in reading.alerting, reading.symptomatic[name]), default=None)
