"""Shows a resource as one risk, although each series that reports it is stored with its own service and labels."""

from collections.abc import Iterable
from datetime import datetime

from incident_commander.core.diagnosis.risk import TrackedRisk
from incident_commander.core.utilities.grouping import group_by


def select_risk_per_resource(risks: Iterable[TrackedRisk], now: datetime) -> list[TrackedRisk]:
    """Return one risk for each resource, in the order of the input.

    A snooze or a dismissal of one series holds for all series of its service. The resource remains active as long as
    it is active for any service.
    """
    resources = group_by(select_risk_per_service(risks, now), lambda risk: risk.resource).values()
    return [min(parts, key=lambda risk: (risk.is_set_aside(now), *_rank(risk))) for parts in resources]


def select_risk_per_service(risks: Iterable[TrackedRisk], now: datetime) -> list[TrackedRisk]:
    """Return one risk for each resource and service. A series that somebody has handled stands for the others."""
    services = group_by(risks, lambda risk: (risk.resource, risk.service)).values()
    return [min(parts, key=lambda risk: (not risk.is_set_aside(now), *_rank(risk))) for parts in services]


def _rank(risk: TrackedRisk) -> tuple[bool, bool, bool]:
    """Prefer the series whose fix was started, and then one that is still reported."""
    return risk.fix is None, risk.misses > 0, risk.is_duplicate
