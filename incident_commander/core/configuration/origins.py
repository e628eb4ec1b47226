"""Determines where a setting is defined, and which command runs this program on this machine."""

import os
import shlex
import shutil
import sys
from pathlib import Path

from ..files.env_file import read_env_file
from ..settings import Settings, get_setting_variable


def describe_setting_origin(setting: str, settings: Settings | None = None) -> str:
    """Describe where a setting is defined, such as `IC_PORT in .env` or `IC_PORT in the environment`."""
    variable = get_setting_variable(setting)
    names = variable.split(" or ")
    if _is_in_environment(names):
        return f"{variable} in the environment"
    if settings is not None and setting in (settings.applied or ()) and not _is_in_env_file(names):
        return f"settings.{setting} in the applied configuration file"
    return f"{variable} in .env"


def is_set_by_variable(setting: str, settings: Settings) -> bool:
    """Return whether a variable gives a setting its value, unlike a default or an applied configuration file."""
    names = get_setting_variable(setting).split(" or ")
    is_applied = setting in (settings.applied or ()) and not (_is_in_environment(names) or _is_in_env_file(names))
    return settings.is_given(setting) and not is_applied


def is_fixed_until_restart(setting: str, settings: Settings) -> bool:
    """Return whether a setting comes from the process itself, unlike one in `.env` or in an applied file."""
    return is_set_by_variable(setting, settings) and not _is_in_env_file(get_setting_variable(setting).split(" or "))


def _is_in_environment(names: list[str]) -> bool:
    return any(name.upper() in names and value for name, value in os.environ.items())


def _is_in_env_file(names: list[str]) -> bool:
    try:
        return any(name.upper() in names and value for name, value in read_env_file(Path(".env")).items())
    except OSError:
        return False


def find_program_command() -> str:
    """Return the command that runs this program from the current folder."""
    path = Path(sys.executable).with_name("incident-commander")
    if shutil.which(path.name):
        return path.name
    return shlex.quote(str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path))
