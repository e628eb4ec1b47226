"""The source of the host probe, which `install/bundle.py` joins into the one file that hosts run.

It runs as root on Python 3.9, and uses only the standard library. Because the modules share one namespace in that
file, each top-level name must be unique, and they import each other only with `from .module import name`.
"""

# The server needs only a few of the probe's modules. This is the form of `lazy import` that Python 3.9 can read.
__lazy_modules__ = [__name__, f"{__name__}.cli"]

from . import actions
from .cli import main
from .limits import COMMAND_ENVIRONMENT, POLICY_FILE, STATE_FOLDER

__all__ = ["COMMAND_ENVIRONMENT", "POLICY_FILE", "STATE_FOLDER", "actions", "main"]
