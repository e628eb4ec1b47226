"""The resolution agent, which proposes plans and votes on them using each service's resources, logs and changes.

`proposal` chooses the plans, which `action_plans` and `defect_plans` build. `findings` and `scoring` cast the vote.
"""

from .findings import ResolutionFindings, examine
from .proposal import MAX_PLANS, Proposal, doable, propose, tell_a_person
from .scoring import judge

__all__ = [
    "MAX_PLANS",
    "NAME",
    "Proposal",
    "ResolutionFindings",
    "doable",
    "examine",
    "judge",
    "propose",
    "tell_a_person",
]

NAME = "resolution"
