"""Parses one log line of a live source: JSON, logfmt, or text with its level near the beginning."""

from datetime import datetime

from ..domain.base import ServiceName
from ..domain.telemetry import LogRecord
from .case_folder.fields import SERVICES, TIMES, Fields, name_of
from .case_folder.log_fields import fields_in, read_fields


def read_line(line: str, at: datetime, service: ServiceName, source: str = "") -> LogRecord:
    """The record of a line that a service wrote."""
    fields: Fields = fields_in(line) or {"message": line.strip()}
    used = (name_of(fields, SERVICES), name_of(fields, TIMES))
    record = read_fields(fields, at, service, source, used)
    # Without a message or an error, the fields are all that the line says.
    return record if record.message else read_fields({**fields, "msg": line.strip()}, at, service, source, used)
