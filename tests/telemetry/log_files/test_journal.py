"""The entries of systemd units are read with the real `journalctl`, from a journal file that the tests write."""

import shlex
import shutil
import struct
import subprocess
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Window
from incident_commander.telemetry.log_files import service_logs as reading
from incident_commander.telemetry.log_files import source as source_module
from incident_commander.telemetry.log_files.source import LogFilesSource
from incident_commander.telemetry.topology_file import ServiceFacts

from .logs import AT, WINDOW, messages, reasons

WRITER = shutil.which("systemd-journal-remote", path="/usr/lib/systemd:/lib/systemd")
JOURNALCTL = shutil.which("journalctl")
Install = Callable[[str], None]


def units(*names: str) -> LogFilesSource:
    return LogFilesSource({"web": ServiceFacts(journal=names)}, Path())


@pytest.fixture
def install(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Install:
    """Return a function that makes a shell script the only `journalctl` on the search path."""
    monkeypatch.setenv("PATH", str(tmp_path))

    def write(script: str) -> None:
        (tmp_path / "journalctl").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "journalctl").chmod(0o755)

    return write


@pytest.fixture
def journal(external_programs: None, tmp_path: Path, install: Install) -> None:
    if not WRITER or not JOURNALCTL:
        pytest.skip("journalctl or systemd-journal-remote is missing; install the package systemd-journal-remote")
    entries = [
        (-1801, "web", 3, b"too old"),
        (-1800, "web", 6, b"started"),
        (0, "other", 3, b"another unit"),
        (1, "web", 3, b"no luck \xff"),
        (20, "web", 6, b"Traceback (most recent call last):"),
        (20, "web", 6, b'  File "cart.py", line 3, in add'),
        (20, "web", 6, b"KeyError: 7"),
        (30, "web", 6, b'{"level": "warn", "msg": "slow"}'),
        (40, "web", 6, b"long " * 1000),
        (1800, "web", 3, b"too new"),
    ]
    export = b"".join(
        f"__REALTIME_TIMESTAMP={int(AT.timestamp() + at) * 10**6 + number}\n__MONOTONIC_TIMESTAMP={number + 1}\n"
        f"_BOOT_ID={'1' * 32}\n_SYSTEMD_UNIT={unit}.service\nSYSLOG_IDENTIFIER=app\nPRIORITY={priority}\n".encode()
        + b"MESSAGE\n%b%b\n\n" % (struct.pack("<Q", len(message)), message)
        for number, (at, unit, priority, message) in enumerate(entries)
    )
    file = tmp_path / "test.journal"
    subprocess.run([WRITER, f"--output={file}", "-"], input=export, check=True, capture_output=True)
    install(f'exec {JOURNALCTL} --file={shlex.quote(str(file))} "$@"')


@pytest.mark.usefixtures("journal")
async def test_the_entries_of_a_unit_are_read_with_their_levels() -> None:
    records = await units("web.service").logs(WINDOW)
    assert [(record.level, record.message) for record in records] == [
        ("INFO", "app: started"),
        ("ERROR", "app: no luck \ufffd"),
        ("ERROR", 'app: Traceback (most recent call last):\n  File "cart.py", line 3, in add\nKeyError: 7'),
        ("WARN", "slow"),
        ("INFO", "app:" + " long" * 1000),
    ]
    assert (records[0].at.replace(microsecond=0), records[0].source, reasons(records)) == (
        WINDOW.start,
        "the journal",
        [],
    )


@pytest.mark.usefixtures("journal")
async def test_a_busy_period_is_cut_without_hiding_the_others(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reading, "MAX_WINDOW_BYTES", 5500 * reading.PARTS)
    records = await units("web").logs(WINDOW)
    assert [message[:12] for message in messages(records)] == ["app: started", "app: long lo"]
    assert reasons(records) == ["the journal of web has too many entries in the time range, so it was sampled"]


@pytest.mark.usefixtures("journal")
async def test_the_check_names_a_unit_without_entries() -> None:
    assert (await units("web.service").check()).state == "ok"
    state = await units("web.service", "wbe.service").check()
    assert state.state == "degraded"
    assert "the journal of wbe.service cannot be read: it has no entries" in state.detail


@pytest.mark.usefixtures("external_programs")
async def test_a_machine_without_a_journal_is_reported(tmp_path: Path, install: Install) -> None:
    if not JOURNALCTL:
        pytest.skip("journalctl is missing; install the package systemd")
    install(f'exec {JOURNALCTL} --directory={shlex.quote(str(tmp_path))} "$@"')
    with pytest.raises(SourceUnavailable, match=r"the journal of web\.service cannot be read: it has no entries"):
        await units("web.service").logs(WINDOW)


@pytest.mark.usefixtures("journal")
async def test_a_unit_that_was_quiet_is_no_gap() -> None:
    later = Window(start=AT + timedelta(hours=2), end=AT + timedelta(hours=3))
    assert await units("web.service").logs(later) == ()


@pytest.mark.usefixtures("external_programs")
async def test_a_unit_is_one_argument_and_journalctl_gets_no_secrets(
    tmp_path: Path, install: Install, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("IC_LOKI_TOKEN", "secret")
    install(f'printf "%s\\n" "$@" "token=$IC_LOKI_TOKEN" > {tmp_path}/given')
    await units("--a b; $c").check()
    assert (tmp_path / "given").read_text().splitlines()[-3:] == ["--unit=--a b; $c", "--lines=1", "token="]


@pytest.mark.usefixtures("external_programs")
@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("", "No such file or directory"),
        (
            "echo 'No journal files were opened due to insufficient permissions.' >&2; exit 1",
            "insufficient permissions",
        ),
        ("exit 0", "it has no entries"),  # as journalctl does without a journal, or without the right to read it
        ("echo nonsense", "cannot be read"),
    ],
)
async def test_a_failure_of_journalctl_is_reported(install: Install, script: str, reason: str) -> None:
    if script:
        install(script)
    with pytest.raises(SourceUnavailable, match=reason) as caught:
        await units("web.service").logs(WINDOW)
    assert "systemd-journal" in caught.value.gap.remedy


@pytest.mark.usefixtures("external_programs")
async def test_journalctl_is_stopped_at_the_time_limit(install: Install, monkeypatch: pytest.MonkeyPatch) -> None:
    install("exec /bin/sleep 600")
    monkeypatch.setattr(source_module, "READ_SECONDS", 0.2)
    with pytest.raises(SourceUnavailable, match=r"did not finish in time|not enough time"):
        await units("web.service").logs(WINDOW)
