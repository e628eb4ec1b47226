"""Finds the root cause of an incident. Start reading at `pipeline.py`, which calls the steps in order."""

from .pipeline import DiagnosisAnalysis, analyse_incident, rank_causes
from .ranking import Ranking

__all__ = ["DiagnosisAnalysis", "Ranking", "analyse_incident", "rank_causes"]
