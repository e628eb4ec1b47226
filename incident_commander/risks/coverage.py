"""Finds the risks that an open incident already covers."""

import re
from collections.abc import Sequence

from ..domain.risk import Risk, RiskKind
from ..store import Unit

_ALERT_NAMES: dict[RiskKind, str] = {
    "disk": "disk|filesystem|volume|storage",
    "inodes": "inode|files.*(out|fill)|outoffiles",
    "memory": "memory|oom|heap",
    "descriptors": "descriptor|fds|open.?files",
    "connections": "connection|pool",
    "expiry": "cert|expir|tls|ssl",
    "credits": "credit|burst",
    "quota": "quota",
}
"""For each kind of resource, a pattern for the names of the alerts that are about it."""


async def covered(unit: Unit, risks: Sequence[Risk]) -> set[str]:
    """Return the IDs of the covered risks.

    Any incident of its services covers a defect. A resource is covered only by an alert about its kind, so that a slow
    service's expiring certificate is still reported. A response that fixes a risk ahead of time covers nothing.
    """
    found: set[str] = set()
    for incident in await unit.incidents.unfinished(practice=False) if risks else ():
        services = set() if incident.risk else set(incident.services)
        own = [each for each in risks if services & {each.service, *(each.defect.affected if each.defect else ())}]
        alerts = await unit.alerts.of_incident(incident.id) if own else ()
        for risk in own:
            pattern = _ALERT_NAMES.get(risk.kind, re.escape(risk.metric))
            names = (each.name for each in alerts if each.service == risk.service)
            if risk.defect or any(re.search(pattern, name, re.IGNORECASE) for name in names):
                found.add(risk.id)
    return found
