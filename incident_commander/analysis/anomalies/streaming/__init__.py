"""Scores how unusual each row of a metric is, given only the rows before it."""

from .detector import ALARM_SCORE, StreamingDetector, score_series

__all__ = ["ALARM_SCORE", "StreamingDetector", "score_series"]
