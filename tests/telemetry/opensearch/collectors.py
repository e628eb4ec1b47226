"""The same lines of a small shop, as each collector stores them in OpenSearch."""

import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

NOW = datetime(2026, 5, 1, 12, tzinfo=UTC)
EPOCH = "1970-01-01T00:00:00Z"
Document = dict[str, object]

ROUTINE = ("parcel 7 was weighed", "booked a room in Bloomington", '{"level":30,"msg":"label printed"}')
PROBLEMS = {
    "java.lang.NullPointerException": "ERROR",
    "KeyError: 'depot'": "ERROR",
    "fatal error: runtime: out of memory": "FATAL",
    "accept4: too many open files": "INFO",
    '{"level":50,"msg":"scale is offline"}': "ERROR",
    'level=warn msg="scale is slow"': "WARN",
}
"""Lines without a level beside them, and the level that their text shows."""
BY_LEVEL = "label was not printed"
"""An error that none of its words gives away."""


def _exporter(at: str, text: str, is_error: bool) -> Document:
    return {
        "@timestamp": at,
        "observedTimestamp": at,
        "body": text,
        "severity": {"number": 17} if is_error else {},
        "resource": {"service.name": "parcels", "host.name": "node-1", "k8s.pod.name": "parcels-5d9-x"},
        "attributes": {"data_stream": {"dataset": "default", "namespace": "namespace", "type": "record"}},
        "instrumentationScope": {},
    }


def _exporter_of_files(at: str, text: str, is_error: bool) -> Document:
    """Without a parser, a line that was read from a file has no time and no service of its own."""
    resource = {"k8s.deployment.name": "parcels", "k8s.container.name": "server"}
    return {**_exporter(at, text, is_error), "@timestamp": EPOCH, "resource": resource}


def _data_prepper(at: str, text: str, is_error: bool) -> Document:
    return {
        "time": at,
        "observedTime": EPOCH,
        "body": text,
        "severityText": "SEVERE" if is_error else "",
        "severityNumber": 17 if is_error else 0,
        "serviceName": None,
        "traceId": "",
        "resource.attributes.service@name": "parcels",
        "log.attributes.thread@name": "main",
    }


def _fluent_bit(at: str, text: str, is_error: bool) -> Document:
    pod = {"pod_name": "parcels-5d9-x", "container_name": "server", "labels": {"app_kubernetes_io/name": "parcels"}}
    line = {"level": 50, "time": 1777636800000, "msg": text}
    parsed = {"log": json.dumps(line), "log_processed": line} if is_error else {"log": f"{text}\n"}
    return {"@timestamp": at, "time": at, "stream": "stderr", "_p": "F", **parsed, "kubernetes": pod}


def _filebeat(at: str, text: str, is_error: bool) -> Document:
    return {
        "@timestamp": at,
        "message": text,
        "log": {"offset": 120, "file": {"path": "/var/log/parcels.log"}, **({"level": "error"} if is_error else {})},
        "service": {"name": "parcels"},
        "host": {"name": "node-1"},
        "agent": {"type": "filebeat"},
        "ecs": {"version": "8.0.0"},
    }


def _vector(at: str, text: str, is_error: bool) -> Document:
    return {
        "timestamp": at,
        "message": text,
        "source_type": "kubernetes_logs",
        "stream": "stdout",
        "kubernetes": {"container_name": "server", "pod_labels": {"app.kubernetes.io/name": "parcels"}},
        **({"level": "Error"} if is_error else {}),
    }


COLLECTORS: dict[str, Callable[[str, str, bool], Document]] = {
    "ss4o_logs-default-namespace": _exporter,
    "ss4o_logs-files-namespace": _exporter_of_files,
    "logs-otel-v1-2026.05.01": _data_prepper,
    "fluent-bit": _fluent_bit,
    "filebeat-2026.05.01": _filebeat,
    "vector-2026.05.01": _vector,
}
"""By the name of the index."""


def documents(index: str) -> list[Document]:
    """One line a second, from five minutes ago."""
    return [
        COLLECTORS[index]((NOW + timedelta(seconds=number - 300)).isoformat(), text, text == BY_LEVEL)
        for number, text in enumerate((*ROUTINE, *PROBLEMS, BY_LEVEL))
    ]
