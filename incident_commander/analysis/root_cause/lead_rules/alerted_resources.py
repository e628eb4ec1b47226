"""Suggests causes that involve a resource, such as a disk or a queue.

A resource is suspected if an alert is about it, if it is exhausted, or if the metrics of a suspected service point to
it.
"""

from collections.abc import Iterator

import numpy as np

from ....domain.base import ServiceName
from ....domain.findings import FaultKind
from ....domain.texts.wording import metric_of
from ...clues import DECISIVE, STRONG, SUPPORTING, Clue, Lead, Passing
from ...meaning.metric_kinds import meaning_of
from ...observations import observation_kind
from ...weights import says
from ...words import amount, sentence
from ..alerts import ReadAlert
from ..reading import IncidentReading
from ..registry import lead_rule, shared_lead_rule
from ..resources import FAULT_OF_RESOURCE, fault_of, jumped, nearly_used_up
from .stopped_services import starts_again

_OFTEN_EFFECTS: frozenset[FaultKind] = frozenset(
    ("overload", "memory_leak", "connection_pool_exhaustion", "service_down")
)
"""The kinds of fault whose alerts are as likely to report a side effect as to report the root cause."""
_RESTARTS = 2.0
"""The natural log-odds that a service that has just stopped for a release will recover by itself."""
_GREW = 3.0
"""The minimum ratio of a discovered metric's growth to traffic growth for the metric to suggest a kind of fault."""


@shared_lead_rule
def alert_on_resource(reading: IncidentReading) -> Iterator[Lead | Passing]:
    """Suggest the alerting resource, such as a disk, a certificate or a lock, as the cause.

    For an alert about a queue, the queue's consumers are suggested.
    """
    seen = reading.telemetry
    for each in {(a.alert.service, a.fault): a for a in reversed(reading.alerts)}.values():
        service = each.alert.service or _on_machine(each, reading)
        if service is None or each.fault == "unknown" or not _is_borne_out(each, service, reading):
            continue
        onset = each.onset or each.alert.fired_at.timestamp()
        if each.fault == "service_down" and starts_again(service, onset, seen.window.end.timestamp(), seen.changes):
            yield Passing(service, Clue("changes", f"{service} is restarting for a release.", _RESTARTS))
            continue
        strength = SUPPORTING if each.fault in _OFTEN_EFFECTS else DECISIVE
        waiting = tuple(
            f.about for f in reading.observations if (f.kind, f.source) == ("backlog", service) and f.about != service
        )
        subjects = each.fault == "queue_backlog" and (reading.consumers(service) or waiting)
        for subject in subjects or (service,):
            clue = Clue("alerts", each.sentence, strength / len(subjects or (service,)) ** 0.5, onset)
            yield Lead(subject, each.fault, onset, (clue,), strength)


def _on_machine(alert: ReadAlert, reading: IncidentReading) -> ServiceName | None:
    """Return the component in which a machine's series show the fault that the machine's alert reports."""
    machine = reading.components.machine_at(alert.alert.labels)
    return next(
        (
            f.about
            for f in reading.observations
            if f.source == machine and alert.fault in observation_kind(f.kind).faults
        ),
        None,
    )


def _is_borne_out(alert: ReadAlert, service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether the metrics are consistent with an alert.

    They are inconsistent if the resource is back to normal, or if its metric jumped suddenly while no service has
    symptoms.
    """
    moved = [d for d in reading.harmful if d.series.service == service]
    moved = [d for d in moved if fault_of(d) == alert.fault]
    if alert.fault in ("disk_full", "memory_leak") and not reading.symptomatic and any(map(jumped, moved)):
        return False
    if alert.is_beyond is not None:
        return alert.is_beyond
    measured = {meaning_of(each.metric, each.unit).resource for each in reading.series.get(service, ())}
    return bool(moved) or all(FAULT_OF_RESOURCE.get(resource) != alert.fault for resource in measured)


@shared_lead_rule
def growing_queue(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest the consumers of a growing queue as the cause."""
    for d in {d.series.service: d for d in reversed(reading.abnormal) if d.meaning.resource == "queue"}.values():
        for consumer in reading.consumers(d.series.service):
            clues = [Clue("metrics", f"{sentence(d)} {consumer} consumes this queue.", STRONG * d.score, d.onset)]
            idle = [s for s in reading.shifts if s.series.service == consumer and s.factor < 1 / _GREW]
            idle = [s for s in idle if s.series.unit == "per_second"]
            clues += [Clue("metrics", shift.sentence, SUPPORTING) for shift in idle[:1]]
            yield Lead(consumer, "queue_backlog", d.onset, tuple(clues), 0.0)


@lead_rule
def always_full(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest an alerting service's resource as the cause if it is nearly exhausted throughout the window.

    Memory is excluded, because caches and heaps fill it by design.
    """
    moved = {d.series for d in reading.harmful}
    for series in (each for service in reading.alerting for each in reading.series.get(service, ())):
        if series not in moved and (resource := nearly_used_up(series)) and resource != "memory":
            level = amount(float(np.nanmedian(series.values)), series.unit)
            what = f"{metric_of(series.metric, series.service)} has been near {level} for the whole period."
            since = float(series.timestamps[0])
            yield Lead(series.service, FAULT_OF_RESOURCE[resource], since, (Clue("metrics", what, STRONG),), 0.5)


@shared_lead_rule
def held_connections(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a database's most affected caller as the cause, if the database has connections idle in a transaction."""
    rose = (
        s
        for s in reversed(reading.shifts)
        if s.after >= _GREW * max(1.0, s.before) and says("held_connections", s.series.metric)
    )
    for database, shift in {shift.series.service: shift for shift in rose}.items():
        affected = reading.graph.callers.get(database, frozenset()) & reading.symptomatic.keys()
        # A caller that waits for another dependency keeps its transactions open for that reason.
        callers = [
            name for name in affected if not (reading.graph.callees[name] - {database}) & reading.symptom_alerts.keys()
        ]
        if holder := max(
            sorted(callers), key=lambda name: (name in reading.alerting, reading.symptomatic[name]), default=None
        ):
            what = f"{shift.sentence} {holder} calls {database}, and its requests are affected."
            yield Lead(holder, "connection_pool_exhaustion", reading.onset, (Clue("metrics", what, STRONG),), 0.0)
