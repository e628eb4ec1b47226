"""Finds the warning that a tool such as Terraform may undo a fix."""

from ..fixes.plan import Plan
from ..marks import has_kind


def find_drift_warning(plan: Plan) -> str:
    """Return the warning that says how to keep a fix, or an empty string if the plan has none."""
    return next((warning for warning in plan.warnings if has_kind(warning, "drift")), "")
