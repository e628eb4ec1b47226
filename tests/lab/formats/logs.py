"""Scores how the logs of real programs are read, with nothing configured but their paths."""

import asyncio
import os
import shutil
import time
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from unittest.mock import patch

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.telemetry import Window
from incident_commander.telemetry.log_files.source import LogFilesSource
from incident_commander.telemetry.topology_file import TopologyFile

FOLDER = Path(__file__).with_name("logs")
EXPECTED = tomllib.loads((FOLDER / "expected.toml").read_text())["logs"]
MAX_TIME_ERROR = timedelta(seconds=2)
"""The expected times are whole seconds, and a program may write an entry a moment after it has stamped it."""
LEVELS = {"error": {"ERROR", "FATAL"}, "routine": {"DEBUG", "INFO"}}


@dataclass(frozen=True)
class LogScore:
    """The result for one log. A mistake is an expected entry that is missing, or has a wrong time or level."""

    name: str
    mistakes: tuple[str, ...]
    gaps: tuple[str, ...]

    @property
    def is_right(self) -> bool:
        return not self.mistakes

    @property
    def is_misread_in_silence(self) -> bool:
        return bool(self.mistakes) and not self.gaps


def score_log(name: str, scratch: Path) -> LogScore:
    """Read a log as a diagnosis would that began a minute after the log was last written."""
    expected = EXPECTED[name]
    modified = expected["modified"]
    copy = shutil.copy(FOLDER / f"{name}.log", scratch)
    os.utime(copy, (modified.timestamp(), modified.timestamp()))
    topology = scratch / f"{name}.toml"
    topology.write_text(f'[services.app]\nlogs = "{name}.log"\n')
    with _server_zone(expected["server_zone"]):
        window = Window(start=modified - timedelta(minutes=45), end=modified + timedelta(minutes=1))
        records, gaps = _read(TopologyFile(topology), window)
    mistakes = (_mistake(entry, records) for entry in expected["entries"])
    return LogScore(name, tuple(filter(None, mistakes)), tuple(gap.reason.replace(str(scratch), "") for gap in gaps))


@contextmanager
def _server_zone(zone: str) -> Iterator[None]:
    try:
        with patch.dict(os.environ, TZ=zone):
            time.tzset()
            yield
    finally:
        time.tzset()


def _read(topology: TopologyFile, window: Window):
    try:
        records = asyncio.run(LogFilesSource(topology.services, topology.folder).logs(window))
    except SourceUnavailable as error:
        return (), error.gaps
    return records, getattr(records, "gaps", ())


def _mistake(entry, records) -> str:
    text = redact_text(entry["contains"])  # log lines are masked as they are read
    matching = [each for each in records if text in each.message or any(text in value for _, value in each.attributes)]
    on_time = [each for each in matching if abs(each.at - entry["at"]) <= MAX_TIME_ERROR]
    if not matching:
        return f"{text!r} is missing"
    if not on_time:
        return f"{text!r} is at {matching[0].at:%H:%M:%S} instead of {entry['at']:%H:%M:%S}"
    if not any(each.level in LEVELS[entry["level"]] for each in on_time):
        return f"{text!r} is {on_time[0].level} instead of {entry['level']}"
    return ""
