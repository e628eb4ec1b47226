"""The resolution agent, which proposes plans and votes on them using each service's resources, logs and changes.

`proposal` chooses the plans, which `action_plans` and `planning` build. `findings` and `scoring` cast the vote.
"""

from .findings import ResolutionFindings, examine
from .proposal import MAX_PLANS, RankedPlans, build_escalation_plan, propose_plans, select_runnable_plans
from .scoring import judge

__all__ = [
    "MAX_PLANS",
    "NAME",
    "RankedPlans",
    "ResolutionFindings",
    "build_escalation_plan",
    "examine",
    "judge",
    "propose_plans",
    "select_runnable_plans",
]

NAME = "resolution"
