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
