"""The ten stages of the response to an incident. Each reads the incident's record and telemetry and appends events."""

from .action import ActionStages
from .analysis import AnalysisStages
from .closing import ClosingStages
from .decision import MAX_VOTING_ROUNDS, DecisionStages

__all__ = ["MAX_VOTING_ROUNDS", "Stages"]


class Stages(AnalysisStages, DecisionStages, ActionStages, ClosingStages):
    """The stage functions and their dependencies. The lifecycle calls them in order."""
