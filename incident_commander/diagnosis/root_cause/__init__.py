"""Finds the root cause of an incident. Start reading at `pipeline.py`, which calls the steps in order."""

from .pipeline import Analysis, analyse, rank_causes
from .ranking import Ranking

__all__ = ["Analysis", "Ranking", "analyse", "rank_causes"]
