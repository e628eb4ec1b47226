"""Rotated and compressed files are read, and files that cannot be used are reported."""

import asyncio
import bz2
import gzip
import lzma
import os
import random
import threading
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.telemetry.log_files import files
from incident_commander.telemetry.log_files import service_logs as reading
from incident_commander.telemetry.log_files import source as source_module
from incident_commander.telemetry.log_files.source import LogFilesSource
from incident_commander.telemetry.topology_file import ServiceFacts

from .logs import AT, WINDOW, line, messages, read, reasons, source


async def test_a_pattern_finds_rotated_and_compressed_copies_and_nothing_else(tmp_path: Path) -> None:
    folder = tmp_path / "site [1]"
    folder.mkdir()
    listed = {
        "web.log.3.bz2": bz2.compress, "web.log-20240307.xz": lzma.compress, "web.log.2.gz": gzip.compress,
        "web.log.2024-03-07": bytes, "gone.log.1": bytes, "web.log.1": bytes, "web.log": bytes,
    }  # fmt: skip
    for second, (name, pack) in enumerate(listed.items()):
        (folder / name).write_bytes(pack(line("too old", -4000) + line(name, second) + line("too new", 1800)))
    for name in ("web.log.key", "web.log-secret.1", "web.txt"):
        (folder / name).write_bytes(line(name))
    records = await source(folder, "*.log", "web.log").logs(WINDOW)
    assert (messages(records), reasons(records)) == (list(listed), [])


async def test_old_compressed_files_are_not_opened(tmp_path: Path) -> None:
    for name in ("web.log.2.gz", "web.log-20240301.xz"):
        (tmp_path / name).write_text("Opening this would report it as damaged.")
    os.utime(tmp_path / "web.log.2.gz", (0, WINDOW.start.timestamp() - 3600))
    records = await read(tmp_path, line("up"))
    assert (messages(records), reasons(records)) == (["up"], [])


async def test_only_the_window_of_a_compressed_file_is_kept(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "MAX_UNPACKED_BYTES", 2**20)
    old, new = (line("x" * 200, at) * 10_000 for at in (-9000, 9000))
    (tmp_path / "web.log.1.gz").write_bytes(gzip.compress(old + line("up") + new, 1)[:-100])
    records = await source(tmp_path).logs(WINDOW)
    assert (messages(records), reasons(records)) == (["up"], [])

    (tmp_path / "web.log.1.gz").write_bytes(gzip.compress(line("x " * 10_000) * 200 + line("newest", 1), 1))
    records = await source(tmp_path).logs(WINDOW)
    assert records[-1].message == "newest"
    assert "only its newest lines fit into memory" in reasons(records)[0]


