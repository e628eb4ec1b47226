"""Decides whether a resource is going to run out, and describes that risk."""

from .assessment import assess, has_crossed, is_clear, risk_of_defect
from .duplicates import link_duplicates
from .headroom import headroom
from .renewals import left_at_renewal
from .sentences import headline

__all__ = [
    "assess",
    "has_crossed",
    "headline",
    "headroom",
    "is_clear",
    "left_at_renewal",
    "link_duplicates",
    "risk_of_defect",
]
