"""Builds every service from the settings, and starts and stops the services. This package does not use Reflex."""

from ..operating.logs import log_to_stderr
from ..process import AlreadyRunning
from .building import build
from .commander import Commander
from .lifetime import running

__all__ = ["AlreadyRunning", "Commander", "build", "log_to_stderr", "running"]
