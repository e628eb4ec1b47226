"""The verification agent, which defines a plan's checks before the plan runs and evaluates them afterwards.

It does not vote. A plan has recovery checks, which require something to improve, and safety checks (guards), which
require that nothing gets worse. `checks` defines both, and `evaluation` decides whether they pass.
"""

from .checks import checks_for, checks_for_cure, checks_for_order, guards_for_risk
from .evaluation import at_action, judge_checks, kept_already
from .samples import value_now
from .timing import GUARD_SECONDS, HOLD_SECONDS, RECOVERY_SECONDS

__all__ = [
    "GUARD_SECONDS",
    "HOLD_SECONDS",
    "NAME",
    "RECOVERY_SECONDS",
    "at_action",
    "checks_for",
    "checks_for_cure",
    "checks_for_order",
    "guards_for_risk",
    "judge_checks",
    "kept_already",
    "value_now",
]

NAME = "verification"
