"""The step Fixes. It is done when the drill has passed and at least one fix can really run."""

from ..operations import Operations
from ..real_actions import check_real_actions
from .step import ChecklistStep


async def build_fixes_step(operations: Operations) -> ChecklistStep:
    """Return the step's status."""
    if off := operations.setup.connections.settings.switched_off("policy_file"):
        return ChecklistStep(state="problem", status=f"No fix can run, because the policy cannot be used: {off.reason}")
    if blocked := (await check_real_actions(operations)).blocked:
        return ChecklistStep(status=f"No fix can run yet. {blocked}")
    return ChecklistStep(status="Fixes are allowed. Run the drill to test them.")
