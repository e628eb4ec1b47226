"""Reads a log document in the forms that common collectors give it.

Known are the Elastic Common Schema (Filebeat, Elastic Agent), Fluent Bit and Fluentd, Logstash, and OpenTelemetry.
"""

from collections.abc import Mapping
from datetime import datetime

from pydantic import JsonValue

from ...domain.base import ServiceName
from ...domain.telemetry import LogRecord
from ..case_folder.fields import Fields, moment, name_of, service
from ..case_folder.log_fields import flat, read_fields

TIME = "@timestamp"
MESSAGES = ("message", "msg", "log", "body", "body.text", "body.string", "log.original", "event.original")
SEARCHED = ("message", "msg", "log", "body", "body.text", "body.string", "error.message", "error", "exception")
"""Those of them that are indexed."""
LEVELS = (
    "log.level", "level", "severity", "severity_text", "severityText", "severity.text", "loglevel", "log_level",
    "levelname", "lvl",
)  # fmt: skip
SERVICES = (
    "service.name", "service_name", "serviceName", "service", "resource.attributes.service.name",
    "resource.attributes.service@name",
    "kubernetes.labels.app_kubernetes_io/name", "kubernetes.labels.app.kubernetes.io/name", "kubernetes.labels.app",
    "kubernetes.labels.k8s-app", "kubernetes.deployment.name", "kubernetes.statefulset.name",
    "kubernetes.container.name", "kubernetes.container_name", "container.name", "container_name", "container",
    "app", "application", "app_name", "host.name", "hostname", "host",
)  # fmt: skip
"""The fields that may name the service; the first one present counts."""
UNUSED = (
    "agent", "ecs", "input", "data_stream", "elastic_agent", "host.ip", "host.mac", "host.os", "kubernetes.annotations",
    "kubernetes.namespace_labels", "kubernetes.node.labels",
)  # fmt: skip
"""Fields about the collector and the machine, which are not read."""

NUMBERS = ("40", "50", "60")
"""The levels of warnings and errors in Bunyan and Pino for Node.js."""


def record_of(document: Mapping[str, JsonValue], indexed: JsonValue, source: str) -> LogRecord | None:
    """The record of a document; None if it has no time, or nothing that names its service.

    Args:
        indexed: The time that the server has indexed; it is preferred, because a document may spell it in any format.
    """
    fields: Fields = dict(flat(document))
    at: datetime | None = moment(indexed) or moment(fields.get(TIME))
    owner = next((name for name in SERVICES if service(fields.get(name)) is not None), "")
    named: ServiceName | None = service(fields.get(owner))
    if at is None or named is None:
        return None
    # The fields are passed under one name each, since the collectors' names for them differ from the loggers'.
    message, level = name_of(fields, MESSAGES), name_of(fields, LEVELS)
    rest = {name: value for name, value in fields.items() if name not in (TIME, owner, message, level)}
    said = fields.get(message)
    line = {**rest, "severity_text": fields.get(level), "msg": said.strip() if isinstance(said, str) else said}
    return read_fields(line, at, named, source, ("severity_text", "msg"))
