"""The answers that moto cannot give. Importing this package registers them."""

from . import caches, cloudwatch, containers, functions, history, logs, network, resources
from .registry import AMEND, FRONT, METRIC_LAG, TRAIL_LAG, amend, front, page

__all__ = [
    "AMEND",
    "FRONT",
    "METRIC_LAG",
    "TRAIL_LAG",
    "amend",
    "caches",
    "cloudwatch",
    "containers",
    "front",
    "functions",
    "history",
    "logs",
    "network",
    "page",
    "resources",
]
