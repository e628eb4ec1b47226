"""Describes the files on hosts without quoting their content, so that the texts can be sent to anyone."""

from ..hosts import Permissions

FILE_CHANGED_AGAIN = "The file was changed again after this fix was proposed."
"""The reason for which the approval request for a restore is withdrawn."""


def format_file_permissions(permissions: Permissions) -> str:
    """Format an owner and a mode, as in `root:app 0640`."""
    return f"{permissions.user}:{permissions.group} {permissions.mode}"


def format_managed_file_warning(manager: str, path: str) -> str:
    """Warn that a configuration manager owns a file."""
    tool = "A configuration manager" if manager == "unknown" else manager.capitalize()
    return f"{tool} manages {path} and may undo a fix. Make the same change there."
