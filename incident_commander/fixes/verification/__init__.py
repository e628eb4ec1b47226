"""The verification agent, which defines a plan's checks before the plan runs and evaluates them afterwards.

It does not vote. A plan has recovery checks, which require something to improve, and safety checks (guards), which
require that nothing gets worse. `checks` defines both, and `evaluation` decides whether they pass.
"""

from .alert_check import build_new_alert_guard, judge_new_alert_guard
from .checks import build_action_checks, build_aws_fix_checks, build_order_checks, build_risk_guards
from .evaluation import has_already_recovered, judge_checks, record_check_baselines
from .samples import compute_current_value
from .timing import GUARD_SECONDS, HOLD_SECONDS, RECOVERY_SECONDS

__all__ = [
    "GUARD_SECONDS",
    "HOLD_SECONDS",
    "NAME",
    "RECOVERY_SECONDS",
    "build_action_checks",
    "build_aws_fix_checks",
    "build_new_alert_guard",
    "build_order_checks",
    "build_risk_guards",
    "compute_current_value",
    "has_already_recovered",
    "judge_checks",
    "judge_new_alert_guard",
    "record_check_baselines",
]

NAME = "verification"
