"""Decides whether a fault that has come back is on the hosts for which its fix was written."""

import re

from incident_commander.core.fixes.written import WrittenFix

from ..agents.case import Case
from ..agents.diagnosis import find_first_alert_times
from ..from_model.facts import ComponentFacts


def is_fault_on_same_host(case: Case, fix: WrittenFix) -> bool:
    """Return whether the target runs only on the fix's hosts, or a sign points to one of them. This runs in a worker.

    Log lines do not identify their host, so a sign is an alert's label, a defect, or a unit that does not run.
    """
    hosts = [host for host in case.observations.hosts if fix.target in dict(host.services).values()]
    own = [host for host in hosts if any(step.host == host.name for step in fix.units)]
    if not fix.units or len(own) == len(hosts):
        return True
    facts = ComponentFacts(case.observations, find_first_alert_times(case))
    labels = (value for alert in case.alerts if alert.status == "firing" for value in alert.labels.values())
    named = {part for value in labels for part in re.split(r"[/:@]", value)}  # It may be a URL or have a port.
    for host in own:
        named.update(
            fact.defect.host for fact in (*facts.about(fix.target), *facts.about(host.component)) if fact.defect
        )
        units = host.report.services if host.report else ()
        is_down = any(unit.state != "running" and host.service_named(unit.name) == fix.target for unit in units)
        if is_down or not named.isdisjoint((host.name, host.component, *host.aliases)):
            return True
    return False
