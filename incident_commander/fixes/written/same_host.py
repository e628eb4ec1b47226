"""Decides whether a fault that has come back is on the hosts for which its fix was written."""

import re

from incident_commander.core.fixes.written import WrittenFix

from ..actions.platform_fixes import list_service_places
from ..agents.case import Case
from ..agents.diagnosis import find_first_alert_times
from ..from_model.facts import ComponentFacts


def is_fault_on_same_host(case: Case, fix: WrittenFix) -> bool:
    """Return whether the target runs only on the fix's hosts, or a sign points to one of them. This runs in a worker.

    Log lines do not identify their host, so a sign is an alert's label, a defect, or a unit that does not run.
    """
    places = [place for place in list_service_places(case.observations) if place.unit and place.service == fix.target]
    own = [place for place in places if any(step.host in place.host_names for step in fix.units)]
    if not fix.units or len(own) == len(places):
        return True
    facts = ComponentFacts(case.observations, find_first_alert_times(case))
    labels = (value for alert in case.alerts if alert.status == "firing" for value in alert.labels.values())
    named = {part for value in labels for part in re.split(r"[/:@]", value)}  # It may be a URL or have a port.
    machines = [place.machine for place in own if place.machine]
    for fact in (fact for component in (fix.target, *machines) for fact in facts.about(component)):
        named.update(fact.defect.affected_places if fact.defect else ())
    return any(place.is_down or not named.isdisjoint((place.machine, *place.host_names)) for place in own)
