"""Identifies the running release of Incident Commander: its version and, in a checkout, its commit.

The version comes from the `pyproject.toml` that ships with the code, because the metadata of an editable installation
becomes stale after a `git pull`. The commit comes from the files in `.git`, which can be read without the git program
and in a checkout that belongs to another user.
"""

import re
import subprocess
from pathlib import Path

from .base import Value
from .files.toml import TomlError, read_toml
from .settings import PROJECT

PROJECT_NAME = "incident-commander"
UNKNOWN_VERSION = "unknown"
SHORT_COMMIT_CHARACTERS = 8
GIT_TIMEOUT_SECONDS = 5.0

_COMMIT = re.compile(r"[0-9a-f]{40}|[0-9a-f]{64}")  # SHA-1 or SHA-256


class Release(Value):
    """A version of Incident Commander. `commit` is the full hash, or None if the code does not run from a checkout."""

    version: str
    commit: str | None = None

    def __str__(self) -> str:
        """Return the release as people read it, such as `1.2.0` or `1.2.0 (commit 1a2b3c4d)`."""
        if self.commit is None:
            return self.version
        return f"{self.version} (commit {self.commit[:SHORT_COMMIT_CHARACTERS]})"


def read_release(project: Path) -> Release:
    """Return the release whose `pyproject.toml` is in this folder. The version is `unknown` if there is no such file.

    Parent folders are not searched for `.git`, because an installed package can be inside an unrelated repository.
    """
    try:
        declared = read_toml(project / "pyproject.toml").get("project", {})
    except TomlError:
        declared = {}
    if declared.get("name") != PROJECT_NAME:
        return Release(version=UNKNOWN_VERSION)
    return Release(version=declared.get("version", UNKNOWN_VERSION), commit=_commit(project))


def _commit(project: Path) -> str | None:
    try:
        head = _head(_git_folder(project))
    except OSError, ValueError, subprocess.SubprocessError:
        return None
    return head if _COMMIT.fullmatch(head) else None


def _git_folder(project: Path) -> Path:
    """Return the folder that contains HEAD. In a worktree or a submodule, `.git` is a file with that folder's path."""
    git = project / ".git"
    return project / _text(git).removeprefix("gitdir: ") if git.is_file() else git


def _head(git: Path) -> str:
    """Return what HEAD refers to, or an empty string if its branch has no commit. See gitrepository-layout(5)."""
    head = _text(git / "HEAD")
    if not head.startswith("ref: "):  # HEAD is detached
        return head
    branch = head.removeprefix("ref: ")
    # Worktrees share the branches of the main checkout.
    shared = git / _text(git / "commondir") if (git / "commondir").is_file() else git
    if (shared / "reftable").is_dir():
        return _head_from_git(git)
    if (shared / branch).is_file():
        return _text(shared / branch)
    packed = (line.partition(" ") for line in _text(shared / "packed-refs").splitlines())
    return next((commit for commit, _, name in packed if name == branch), "")


def _head_from_git(git: Path) -> str:
    """Ask git for the commit. This is only needed if the repository stores its branches in binary reftable files."""
    command = ["git", f"--git-dir={git}", "rev-parse", "HEAD"]
    return subprocess.run(command, capture_output=True, text=True, timeout=GIT_TIMEOUT_SECONDS).stdout.strip()


def _text(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="surrogateescape").strip()


RELEASE = read_release(PROJECT)
"""The release that this process runs. It is read at import, so a later `git pull` does not change it."""
