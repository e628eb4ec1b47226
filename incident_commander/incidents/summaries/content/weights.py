"""Defines how much each sort of item counts as a clue, if the diagnosis has made no observation of it.

The weights are on the scale of `Observation.strength`. They are lower than that of a stated reason, such as a full
disk, and follow the weights of the similar kinds in `diagnosis/meaning/observation_kinds.toml`.
"""

from incident_commander.diagnosis.observations import Observation
from incident_commander.llm.masking import Masks

from .texts import mask_summary_text

DEFECT_WEIGHT = 0.6
CHANGE_WEIGHT = 0.5
"""The weight of a deployment or another change just before the onset."""
RESTART_WEIGHT = 0.35
"""The weight of a restart without a known reason, which may be routine or an effect."""
SILENCE_WEIGHT = 0.4
"""The weight of a service whose whole log has stopped."""
ERROR_WEIGHT = 0.25
"""The weight of a warning or an error that is new or rising, and of an operation that fails or is slow."""
METRIC_WEIGHT = 0.2
"""The weight of the largest possible change in a metric of unknown meaning."""
ROUTINE_WEIGHT = 0.12
"""The weight of an alert's own metric, an ordinary log line that began or stopped, and an unusual state on a host."""
SLIGHT_WEIGHT = 0.02


def build_explanation_fields(observed: Observation, masks: Masks) -> dict[str, object]:
    """Return the fields of an item that say what the diagnosis made of it."""
    about = observed.about if observed.about != observed.source else None
    return {"about": about, "meaning": mask_summary_text(observed.claim, masks)}
