"""Scores how unusual each sample of a metric is, using only earlier samples."""

from .detector import ALARM_SCORE, StreamingDetector, score_series

__all__ = ["ALARM_SCORE", "StreamingDetector", "score_series"]
