"""Decides whether a resource is going to run out, and describes that risk."""

from .assessment import assess, has_crossed, is_clear, risk_of_defect
from .sentences import headline

__all__ = ["assess", "has_crossed", "headline", "is_clear", "risk_of_defect"]
