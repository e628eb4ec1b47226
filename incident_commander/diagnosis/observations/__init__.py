"""Turns series, log lines and alerts into observations: facts that a person can check, each about one component.

Start reading at `pipeline.py`, which calls the steps in order. To add a kind of observation, follow the guide at the
top of `meaning/observation_kinds.toml`.
"""

from ..meaning.observation_kinds import get_observation_kind, has_requirements
from .components import Components
from .observation import Observation
from .period import IncidentPeriod
from .pipeline import collect_observations

__all__ = [
    "Components",
    "IncidentPeriod",
    "Observation",
    "collect_observations",
    "get_observation_kind",
    "has_requirements",
]
