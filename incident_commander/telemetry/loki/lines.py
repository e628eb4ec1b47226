"""Turns the lines of a Loki stream into log records: JSON, logfmt or text, with the stream's labels."""

from collections.abc import Iterator
from dataclasses import replace

from ...domain.base import ServiceName
from ...domain.telemetry import LogRecord
from ..case_folder.fields import moment
from ..case_folder.log_levels import LEVELS, stated_level
from ..log_line import read_line
from .client import Stream

DETECTED = "detected_level"
"""The level that Loki 3 finds in a line itself, if the sender gave none."""

_NO_LEVEL = ("", "unknown")


def read_stream(stream: Stream, service: ServiceName, source: str) -> Iterator[LogRecord]:
    """The records of a stream; lines without a valid time are left out."""
    level = next((name for name in (*LEVELS, DETECTED) if stream.labels.get(name, "").lower() not in _NO_LEVEL), "")
    labels = tuple((name, value) for name, value in stream.labels.items() if name not in (level, DETECTED))
    stated = stated_level({"level" if level == DETECTED else level: stream.labels[level]}) if level else None
    for written, line in stream.values:
        at = moment(written)
        if at is None:
            continue
        record = read_line(line, at, service, source)
        known = {name for name, _ in record.attributes}
        yield replace(
            record,
            level=stated or record.level,
            attributes=(*record.attributes, *(each for each in labels if each[0] not in known)),
        )
