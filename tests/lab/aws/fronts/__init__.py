"""The answers that moto cannot give. Importing this package registers them."""

from . import cloudwatch, containers, history, logs, resources
from .registry import AMEND, FRONT, METRIC_LAG, TRAIL_LAG, amend, front, page

__all__ = [
    "AMEND",
    "FRONT",
    "METRIC_LAG",
    "TRAIL_LAG",
    "amend",
    "cloudwatch",
    "containers",
    "front",
    "history",
    "logs",
    "page",
    "resources",
]
