"""Defines the prices in the cost file and the assessment of what an incident cost."""

from .assessment import BUSINESS, DEFAULT_SOURCE, MEASURED_SHARE, Assessment, ServiceImpact
from .costs import ANY_SERVICE, NOTHING, PER_MINUTE, Costs, Item, Price, Range

__all__ = [
    "ANY_SERVICE",
    "BUSINESS",
    "DEFAULT_SOURCE",
    "MEASURED_SHARE",
    "NOTHING",
    "PER_MINUTE",
    "Assessment",
    "Costs",
    "Item",
    "Price",
    "Range",
    "ServiceImpact",
]
