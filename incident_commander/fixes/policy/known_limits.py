"""Tells what is known about an action before it is planned, so that a form offers only what may run."""

from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.incident import Incident
from incident_commander.core.ports import ActionFailed, Policy

from ..catalogue import load_catalogue
from .irreversible import PersonForIrreversible
from .policy import DenyAll, FilePolicy
from .rules import Rule


def is_ruled_out(policy: Policy, incident: Incident, name: ActionName) -> bool:
    """Return whether the policy refuses an action on every service and at any time. The gate decides the rest."""
    if isinstance(policy, PersonForIrreversible):
        return is_ruled_out(policy.wrapped, incident, name)
    if not isinstance(policy, FilePolicy):
        return isinstance(policy, DenyAll)
    rules = [rule for rule in policy.rules if name in rule.actions and rule.incidents in (incident.traits.world, "any")]
    granting = (rule for rule in policy.granting_rules if rule.incidents in (incident.traits.world, "any"))
    return not any(name in rule.actions for rule in granting) or any(map(_always_denies, rules))


def find_written_policy(policy: Policy) -> FilePolicy | None:
    """Return the policy that an admin has written or saved, or None if there is none."""
    if isinstance(policy, PersonForIrreversible):
        return find_written_policy(policy.wrapped)
    return policy if isinstance(policy, FilePolicy) else None


def is_irreversible(policy: Policy, action: Action) -> bool:
    """Return whether an action has no undo, or runs through something that cannot undo it, such as a webhook."""
    return not load_catalogue().is_reversible(action) or is_irreversible_here(policy, action)


def is_irreversible_here(policy: Policy, action: Action) -> bool:
    """Return whether whatever is set up to run an action cannot undo it."""
    try:
        return isinstance(policy, PersonForIrreversible) and policy.is_irreversible_here(action)
    except ActionFailed:
        return False  # No listed resource runs it, so only the catalogue can tell.


def _always_denies(rule: Rule) -> bool:
    has_conditions = rule.risks or any((rule.kinds, rule.tiers, rule.verdicts, rule.hours))
    return rule.decision == "deny" and "*" in rule.services and not has_conditions
