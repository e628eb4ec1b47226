"""Accepts alerts from any tool. Supports a simple JSON format, the field names of common tools, and CloudEvents."""

from dataclasses import replace

from pydantic import JsonValue

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import JsonObject

from ..parsing.bad_alert import BadAlert, Parsed, TooManyAlerts, WrongContentType
from ..webhooks.conversion import recognise_sender
from .cloud_events import BATCH, HEADER, STRUCTURED, parse_binary_cloud_event, parse_cloud_event, parse_cloud_events
from .endpoint import AlertEndpoint, Post
from .generic import parse_generic, read_webhook

_TEXT: JsonObject = {"type": ["string", "null"]}
_TIME: JsonObject = {"type": ["string", "null"], "format": "date-time"}
_TEXTS: JsonValue = {"type": ["object", "null"], "additionalProperties": {"type": "string"}}
_ALERT: JsonValue = {
    "type": "object",
    "properties": {
        "id": {**_TEXT, "description": "Your own ID for the alert. If it is omitted, the labels identify the alert."},
        "source": {**_TEXT, "description": "The system that the ID belongs to; IDs must be unique within it."},
        "name": {**_TEXT, "description": "The name of the rule or check. It is required unless the alert has an ID."},
        "service": _TEXT,
        "environment": {**_TEXT, "description": "The environment, such as `production`."},
        "severity": {**_TEXT, "description": f"One of {', '.join(SEVERITIES)}, or a monitoring tool's equivalent."},
        "status": {**_TEXT, "description": "`firing` (the default), `resolved`, or a monitoring tool's equivalent."},
        "labels": _TEXTS,
        "annotations": _TEXTS,
        "summary": _TEXT,
        "starts_at": {**_TIME, "description": "When the alert started. Defaults to the current time."},
        "ends_at": {**_TIME, "description": "When the alert was resolved, or when it expires unless it is sent again."},
        "url": {**_TEXT, "description": "A link to more details."},
        "expires_after": {
            "type": ["string", "number", "null"],
            "description": "How long the alert fires if it is never resolved, such as `4h` or a number of seconds.",
        },
        "resolves": {"type": ["boolean", "null"], "description": "Whether the sender will resolve the alert."},
    },
    "example": {
        "id": "disk-7",
        "name": "DiskAlmostFull",
        "service": "checkout",
        "severity": "high",
        "summary": "97 % of /var is used",
    },
}
_ALERTS: JsonValue = {
    "anyOf": [
        _ALERT,
        {
            "type": "object",
            "required": ["alerts"],
            "properties": {"alerts": {"type": "array", "items": _ALERT}},
        },
    ]
}
_CLOUD_EVENT: JsonValue = {
    "type": "object",
    "required": ["specversion", "id", "source", "type", "data"],
    "properties": {
        "specversion": {"type": "string", "enum": ["1.0"]},
        "id": {"type": "string", "minLength": 1},
        "source": {"type": "string", "minLength": 1},
        "type": {"type": "string", "minLength": 1},
        "time": _TIME,
        "data": _ALERTS,
    },
}


def _read(post: Post) -> Parsed:
    own = recognise_sender(post.body, post.senders)
    if own is None:
        return _read_built_in(post)
    if own.doubt:
        # A condition that fails must neither take the alerts of other senders nor lose those of its own.
        try:
            parsed = _read_built_in(post)
        except TooManyAlerts:
            raise
        except BadAlert:
            parsed = read_webhook(own.sender, post.body, post.received_at)
        return replace(parsed, notes=(own.doubt, *parsed.notes))
    return read_webhook(own.sender, post.body, post.received_at)


def _read_built_in(post: Post) -> Parsed:
    body, headers, now = post.body, post.headers, post.received_at
    kind = headers.get("content-type", "").partition(";")[0].strip().lower()
    # Many senders use `application/json` for all JSON.
    if kind == STRUCTURED or (isinstance(body, dict) and {"specversion", "data"} <= body.keys()):
        return parse_cloud_event(body, now)
    if kind == BATCH or (isinstance(body, list) and body and isinstance(body[0], dict) and "specversion" in body[0]):
        return parse_cloud_events(body, now)
    if kind.startswith("application/cloudevents"):
        remedy = f"send {STRUCTURED}, {BATCH}, or binary mode with JSON data"
        raise WrongContentType("Content-Type", kind, "CloudEvents are not supported in this format", remedy)
    if f"{HEADER}specversion" in headers:
        return parse_binary_cloud_event(headers, body, now)
    return parse_generic(body, now)


ENDPOINT = AlertEndpoint(
    path="/api/alerts/generic",
    takes="alerts from any other tool",
    about=f"If the `{HEADER}specversion` header is present, the body is the data of a CloudEvent in binary mode.",
    bodies={
        "application/json": _ALERTS,
        STRUCTURED: _CLOUD_EVENT,
        BATCH: {"type": "array", "items": _CLOUD_EVENT},
    },
    read=_read,
)
