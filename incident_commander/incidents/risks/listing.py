"""Shows a resource as one risk, although each series that reports it is stored with its own service and labels."""

from collections.abc import Iterable
from datetime import datetime

from incident_commander.core.diagnosis.risk import TrackedRisk


def select_risk_per_resource(risks: Iterable[TrackedRisk], now: datetime) -> list[TrackedRisk]:
    """Return one risk for each resource, in the order of the input.

    A snooze or a dismissal of one series holds for all series of its service. The resource remains active as long as
    it is active for any service.
    """
    return _first_of_each(select_risk_per_service(risks, now), now)


def select_risk_per_service(risks: Iterable[TrackedRisk], now: datetime) -> list[TrackedRisk]:
    """Return one risk for each resource and service. A series that somebody has handled stands for the others."""
    groups: dict[tuple[str, str], list[TrackedRisk]] = {}
    for risk in risks:
        groups.setdefault((risk.resource, risk.service), []).append(risk)
    return [min(parts, key=lambda each: (not each.is_set_aside(now), *_rank(each))) for parts in groups.values()]


def _first_of_each(risks: Iterable[TrackedRisk], now: datetime) -> list[TrackedRisk]:
    groups: dict[str, list[TrackedRisk]] = {}
    for risk in risks:
        groups.setdefault(risk.resource, []).append(risk)
    return [min(parts, key=lambda each: (each.is_set_aside(now), *_rank(each))) for parts in groups.values()]


def _rank(risk: TrackedRisk) -> tuple[bool, bool, bool]:
    """Prefer the series whose fix was started, and then one that is still reported."""
    return risk.fix is None, risk.misses > 0, risk.is_duplicate
