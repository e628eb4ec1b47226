"""Builds every service from the settings, and starts and stops the services. This package does not use Reflex."""

from ..operating.logs import log_to_stderr
from ..process import AlreadyRunning
from .building import build_commander
from .commander import Commander
from .lifetime import open_worker

__all__ = ["AlreadyRunning", "Commander", "build_commander", "log_to_stderr", "open_worker"]
