"""Reads a policy file, and reports any unknown key or value with its line number."""

from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile

from .policy import FilePolicy


class PolicyError(ValueError):
    """A policy file is invalid. The message gives the file, the line and the key, and says what to do."""


def load_policy(path: FileSource) -> FilePolicy:
    """Read and validate a policy file.

    Raises:
        PolicyError: the file cannot be read, is not TOML, or contains an unknown key or value. Typos are never ignored.
            The message names the file, the line and the key.
    """
    return TomlFile.read(path, PolicyError, setting="IC_POLICY_FILE").validate_as(FilePolicy)
