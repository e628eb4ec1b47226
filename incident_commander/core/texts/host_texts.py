"""Describes the files on hosts without quoting their content, so that the texts can be sent to anyone."""

from ..fixes.plan import Action
from ..hosts import Permissions
from .wording import format_utc_date_time

FILE_CHANGED_AGAIN = "The file was changed again after this fix was proposed."
"""The reason for which the approval request for a restore is withdrawn."""


def format_file_permissions(permissions: Permissions) -> str:
    """Format an owner and a mode, as in `root:app 0640`."""
    return f"{permissions.user}:{permissions.group} {permissions.mode}"


def format_managed_file_warning(manager: str, path: str) -> str:
    """Warn that a configuration manager owns a file."""
    tool = "A configuration manager" if manager == "unknown" else manager.capitalize()
    return f"{tool} manages {path} and may undo a fix. Make the same change there."


def describe_restored_file(action: Action) -> str:
    """Say which version, owner and mode a restored file gets, and where its diff is. It is empty for other actions."""
    file = action.hosts[0].file if action.hosts else None
    if file is None or file.permissions is None:
        return ""
    version = (
        f"version from before {format_utc_date_time(file.changed_at)} UTC" if file.changed_at else "earlier version"
    )
    return (
        f"The file goes back to its {version}, with the owner and mode {format_file_permissions(file.permissions)}. "
        "The incident page shows its diff to people who are signed in."
    )
