"""Adds to a plan the services that it changes besides its target, so that every guard judges them too."""

from collections.abc import Iterable

from incident_commander.core.fixes.plan import Plan, TouchedService
from incident_commander.core.fixes.steps import join_plans
from incident_commander.core.ports import Listing
from incident_commander.core.telemetry import Observations

from ..verification.guards import build_error_guards


def add_touched_services(plan: Plan, touched: Iterable[TouchedService], telemetry: Observations) -> Plan:
    """Return a plan of one step with the services that it touches, a warning about each, and their safety checks."""
    others = tuple(dict.fromkeys(touched))
    if plan.action is None or not others:
        return plan
    action = plan.action.updated({"also_touches": others})
    checked = {(check.service, check.metric) for check in plan.checks}
    guards = (guard for other in action.other_services for guard in build_error_guards(other.service, telemetry))
    new_guards = dict.fromkeys(guard for guard in guards if (guard.service, guard.metric) not in checked)
    checks = (*plan.checks, *new_guards) if plan.checks else ()  # Safety checks alone cannot verify a fix.
    warnings = dict.fromkeys((*(other.warning for other in others), *plan.warnings))
    return plan.updated({"action": action, "checks": checks, "warnings": tuple(warnings)})


def add_resource_sharers(plan: Plan, listing: Listing | None, telemetry: Observations) -> Plan:
    """Return a plan with the other services for which the resources file lists the resource that it changes."""
    if listing is None or plan.action is None:
        return plan
    if not plan.steps:
        return add_touched_services(plan, listing.list_sharers(plan.action), telemetry)
    steps = tuple(add_resource_sharers(step, listing, telemetry) for step in plan.steps)
    return plan if steps == plan.steps else join_plans(steps)
