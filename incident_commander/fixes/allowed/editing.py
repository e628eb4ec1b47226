"""Writes the levels that an admin has chosen into the policy. Everything else in the policy stays as it is."""

from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.fixes.policy import FixLevel, FixPlace

from .cells import NEW_POLICY_NAME


def write_fix_level(policy: SectionDocument, place: FixPlace, action: ActionName, level: FixLevel) -> None:
    """Set the level of one fix. Off is written only if a rule could allow the action, because it is the default."""
    policy.setdefault("name", NEW_POLICY_NAME)
    systems = policy.setdefault("fixes", {})
    services = systems.setdefault(place.system, {})
    levels = services.setdefault(place.service, {})
    levels[action] = level
    granting = (rule for rule in policy.get("rules", ()) if rule["decision"] != "deny")
    if level == "off" and not any(action in rule["actions"] for rule in granting):
        del levels[action]
    for table, key in ((services, place.service), (systems, place.system), (policy, "fixes")):
        if not table[key]:
            del table[key]


def forget_system_grants(policy: SectionDocument, system: str) -> None:
    """Remove what the table has for a system, so that another system of that name does not inherit it."""
    policy.get("fixes", {}).pop(system, None)
    if system in policy.get("table_only", ()):
        policy["table_only"].remove(system)
    for key in ("fixes", "table_only"):
        if key in policy and not policy[key]:
            del policy[key]


def restrict_system_to_table(policy: SectionDocument, system: str) -> None:
    """Keep the rules that were written before a system was connected from allowing anything on it."""
    if any(rule["decision"] != "deny" for rule in policy.get("rules", ())):
        policy["table_only"] = sorted({*policy.get("table_only", ()), system})