async def test_a_truncated_gzip_file_is_read_up_to_the_damage(tmp_path: Path) -> None:
    chance = random.Random(1)
    packed = gzip.compress(b"".join(line(chance.randbytes(20).hex(), second) for second in range(500)))
    (tmp_path / "web.log.1.gz").write_bytes(packed[: len(packed) // 2])
    records = await source(tmp_path).logs(WINDOW)
    assert 200 < len(records) < 300
    assert reasons(records) == [f"{tmp_path}/web.log.1.gz was read only in part, because it is truncated or damaged"]


@pytest.mark.parametrize("how", ["rename", "copytruncate", "compress"])
@pytest.mark.parametrize("is_opened", [False, True])
async def test_a_rotation_during_the_read_loses_and_repeats_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, how: str, is_opened: bool
) -> None:
    path, old = tmp_path / "web.log", line("same") * 2
    name = "read_log_content" if is_opened else "is_old_archive"
    step = getattr(reading, name)

    def rotating(*arguments: object) -> object:
        monkeypatch.setattr(reading, name, step)
        result = step(*arguments)
        if how == "rename":
            path.rename(tmp_path / "web.log.1")
        elif how == "copytruncate":
            (tmp_path / "web.log.1").write_bytes(old)
            path.write_bytes(b"")
        else:
            (tmp_path / "web.log.1.gz").write_bytes(gzip.compress(old))
            path.unlink()
        return result

    monkeypatch.setattr(reading, name, rotating)
    records = await read(tmp_path, old)
    assert (messages(records), reasons(records)) == (["same", "same"], [])


async def test_only_regular_files_are_read(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe.log")
    (tmp_path / "folder.log").mkdir()
    (tmp_path / "broken.log").symlink_to("nowhere")
    with pytest.raises(SourceUnavailable, match="matches no regular file"):
        await source(tmp_path).logs(WINDOW)
    (tmp_path / "target").write_bytes(line("up"))
    (tmp_path / "link.log").symlink_to("target")
    assert messages(await source(tmp_path).logs(WINDOW)) == ["up"]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can create another user's link")
@pytest.mark.parametrize(
    ("link", "target", "pattern"),
    [("stolen.log", "private/keys.log", "*.log"), ("archive", "private", "a*/*.log")],
)
async def test_another_users_link_leads_only_to_that_users_files(
    tmp_path: Path, link: str, target: str, pattern: str
) -> None:
    application_user = 4242
    private = tmp_path / "private" / "keys.log"
    private.parent.mkdir()
    private.write_bytes(line("not for the application"))
    (tmp_path / "between").symlink_to(target)
    (tmp_path / link).symlink_to("between")
    for planted in (link, "between"):
        os.lchown(tmp_path / planted, application_user, -1)
        with pytest.raises(SourceUnavailable, match="link that belongs to another user"):
            await source(tmp_path, pattern).logs(WINDOW)
        os.lchown(tmp_path / planted, 0, -1)

    os.lchown(tmp_path / link, application_user, -1)
    os.chown(private, application_user, -1)
    assert messages(await source(tmp_path, pattern).logs(WINDOW)) == ["not for the application"]


async def test_the_check_names_each_problem_and_the_other_files_are_still_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "web.log").write_bytes(line("up"))
    (tmp_path / "empty.log").touch()
    state = await source(tmp_path).check()
    assert (state.name, state.state, state.detail[:11]) == ("log files", "ok", "read 2 logs")
    assert (await source(tmp_path, "*.txt").check()).state == "down"

    (tmp_path / "odd.log").write_text("7.3.24 half past nine: up\n")
    (tmp_path / "web.log.1.zst").write_text("packed")
    (tmp_path / "private.log").touch()
    real_open = os.open

    def as_another_user(path: str, flags: int) -> int:
        if path.endswith("private.log"):  # root can read a file whatever its mode is
            raise PermissionError(13, "Permission denied", path)
        return real_open(path, flags)

    monkeypatch.setattr(os, "open", as_another_user)
    problems = [
        f"the timestamps in {tmp_path}/odd.log are not understood",
        f"{tmp_path}/private.log cannot be read: Permission denied",
        f"{tmp_path}/web.log.1.zst cannot be read: it is not a plain, gzip, bzip2 or xz file",
        f"the pattern {tmp_path}/*.txt of web matches no regular file",
    ]
    logs = source(tmp_path, "*.log", "*.txt")
    state, records = await logs.check(), await logs.logs(WINDOW)
    assert state.state == logs.get_state().state == "degraded"
    assert all(problem in state.detail for problem in problems)
    assert (messages(records), reasons(records)) == (["up"], problems)


async def test_the_limits_on_time_and_memory_are_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reading, "MAX_ENTRIES_IN_MEMORY", 1)
    (tmp_path / "web.log.1").write_bytes(line("earlier", -1))
    records = await read(tmp_path, line("up"))
    assert (messages(records), reasons(records)) == (["up"], ["web logged too many lines to read all of its files"])
    monkeypatch.setattr(source_module, "READ_SECONDS", 0)
    with pytest.raises(SourceUnavailable, match="not enough time to read all logs of web"):
        await source(tmp_path).logs(WINDOW)


async def test_when_time_runs_out_each_service_has_old_and_new_entries(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    seconds = count(step=2)  # each look at the clock takes two seconds
    monkeypatch.setattr(reading, "time", SimpleNamespace(monotonic=lambda: next(seconds)))
    monkeypatch.setattr(source_module, "time", reading.time)
    (tmp_path / "web.log").write_bytes(b"".join(line("ERROR " + "x" * 500, at) for at in range(-400, 400)))
    facts = ServiceFacts(logs=("web.log",))
    records = await LogFilesSource({"web": facts, "cart": facts}, tmp_path).logs(WINDOW)
    for service in ("web", "cart"):
        times = [(record.at - AT).total_seconds() for record in records if record.service == service]
        assert (times[0], times[-1]) == (-400, 399)
        assert len(times) < 800
        assert f"there was not enough time to read all logs of {service}" in reasons(records)


async def test_the_check_reads_only_the_beginning_of_a_compressed_file(tmp_path: Path) -> None:
    (tmp_path / "web.log.1.gz").write_bytes(gzip.compress(b"Mar  7 09:30:05 mx1 app: up\n" * 40_000)[:-100])
    assert (await source(tmp_path).check()).state == "ok"


def test_decompression_stops_at_its_time_limit(tmp_path: Path) -> None:
    (tmp_path / "web.log.1.gz").write_bytes(gzip.compress(line("up") * 40_000))
    with (tmp_path / "web.log.1.gz").open("rb") as file:
        log, lost = files.read_log_content(file, WINDOW.start.timestamp(), WINDOW.end.timestamp(), max_seconds=0)
    assert lost == "decompressing it took too long"
    assert 0 < log.size < len(line("up")) * 40_000


async def test_a_disk_that_hangs_blocks_neither_the_event_loop_nor_the_diagnosis(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    released = threading.Event()
    monkeypatch.setattr(reading, "find_log_files", lambda pattern: released.wait(60) and [])
    monkeypatch.setattr(source_module, "ABANDON_SECONDS", 0.05)
    try:
        with pytest.raises(SourceUnavailable, match="did not finish"):
            await source(tmp_path).logs(WINDOW)
        assert await asyncio.to_thread(lambda: not released.is_set())
    finally:
        released.set()
