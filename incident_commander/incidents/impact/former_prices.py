"""Applies the prices that the cost file has for a service that was split, or joined with another one."""

from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.impact import Costs
from incident_commander.core.incident import Incident
from incident_commander.core.telemetry import Topology

from .impact import Outage


def apply_priced_names(outage: Outage, costs: Costs, incident: Incident, topology: Topology) -> Outage:
    """Return the outage with each unpriced service under a former name that has a price.

    A price counts only once. If its service was split, the part that alerted first stands for it.
    """
    priced = {price.service for price in costs.prices}
    pairs = [*incident.origins, *((each.service, each.name) for each in topology.former_names if each.is_replaced)]
    pairs.sort(key=lambda pair: (pair[0].lower() not in outage.alerting, pair[0].lower() not in outage.callers))
    taken = {each.service.lower() for each in outage.metrics}
    names: dict[str, str] = {}
    for present, former in ((one.lower(), other.lower()) for one, other in pairs):
        if former in priced and former not in taken and present not in priced and present not in names:
            names[present] = former
            taken.add(former)
    if not names:
        return outage

    def renamed(services: frozenset[str]) -> frozenset[str]:
        return frozenset(names.get(each, each) for each in services)

    return replace(
        outage,
        alerting=renamed(outage.alerting),
        callers=renamed(outage.callers),
        metrics=[
            replace(each, service=ServiceName(names.get(each.service.lower(), each.service))) for each in outage.metrics
        ],
        concurrent=[replace(each, alerting=renamed(each.alerting)) for each in outage.concurrent],
    )
