"""Turns series, log lines and alerts into observations: facts that a person can check, each about one component.

Start reading at `pipeline.py`, which calls the steps in order. To add a kind of observation:

1. Describe it in `meaning/observation_kinds.toml`. If an error message states it, add the phrase there. Logs, alerts,
   spans and the names of metrics are all searched for these phrases, so no code is needed.
2. If it shows in how a series moves, add a function and a row to `series/rules.py`.
3. If it follows from other observations, add a function and a row to `reconciliation.py`.
"""

from ..meaning.observation_kinds import has_requirements, observation_kind
from .components import Components
from .observation import Observation
from .period import Period
from .pipeline import observe

__all__ = ["Components", "Observation", "Period", "has_requirements", "observation_kind", "observe"]
