"""Finds the warning that a tool such as Terraform may undo a fix."""

from ..fixes.plan import Plan

MAY_UNDO = "may undo a manual fix"
"""Each such warning contains these words, which distinguish it from a plan's other warnings."""


def find_drift_warning(plan: Plan) -> str:
    """Return the warning that says how to keep a fix, or an empty string if the plan has none."""
    return next((warning for warning in plan.warnings if MAY_UNDO in warning), "")
