"""A held-out account. Its faults were designed without sight of the product's checks, and are model-labelled."""

from . import answers, false_alarms, listed, unlisted
from .courier import Courier

__all__ = ["ACCOUNT", "FAULTS", "answers"]

ACCOUNT = Courier
FAULTS = [*listed.FAULTS, *unlisted.FAULTS, *false_alarms.FAULTS]
