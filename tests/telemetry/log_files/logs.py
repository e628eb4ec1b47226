"""Helpers that write logs and read them through the source."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

from incident_commander.core.telemetry import Incomplete, LogRecord, Window
from incident_commander.telemetry.log_files.source import LogFilesSource
from incident_commander.telemetry.topology_file import ServiceFacts

AT = datetime(2024, 3, 7, 9, 30, 5, tzinfo=UTC)
WINDOW = Window(start=AT - timedelta(minutes=30), end=AT + timedelta(minutes=30))


def line(text: str, seconds: float = 0) -> bytes:
    """Return a log line that was written some seconds after `AT`."""
    return f"{AT + timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ} {text}\n".encode()


def source(folder: Path, *patterns: str) -> LogFilesSource:
    return LogFilesSource({"web": ServiceFacts(logs=patterns or ("*.log",))}, folder)


async def read(folder: Path, content: str | bytes, window: Window = WINDOW) -> tuple[LogRecord, ...]:
    """Write one log file, and return its records."""
    (folder / "web.log").write_bytes(content.encode() if isinstance(content, str) else content)
    return await source(folder).logs(window)


def messages(records: tuple[LogRecord, ...]) -> list[str]:
    return [record.message for record in records]


def reasons(records: tuple[LogRecord, ...]) -> list[str]:
    return [gap.reason for gap in records.gaps] if isinstance(records, Incomplete) else []
