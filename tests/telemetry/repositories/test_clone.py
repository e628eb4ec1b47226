"""A local clone is read without running what its configuration names, and without leaving it."""

from pathlib import Path

import pytest

from incident_commander.telemetry.repositories.clone import Clones
from incident_commander.telemetry.repositories.host import RepositoryError
from tests.telemetry.repositories.code_host import FIRST, Repository

pytestmark = pytest.mark.usefixtures("processes")


@pytest.fixture
def shop(processes: None, tmp_path: Path) -> Repository:
    return Repository(tmp_path / "shop")


async def test_no_program_of_the_configuration_runs(shop: Repository, tmp_path: Path) -> None:
    ran = tmp_path / "ran"
    program = tmp_path / "program"
    program.write_text(f'#!/bin/sh\ntouch {ran}\ncat "$1"\n')
    program.chmod(0o755)
    old = shop.commit({**FIRST, ".gitattributes": "*.py diff=own filter=own\n"})
    new = shop.commit({"app/db.py": "size = 5\n"})
    for name in (
        "diff.external", "diff.own.command", "diff.own.textconv", "filter.own.clean", "filter.own.smudge",
        "core.fsmonitor", "core.pager", "pager.diff", "core.sshCommand",
    ):  # fmt: skip
        shop.git("config", name, str(program))
    comparison = await Clones().compare(str(shop.path), old, new)
    assert [each.path for each in comparison.patches] == ["app/db.py"]
    assert "+size = 5" in comparison.patches[0].patch
    assert not ran.exists()


async def test_files_of_every_kind_have_their_names(shop: Repository) -> None:
    old = shop.commit(
        {"gone.py": "a = 1\n", "moved.py": "".join(f"line {n}\n" for n in range(20)), "with space.py": "1\n"}
    )
    (shop.path / "image.bin").write_bytes(b"\x00\x01")
    (shop.path / "moved.py").rename(shop.path / "to.py")
    new = shop.commit({"gone.py": None, "new.py": "b = 1\n", "with space.py": "2\n", "größe.py": "c = 1\n"})
    patches = (await Clones().compare(str(shop.path), old, new)).patches
    assert {(each.old_path, each.path, bool(each.patch)) for each in patches} == {
        ("gone.py", "gone.py", True),
        ("new.py", "new.py", True),
        ("moved.py", "to.py", False),
        ("with space.py", "with space.py", True),
        ("größe.py", "größe.py", True),
        ("image.bin", "image.bin", False),
    }


async def test_lines_that_look_like_a_header_stay_lines(shop: Repository) -> None:
    old = shop.commit({"a.sql": "-- one\ndiff --git a/x b/x\n"})
    new = shop.commit({"a.sql": "++ two\ndiff --git a/x b/x\n"})
    patches = (await Clones().compare(str(shop.path), old, new)).patches
    assert [each.path for each in patches] == ["a.sql"]
    assert "--- one\n+++ two\n" in patches[0].patch


async def test_a_folder_inside_another_repository_is_not_that_repository(shop: Repository) -> None:
    shop.commit(FIRST)
    with pytest.raises(RepositoryError, match="not a git repository"):
        await Clones().check(str(shop.path / "app"))


async def test_a_bare_clone_works_and_a_revision_is_never_an_option(shop: Repository, tmp_path: Path) -> None:
    commit = shop.commit(FIRST, "v1.0.0")
    shop.git("clone", "-q", "--bare", str(shop.path), str(tmp_path / "bare"))
    clones = Clones()
    assert await clones.commit(str(tmp_path / "bare"), "v1.0.0") == commit
    assert await clones.commit(str(tmp_path / "bare"), commit[:8]) == commit
    assert await clones.commit(str(tmp_path / "bare"), "--all") is None
    assert await clones.commit(str(tmp_path / "bare"), "v2") is None


async def test_a_slow_git_is_ended(shop: Repository) -> None:
    commit = shop.commit(FIRST)
    with pytest.raises(RepositoryError, match="took longer"):
        await Clones(seconds=0.0).commit(str(shop.path), commit)
