"""The version comes from pyproject.toml, and the commit only from the project's own checkout."""

import subprocess
from pathlib import Path

import pytest

from incident_commander.core.release import read_release

COMMIT, OTHER = "1a2b3c4d" * 5, "f" * 40
PYPROJECT = '[project]\nname = "incident-commander"\nversion = "1.2.3"\n'
ON_MAIN = {".git/HEAD": "ref: refs/heads/main\n"}
PACKED = f"# pack-refs with: peeled\n{OTHER} refs/heads/a/main\n{COMMIT} refs/heads/main\n^{OTHER}\n"
WORKTREE = {
    ".git": "gitdir: ../first/.git/worktrees/second\n",
    "../first/.git/HEAD": f"{OTHER}\n",
    "../first/.git/worktrees/second/HEAD": "ref: refs/heads/main\n",
    "../first/.git/worktrees/second/commondir": "../..\n",
}
REFTABLE = {".git/HEAD": "ref: refs/heads/.invalid\n", ".git/reftable/tables.list": ""}

CHECKOUTS = {
    "branch": ON_MAIN | {".git/refs/heads/main": f"{COMMIT}\n"},
    "detached": {".git/HEAD": f"{COMMIT}\n"},
    "packed": ON_MAIN | {".git/packed-refs": PACKED},
    "newer than packed": ON_MAIN | {".git/refs/heads/main": COMMIT, ".git/packed-refs": f"{OTHER} refs/heads/main"},
    "worktree": WORKTREE | {"../first/.git/refs/heads/main": f"{COMMIT}\n"},
    "packed worktree": WORKTREE | {"../first/.git/packed-refs": PACKED},
}
WITHOUT_COMMIT = {
    "tarball": {},
    "inside another repository": {"../.git/HEAD": f"{OTHER}\n"},
    "no commit yet": ON_MAIN,
    "worktree of a deleted checkout": {".git": "gitdir: ../deleted\n"},
    "damaged": {".git/HEAD": "not a commit"},
    "reftable without git": REFTABLE,
}


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder of version 1.2.3, on a machine without git."""
    monkeypatch.setenv("PATH", str(tmp_path))
    write(tmp_path / "project", {"pyproject.toml": PYPROJECT})
    return tmp_path / "project"


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.mark.parametrize("kind", CHECKOUTS)
def test_a_checkout_shows_its_commit(project: Path, kind: str) -> None:
    write(project, CHECKOUTS[kind])
    release = read_release(project)
    assert (str(release), release.commit) == ("1.2.3 (commit 1a2b3c4d)", COMMIT)


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize("kind", WITHOUT_COMMIT)
def test_only_the_version_is_shown_if_the_project_has_no_commit(project: Path, kind: str) -> None:
    write(project, WITHOUT_COMMIT[kind])
    assert str(read_release(project)) == "1.2.3"


def test_git_is_asked_for_the_commit_of_a_reftable_repository(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(project, REFTABLE)
    monkeypatch.setattr(subprocess, "run", lambda command, **_: subprocess.CompletedProcess(command, 0, f"{COMMIT}\n"))
    assert read_release(project).commit == COMMIT


def test_the_version_and_commit_of_another_project_are_not_shown(project: Path) -> None:
    write(project, CHECKOUTS["branch"] | {"pyproject.toml": PYPROJECT.replace("incident-commander", "shop")})
    assert str(read_release(project)) == "unknown"


def test_the_version_is_unknown_without_pyproject(tmp_path: Path) -> None:
    assert str(read_release(tmp_path)) == "unknown"
