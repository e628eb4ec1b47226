"""Defines which plugins a process uses. This choice is sent to worker processes, so it contains no secrets."""

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class PluginChoice:
    """The plugins that are switched off, and the folder in which plugin failures are recorded.

    Attributes:
        disabled: The names of the entry points or packages that are switched off.
        failures: The folder that stores the last failure of each plugin. All processes on a machine share it.
    """

    disabled: frozenset[str]
    failures: Path
