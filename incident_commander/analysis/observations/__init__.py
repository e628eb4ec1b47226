"""Turns series, log lines and alerts into facts: observations that a person can check, each about one component."""

from ..meaning.observation_kinds import has_requirements, observation_kind
from .collecting import observe
from .components import Components
from .observation import Observation
from .period import Period

__all__ = ["Components", "Observation", "Period", "has_requirements", "observation_kind", "observe"]
