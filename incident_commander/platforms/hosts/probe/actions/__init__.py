"""The actions that the probe can run. Importing a module registers its action."""

from . import (
    apply_patch,
    free_space,
    raise_limit,
    restart,
    restore,
    restore_firewall,
    restore_release,
    runbook,
    stop_process,
    written_command,
)

__all__ = [
    "apply_patch",
    "free_space",
    "raise_limit",
    "restart",
    "restore",
    "restore_firewall",
    "restore_release",
    "runbook",
    "stop_process",
    "written_command",
]
