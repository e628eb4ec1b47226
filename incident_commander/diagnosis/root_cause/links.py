"""Decides what links a candidate cause to the alerts. A fault that is merely simultaneous does not explain an alert."""

from typing import Literal

from incident_commander.core.base import ServiceName

from ..call_graph import find_service_names_in_text
from ..observations.components import find_hosts_in_labels
from .context import HOSTILE_FAULTS, LOAD_FAULTS, Candidate, CauseContext
from .dependencies import find_stores_behind_cache
from .incident_reading import IncidentReading

Link = Literal["known", "weak", "none"]
"""How a cause is linked to the alerts.

The link is `known` if the cause is in an alerting service, or can reach one through calls or a defect. It is
`weak` if no such path is known but the telemetry suggests one, for example because the alerting service is affected.

This decides only the ranking. A known link may include an assumed call, so a verdict needs more: see `proof.py`.
"""


def find_link_to_alerts(candidate: Candidate, context: CauseContext) -> Link:
    """Return how a candidate cause is linked to the alerts."""
    reading = context.reading
    if _is_on_alerting_machine(candidate.service, reading):
        return "known"
    if lead := context.defect_lead(candidate):
        explains_alert = any(each.stored is lead.defect and each.explains_alert for each in reading.defects)
        return "known" if explains_alert else "weak"
    if not find_services_in_blast_radius(candidate, context).isdisjoint(reading.alerted):
        return "known"
    return "weak" if _is_link_suggested(candidate, context) else "none"


def is_linked_only_by_timing(service: ServiceName, context: CauseContext) -> bool:
    """Return whether a component failed just before the symptoms, but shares no call or machine with an alert."""
    reading = context.reading
    if service not in context.walk.linked_only_by_timing or _is_on_alerting_machine(service, reading):
        return False
    machines_of = reading.components.machines_of
    alerting_machines = reading.alerted.union(*map(machines_of, reading.alerted))
    return alerting_machines.isdisjoint({service, *machines_of(service)})


def find_services_in_blast_radius(candidate: Candidate, context: CauseContext) -> set[ServiceName]:
    """Return the services that a cause can affect: those that it affects directly, and all that depend on them."""
    directly = {candidate.service, *_loaded_by(candidate, context)}
    lead = context.defect_lead(candidate)
    if lead is not None and lead.defect is not None:
        directly.update(lead.defect.affected)
        directly.update(() if lead.is_guess else context.reading.alerting)
    if context.walk.reaches(candidate.service):
        directly |= context.reading.alerted
    return directly.union(*map(context.reading.graph.dependents, directly))


def _is_on_alerting_machine(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether a component is the machine that an alert names, or runs on a machine that has an alert."""
    is_named = any(service in find_hosts_in_labels(each.alert.labels) for each in reading.alerts)
    return is_named or not reading.alerted_machines.isdisjoint({service, *reading.components.machines_of(service)})


def _loaded_by(candidate: Candidate, context: CauseContext) -> set[ServiceName]:
    """Return the dependencies that get more work because of a cause."""
    service, reading = candidate.service, context.reading
    loaded = {other for other, source in context.load_sources.items() if source == service}
    loaded |= {queue for queue in reading.graph.callees.get(service, ()) if service in reading.consumers(queue)}
    if candidate.fault in HOSTILE_FAULTS or (candidate.fault in LOAD_FAULTS and candidate.lead_strength):
        loaded.update(reading.graph.dependencies(service))
    elif reading.telemetry.topology.kind_of(service) == "cache":
        loaded |= find_stores_behind_cache(service, reading)
    return loaded


def _is_link_suggested(candidate: Candidate, context: CauseContext) -> bool:
    service, reading = candidate.service, context.reading
    if not reading.alerts or any(find_service_names_in_text(each.alert.text, (service,)) for each in reading.alerts):
        return True
    # A caller can overload the alerting service, or send it bad requests.
    if not reading.alerted.isdisjoint(reading.graph.dependencies(service)):
        return True
    if service in context.requests.diverted and any(log.service in reading.alerted for log in reading.telemetry.logs):
        return True
    has_symptoms = reading.signal_onset is not None or any(each.source in reading.alerted for each in reading.symptoms)
    return has_symptoms and not candidate.is_older
