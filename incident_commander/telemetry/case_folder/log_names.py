"""The names that loggers and collectors give to the parts of a log line. In each list, the first one present counts."""

from .fields import TIMES

PARSED = ("jsonPayload", "log_processed", "json", "structured", "parsed")
"""The objects in which collectors store the fields of a line that they have parsed."""

TEXTS = ("msg", "message", "body", "log", "Message", "Body", "body.text", "short_message", "MESSAGE", "@message")
"""The usual names of the message, which hold text wherever they are used."""
MESSAGES = (
    "msg", "message", "body", "log", "record.message", "text", "event", *TEXTS[4:], "body.stringValue", "body.string",
    "RenderedMessage", "@m", "formattedMessage", "textPayload", "fields.message", "MessageTemplate", "@mt",
)  # fmt: skip
RAW = ("line", "log.original", "event.original")
"""The line as it was written, which counts only if there is no message. `line` is more often a line number."""

LEVEL_NAMES = (
    "severity_text", "severityText", "SeverityText", "severity", "severity.text", "levelname", "level_name", "level",
    "log.level", "loglevel", "log_level", "LogLevel", "Level", "@l", "@level", "lvl", "level.name", "level.label",
    "record.level.name", "error_severity",
)  # fmt: skip
OPENTELEMETRY_NUMBERS = ("severity_number", "severityNumber", "SeverityNumber", "severity.number")
SYSLOG_NUMBERS = ("PRIORITY", "log.syslog.severity.code")
LEVELS = (*LEVEL_NAMES, *OPENTELEMETRY_NUMBERS, "levelno", *SYSLOG_NUMBERS)

LOG_TIMES = (
    *TIMES, "@t", "Timestamp", "asctime", "timeUnixNano", "timeMillis", "instant.epochSecond", "timestamp.seconds",
    "timestampSeconds", "record.time.timestamp", "datetime.date", "__REALTIME_TIMESTAMP", "observedTimeUnixNano",
    "observedTimestamp", "observedTime",
)  # fmt: skip

_APP_LABELS = ("app_kubernetes_io/name", "app.kubernetes.io/name", "app", "k8s-app")
_WORKLOADS = ("deployment", "statefulset", "daemonset", "container")


def _in_resource(name: str) -> tuple[str, ...]:
    """An OpenTelemetry resource attribute, as the Collector's exporters and Data Prepper store it."""
    places = ("resource", "Resource", "resource.attributes", "Attributes")
    return (*(f"{place}.{name}" for place in places), f"resource.attributes.{name.replace('.', '@')}")


LOG_SERVICES = (
    "service", "service.name", "service_name", "serviceName", *_in_resource("service.name"),
    "ServiceName", "Service", "_service", "dd.service", "serviceContext.service", "extra.service", "context.service",
    "fields.service", "attributes.service", "labels.service", "labels.service_name", "record.extra.service",
    *(f"kubernetes.{labels}.{name}" for name in _APP_LABELS for labels in ("labels", "pod_labels")),
    "app", "application", "Application", "Properties.Application", "app_name", "appName", "appname", "_app",
    "labels.app",
    *(name for kind in _WORKLOADS for name in (f"kubernetes.{kind}.name", *_in_resource(f"k8s.{kind}.name"))),
    "kubernetes.container_name", "resource.labels.service_name", "resource.labels.container_name",
    "resource.labels.function_name", "component", "container", "container.name", "container_name", "_container_name",
    "CONTAINER_NAME", "labels.container", "SYSLOG_IDENTIFIER",
)  # fmt: skip
"""What the program calls itself, then its workload, then its container."""
LOGGERS = ("name", "channel", "facility")
"""The service for Pino, Bunyan, Monolog and GELF. Other loggers write the name of a module there."""
HOSTS = ("host.name", "hostname", "host", *_in_resource("host.name"))
