"""Decides what links a candidate cause to the alerts. A fault that is merely simultaneous does not explain an alert."""

from typing import Literal

from incident_commander.core.base import ServiceName

from ..call_graph import find_service_names_in_text
from ..observations.components import find_hosts_in_labels
from ..observations.observation import MIN_SIGNIFICANT_STRENGTH
from .context import HOSTILE_FAULTS, LOAD_FAULTS, Candidate, CauseContext
from .dependencies import find_dependencies, find_stores_behind_cache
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


def is_only_a_lead(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether the alerts identify no known component, and nothing else connects them with this one.

    Such alerts may be about a system that is not connected, so a fault that is found elsewhere gets no verdict or fix.
    """
    if not reading.are_alerts_unidentified or service in reading.alerted or _is_on_alerting_machine(service, reading):
        return False
    affected = (defect.affected for defect in reading.defects if defect.service == service)
    return all(map(reading.alerted.isdisjoint, affected)) and not _is_named_by_alert(service, reading)


def is_link_observed(candidate: Candidate, context: CauseContext) -> bool:
    """Return whether a known link rests on more than timing, an assumption or a name in a log."""
    service, reading, walk = candidate.service, context.reading, context.walk
    if is_only_a_lead(service, reading) or reading.graph.is_only_guessed(reading.alerted, service):
        return False
    is_direct = context.defect_lead(candidate) is not None or _is_on_alerting_machine(service, reading)
    return is_direct or service not in walk.linked - walk.linked_by_observation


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


def find_related_services(reading: IncidentReading, cause: ServiceName | None = None) -> set[ServiceName]:
    """Return the services that a stated, observed or assumed path connects with the alerts, or with their cause.

    Services that share a machine or a dependency are related only while it has a problem. Most services share one.
    """
    dependencies = find_dependencies(reading)
    mentioned = find_service_names_in_text(" ".join(alert.text for alert in reading.telemetry.alerts), reading.names)
    involved = {*reading.alerted, *reading.alerted_machines, *mentioned, *filter(None, [cause])}
    needed = involved.union(*map(dependencies.known, involved))
    observed = {seen.about for seen in reading.observations if seen.strength >= MIN_SIGNIFICANT_STRENGTH}
    failing = involved | (needed & observed.union(deviation.series.service for deviation in reading.harmful))
    related = needed | {name for name in reading.names if not failing.isdisjoint(dependencies.known(name))}
    for defect in reading.defects:
        if defect.explains_alert or defect.service == cause:
            related.update([defect.service], defect.affected)
    return related


def find_services_to_examine(reading: IncidentReading) -> set[ServiceName]:
    """Return the related services and, if none of them has a fault of its own, those that the alerting ones may call.

    Many systems have calls that nothing reports. Errors or slowness alone are then often caused by an unknown callee.
    A service with a defect is not added, because a defect would be proven without any link to the alerts.
    """
    related = find_related_services(reading)
    significant = (seen for seen in reading.observations if seen.strength >= MIN_SIGNIFICANT_STRENGTH)
    defective = {defect.service for defect in reading.defects}
    faulty = defective.union(seen.about for seen in significant if not seen.is_effect)
    changed = {change.service for change in reading.telemetry.changes if change.kind == "deploy"}
    if related & faulty or reading.alerted & changed:
        return related
    dependencies = find_dependencies(reading)
    return related.union(*(dependencies.possible(service) - defective for service in reading.alerted))


def _is_on_alerting_machine(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether a component is the machine that an alert names, or runs on a machine that has an alert."""
    is_named = any(service in find_hosts_in_labels(each.alert.labels) for each in reading.alerts)
    return is_named or not reading.alerted_machines.isdisjoint({service, *reading.components.machines_of(service)})


def _is_named_by_alert(service: ServiceName, reading: IncidentReading) -> bool:
    return any(find_service_names_in_text(firing.alert.text, (service,)) for firing in reading.alerts)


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
    if not reading.alerts or _is_named_by_alert(service, reading):
        return True
    # A caller can overload the alerting service, or send it bad requests.
    if not reading.alerted.isdisjoint(reading.graph.dependencies(service)):
        return True
    if service in context.requests.diverted and any(log.service in reading.alerted for log in reading.telemetry.logs):
        return True
    has_symptoms = reading.signal_onset is not None or any(each.source in reading.alerted for each in reading.symptoms)
    return has_symptoms and not candidate.is_older
