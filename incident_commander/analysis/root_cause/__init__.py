"""Finds the root cause of an incident. Start reading at `pipeline.py`, which calls the steps in order."""

from .pipeline import rank_causes
from .ranking import Ranking

__all__ = ["Ranking", "rank_causes"]
