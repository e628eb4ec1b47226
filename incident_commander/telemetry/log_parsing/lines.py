"""Parses one log line of a live source: JSON, logfmt, or text with its level near the beginning."""

from collections.abc import Mapping
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord

from ..fields import SERVICES, TIMES, Fields, find_field_name
from .records import parse_line_fields, read_fields


def read_line(
    line: str, at: datetime, service: ServiceName, source: str = "", around: Mapping[str, JsonValue] | None = None
) -> LogRecord:
    """Convert a line of a service's output to a log record.

    Args:
        around: The fields that a collector stored with the line. They may contain its level and its error.
    """
    fields: Fields = parse_line_fields(line) or {"message": line.strip()}
    used = (find_field_name(fields, SERVICES), find_field_name(fields, TIMES))
    record = read_fields(fields, at, service, source, used, around)
    if record.message:
        return record
    # Without a message or an error, the fields are all that the line says.
    return read_fields({**fields, "msg": line.strip()}, at, service, source, used, around)
