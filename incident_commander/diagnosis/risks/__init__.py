"""Decides whether a resource is going to run out, and describes that risk."""

from .assessment import assess_capacity_risk, build_defect_risk, has_crossed, is_clear
from .duplicates import link_duplicates
from .headroom import compute_headroom
from .renewals import estimate_time_left_at_renewal
from .sentences import format_risk_headline

__all__ = [
    "assess_capacity_risk",
    "build_defect_risk",
    "compute_headroom",
    "estimate_time_left_at_renewal",
    "format_risk_headline",
    "has_crossed",
    "is_clear",
    "link_duplicates",
]
