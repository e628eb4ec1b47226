"""Chooses the folders in which a written command may write."""

from __future__ import annotations

import glob
import os
import stat
from collections.abc import Iterator, Sequence

from ..actions.restore import is_protected
from ..commands import find_programs
from ..inspecting.service_paths import SHARED_FOLDERS, USUAL_PARENT_FOLDERS, is_closed_folder, list_service_folders
from ..limits import Json
from ..managers.mounts import get_mounts
from ..policy import Policy
from ..protocol import is_name
from ..system import expand_patterns, is_inside
from ..users import get_home_folder
from .accounts import Account, select_writable

LOGIN_FILES = (".ssh", ".config/systemd", ".profile", ".bashrc", ".bash_profile")
"""The entries of a home folder that decide who can log in, and what then runs."""


def list_writable_folders(policy: Policy, state: Json, name: str, account: Account) -> list[str]:
    """Return the folders of a service that its user may write. None is shared by the host, or has a protected file."""
    service = state["services"][name]
    folders = {*list_service_folders(policy, state, name), *(source for source, _ in get_mounts(service))}
    users = [other.get("account", {}).get("user") for other in state["services"].values() if other is not service]
    if account.user not in (0, *users) and "container_id" not in service:
        folders.update(_list_owned_folders(account, sorted(folders)))
    protected = _list_protected_paths(policy, state, sorted(folders))
    allowed = {part for folder in folders for part in _list_unprotected_parts(policy, folder, protected)}
    return select_writable(account, sorted(allowed))


def _list_owned_folders(account: Account, known: Sequence[str]) -> Iterator[str]:
    """Yield the folders of a user who runs only this service. Many programs close their data files after each use."""
    candidates = [get_home_folder(account.user), *expand_patterns(f"{parent}/*" for parent in USUAL_PARENT_FOLDERS)]
    for folder in known:
        parts = folder.split("/")
        candidates += ("/".join(parts[:length]) for length in range(2, len(parts)))
    return (path for path in candidates if os.path.isdir(path) and os.lstat(path).st_uid == account.user)


def _list_protected_paths(policy: Policy, state: Json, folders: Sequence[str]) -> list[str]:
    commands = [command for own in policy.services.values() for command in (own.check, own.reload, own.restart)]
    commands += [runbook.command for runbook in policy.runbooks.values()]
    programs = [os.path.realpath(word) for command in commands for word in find_programs(command) if word[:1] == "/"]
    watched = [path for path in state.get("files", {}) if is_inside(path, folders) and is_protected(policy, path, [])]
    return [policy.path, policy.state_folder, os.path.realpath(__file__), *programs, *watched]


def _list_unprotected_parts(policy: Policy, folder: str, protected: Sequence[str]) -> Iterator[str]:
    """Yield a folder, or else those of its subfolders that hold nothing protected. Landlock has no exceptions."""
    if not is_name(folder) or not os.path.isdir(folder) or os.path.realpath(folder) != folder:
        return
    is_like_tmp = stat.filemode(os.stat(folder).st_mode).endswith("wt")
    is_shared = folder in SHARED_FOLDERS or is_like_tmp or is_inside(f"{folder}/", ["/dev"])
    if is_shared or is_closed_folder(policy, folder) or is_protected(policy, f"{folder}/", []):
        return
    is_home = any(os.path.lexists(f"{folder}/{entry}") for entry in LOGIN_FILES)
    if is_home or any(is_inside(path, [folder]) for path in protected):
        for subfolder in expand_patterns([f"{glob.escape(folder)}/*"]):  # This leaves out the hidden ones.
            yield from _list_unprotected_parts(policy, subfolder, protected)
    else:
        yield folder
