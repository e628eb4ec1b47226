"""Finds the resource of a service that the resources file or a plugin still lists under a former name."""

from collections.abc import Iterable

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.fixes.action_names import GENERAL_ACTIONS
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import Topology


def retarget_plan_to_listing(plan: Plan, incident: Incident, topology: Topology, environment: Environment) -> Plan:
    """Return the plan for the resource that it would have changed before its target was split or joined.

    A plan for hosts gives way to a resource that the resources file lists for the same action.
    """
    if plan.action is None:
        return plan
    kind = find_action_class(plan.action.name, plan.action.hosts)
    if kind.has_fixed_steps:
        if plan.action.name not in GENERAL_ACTIONS or not kind.is_allowed_by_target:
            return plan  # It exists only on its platform, so no resource can take its place.
        in_aws = retarget_plan_to_listing(_without_hosts(plan, plan.action), incident, topology, environment)
        return in_aws if in_aws.action and is_listed(in_aws.action, environment) else plan
    target = plan.action.target
    originals = incident.original_names(target)
    former = topology.former_names_of(target)
    # A proxy whose probe is now known to reach the target is still another service.
    others = {service.name for service in topology.services}.difference(former)
    preferred = () if target in originals else (name for name in originals if name not in others)
    action = retarget_to_listed_name(plan.action, (*preferred, target, *former), environment)
    if action.listed_as is None:
        return plan
    warning = f"This changes the resource that is listed for {action.listed_as}, which is a former name of {target}."
    undo = plan.undo and plan.undo.updated({"listed_as": action.listed_as})
    return plan.updated({"action": action, "undo": undo, "warnings": (*plan.warnings, warning)})


def is_listed(action: Action, environment: Environment) -> bool:
    """Return whether the resources file lists a resource for an action. One that only has the tag does not count."""
    listing = environment.listing
    return listing is not None and listing.lists(action) and not listing.is_discovered(action)


def _without_hosts(plan: Plan, action: Action) -> Plan:
    """Return a plan without its hosts and their check, because AWS may replace the instances."""
    checks = tuple(check for check in plan.checks if not check.units)
    rationale = f"{action.name.capitalize()} {action.target}."
    bare = action.updated({"hosts": (), "also_touches": ()})
    return plan.updated({"action": bare, "checks": checks, "warnings": (), "rationale": rationale})


def retarget_to_listed_name(action: Action, names: Iterable[ServiceName], environment: Environment) -> Action:
    """Return the action for the first of its target's names that has a resource. It is unchanged if none has."""
    if environment.executor is None:
        return action
    versions = (action.updated({"listed_as": None if name == action.target else name}) for name in names if name)
    return next(filter(environment.offers, versions), action)
