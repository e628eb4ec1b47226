"""Determines where a setting is defined, and which command runs this program on this machine."""

import os
import shlex
import shutil
import sys
from pathlib import Path

from incident_commander.core.settings import variable_of


def origin_of(setting: str) -> str:
    """Describe where a setting is defined, such as `IC_PORT in .env` or `IC_PORT in the environment`."""
    variable = variable_of(setting)
    exported = any(name.upper() == variable and value for name, value in os.environ.items())
    return f"{variable} in {'the environment' if exported else '.env'}"


def program() -> str:
    """Return the command that runs this program from the current folder."""
    path = Path(sys.executable).with_name("incident-commander")
    if shutil.which(path.name):
        return path.name
    return shlex.quote(str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path))
