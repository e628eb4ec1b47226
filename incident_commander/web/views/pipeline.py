"""The five steps of a response, which have the same names on the home page and on the dashboard."""

from incident_commander.core.incident import Incident, Stage
from incident_commander.core.story import FixState, StoryFix

PIPELINE: dict[str, tuple[Stage, ...]] = {
    "Detect": ("detect",),
    "Diagnose": ("diagnose", "predict", "propose"),
    "Vote": ("deliberate", "authorise"),
    "Fix": ("execute",),
    "Verify": ("verify",),
}
"""The name of each step, and the stages that it consists of."""
_STAGE_OF_FIX: dict[FixState, Stage] = {"approved": "execute", "running": "execute", "recovering": "verify"}


def find_pipeline_step(incident: Incident, fix: StoryFix) -> int:
    """Return the position of the step that is in progress, starting at 1. Return 0 if no step is."""
    stage = incident.stage if fix.state == "investigating" else _STAGE_OF_FIX.get(fix.state)
    return next((number for number, stages in enumerate(PIPELINE.values(), 1) if stage in stages), 0)
