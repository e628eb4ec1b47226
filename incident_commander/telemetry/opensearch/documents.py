"""Parses an OpenSearch or Elasticsearch log document, regardless of which collector wrote it."""

from collections.abc import Mapping

from pydantic import JsonValue

from incident_commander.core.telemetry import LogRecord

from ..fields import Fields, flatten_fields, parse_time_field
from ..log_parsing.field_names import HOSTS, LOGGERS, PARSED
from ..log_parsing.records import find_service_field, find_time_field, is_line, read_fields, unwrap_nested_lines

UNUSED = (
    "agent", "ecs", "input", "data_stream", "elastic_agent", "host.ip", "host.mac", "host.os", "kubernetes.annotations",
    "kubernetes.namespace_labels", "kubernetes.node.labels",
)  # fmt: skip
"""The fields that are ignored because they describe the log collector or the machine."""


def convert_log_document(document: Mapping[str, JsonValue], indexed: JsonValue, source: str) -> LogRecord | None:
    """Convert a document to a log record. Return None if it has no time or its service cannot be identified.

    Args:
        indexed: The time that the server indexed. It takes precedence over the document's own time, which can be in any
            format.
    """
    fields: Fields = dict(document)
    # Pino and Bunyan always write their host too, and their `name` is the service.
    is_named = any("pid" in named and "hostname" in named for _, named in unwrap_nested_lines(fields))
    owner, service = find_service_field(fields, *((LOGGERS, HOSTS) if is_named else (HOSTS, LOGGERS)))
    clock, written = find_time_field(fields)
    at = parse_time_field(indexed) or written
    if at is None or service is None:
        return None
    # Attributes get dotted names, but a line that the collector has parsed is read as a line.
    inner = {name: value for name, value in fields.items() if name in (*PARSED, "message", "body") and is_line(value)}
    outer = flatten_fields({name: value for name, value in fields.items() if name not in inner})
    return read_fields({**dict(outer), **inner}, at, service, source, (owner, clock, *inner))
