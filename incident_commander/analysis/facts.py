"""Keeps the names that this package exported in version 0.4. New code uses `analysis.observations`."""

from .meaning.observation_kinds import has_requirements
from .meaning.observation_kinds import observation_kind as form_of
from .observations import Components, Period
from .observations import Observation as Fact
from .observations import observe as facts_in

__all__ = ["Components", "Fact", "Period", "facts_in", "form_of", "has_requirements"]
