"""Turns series, log lines and alerts into observations: facts that a person can check, each about one component.

Start reading at `pipeline.py`, which calls the steps in order. To add a kind of observation, follow the guide at the
top of `meaning/observation_kinds.toml`.
"""

from ..meaning.observation_kinds import has_requirements, observation_kind
from .components import Components
from .observation import Observation
from .period import Period
from .pipeline import observe

__all__ = ["Components", "Observation", "Period", "has_requirements", "observation_kind", "observe"]
