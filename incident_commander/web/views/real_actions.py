"""Reports whether the agents are allowed to act on real systems, ignoring the kill switch."""

from incident_commander.core.base import Value
from incident_commander.core.ports import Policy
from incident_commander.fixes.policy.irreversible import PersonForIrreversible
from incident_commander.fixes.policy.policy import FilePolicy

from .operations import Operations


class RealActions(Value):
    """Why real actions are blocked, and where to unblock them. Both fields are empty if actions may run."""

    blocked: str = ""
    href: str = ""


async def check_real_actions(operations: Operations) -> RealActions:
    """Return the first reason why no action can run on real systems, if there is one."""
    live = await operations.environments.environment(None)
    if "policy" in operations.setup.connections.section_problems:
        return RealActions(blocked="The policy file cannot be used.", href="/ops/setup#fixes")
    if live.executor is None:
        return RealActions(blocked="No cluster or AWS account is set up for fixes.", href="/ops/setup#systems")
    if not _allows_any(live.policy):
        return RealActions(blocked="No policy rule allows a fix.", href="/ops/setup#fixes")
    if all(row.level in ("observe", "advise") for row in await operations.trust.rows() if row.world == "live"):
        return RealActions(blocked="Every fix below is set to Observe or Advise.", href="/ops/settings?tab=trust")
    return RealActions()


def _allows_any(policy: Policy) -> bool:
    if isinstance(policy, PersonForIrreversible):
        return _allows_any(policy.wrapped)
    return isinstance(policy, FilePolicy) and bool(policy.granting_rules)
