"""Determines where a setting is defined, and which command runs this program on this machine."""

import os
import shlex
import shutil
import sys
from pathlib import Path

from incident_commander.core.settings import get_setting_variable


def describe_setting_origin(setting: str) -> str:
    """Describe where a setting is defined, such as `IC_PORT in .env` or `IC_PORT in the environment`."""
    variable = get_setting_variable(setting)
    exported = any(name.upper() == variable and value for name, value in os.environ.items())
    return f"{variable} in {'the environment' if exported else '.env'}"


def find_program_command() -> str:
    """Return the command that runs this program from the current folder."""
    path = Path(sys.executable).with_name("incident-commander")
    if shutil.which(path.name):
        return path.name
    return shlex.quote(str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path))
