"""Finds the risks that an open incident already covers."""

import re
from collections.abc import Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.diagnosis.risk import Risk, RiskKind
from incident_commander.core.incident import Incident
from incident_commander.core.store import Unit
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.core.utilities.time_slices import iterate_in_time_slices
from incident_commander.diagnosis.meaning import infer_metric_measure
from incident_commander.diagnosis.meaning.lexicon import split_metric_name
from incident_commander.telemetry.prometheus.expressions import extract_link_metrics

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


async def find_covered_risks(unit: Unit, risks: Sequence[Risk]) -> set[str]:
    """Return the IDs of the covered risks.

    Any incident of its services covers a defect. A resource is covered only by an alert about its kind, so that a slow
    service's expiring certificate is still reported. A response that fixes a risk ahead of time covers nothing.
    """
    of_service = group_pairs(
        (service, risk) for risk in risks for service in (risk.service, *(risk.defect.affected if risk.defect else ()))
    )
    found: set[str] = set()
    incidents = await unit.incidents.unfinished(practice=False) if risks else ()
    async for incident in iterate_in_time_slices(each for each in incidents if not each.risk):
        found |= await _covered_by(
            unit, incident, [each for one in incident.services for each in of_service.get(one, ())]
        )
    return found


async def _covered_by(unit: Unit, incident: Incident, risks: Sequence[Risk]) -> set[str]:
    alerts = await unit.alerts.of_incident(incident.id) if risks else ()
    return {
        risk.id
        async for risk in iterate_in_time_slices(risks)
        if risk.defect or any(_is_about(each, risk) for each in alerts if each.service == risk.service)
    }


def _is_about(alert: Alert, risk: Risk) -> bool:
    """Compare the alert's metrics with the risk's resource. If they show no resource, use the alert's name."""
    metrics = (alert.labels["metric"],) if "metric" in alert.labels else extract_link_metrics(alert.generator_url)
    if not {*map(split_metric_name, metrics)}.isdisjoint(map(split_metric_name, risk.metric.split(" - "))):
        return True
    if measures := [each for each in map(infer_metric_measure, metrics) if each.risk_kind]:
        return any(each.risk_kind == risk.kind and each.kind in ("usage", "limit") for each in measures)
    return bool(re.search(_ALERT_NAMES.get(risk.kind, re.escape(risk.metric)), alert.name, re.IGNORECASE))
