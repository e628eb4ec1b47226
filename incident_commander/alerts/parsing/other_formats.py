"""Recognises a body that was sent to the wrong endpoint, so that the error can name the correct endpoint."""

from collections.abc import Mapping

from pydantic import JsonValue

from ..deployments import detect_deployment_tool
from ..webhooks.conversion import recognise_sender
from ..webhooks.sender_file import load_built_in_senders
from .bad_alert import BadAlert

_BY_FIELD = (
    ("TopicArn", "an SNS envelope", "/api/alerts/sns"),
    ("event_action", "a PagerDuty event", "/v2/enqueue"),
    ("routing_key", "a PagerDuty change event", "/v2/change/enqueue"),
    ("specversion", "a CloudEvent", "/api/alerts/generic with `Content-Type: application/cloudevents+json`"),
)
"""The fields by which a body's format is recognised, each with the name of the format and its endpoint.

The first of these fields that the body contains determines the format.
"""


def build_wrong_endpoint_error(body: JsonValue, expected: str) -> BadAlert:
    """Return the error for a body that was sent to the wrong endpoint.

    The error identifies the format and the correct endpoint if they are known.

    Args:
        expected: A description of what this endpoint accepts, worded to follow "send".
    """
    what, remedy = recognise_body_format(body)
    return BadAlert("body", body, f"this is {what}", remedy or f"send {expected}")


def recognise_body_format(body: JsonValue) -> tuple[str, str]:
    """Return a description of a body's format and advice on where to send it.

    The advice is empty if the format is unknown.
    """
    if isinstance(body, list):
        return _recognise_list(body)
    if not isinstance(body, dict):
        return "not an object", ""
    if tool := detect_deployment_tool(body):
        return f"a deployment webhook of {tool}, which reports changes", "send it to /v2/change/enqueue"
    if "Records" in body:
        return _records(body["Records"])
    if isinstance(kind := body.get("detail-type"), str):
        return f"EventBridge's event {kind[:60]!r}", "send it to /api/alerts/eventbridge"
    for field, what, endpoint in _BY_FIELD:
        if field in body:
            return what, f"send it to {endpoint}"
    if "AlarmName" in body:
        return "a CloudWatch alarm without its SNS envelope, so it is not signed", (
            "switch raw message delivery off for this subscription"
        )
    if isinstance(alerts := body.get("alerts"), list):
        if alerts and isinstance(alerts[0], dict) and "name" in alerts[0]:
            return "a list of alerts", "send it to /api/alerts/generic"
        return "the webhook of Alertmanager or Grafana", "send it to /api/alerts/alertmanager"
    if (known := recognise_sender(body, load_built_in_senders())) and not known.doubt:
        return f"a webhook of {known.sender.name}", "send it to /api/alerts/generic"
    if _has_labels(body):
        return (
            "a single alert",
            "send it to /api/v2/alerts inside a JSON array, or to /api/alerts/generic with a `name`",
        )
    if isinstance(body.get("name"), str):
        return "a single alert", "send it to /api/alerts/generic"
    return "a message of an unknown format", ""


def _recognise_list(body: list[JsonValue]) -> tuple[str, str]:
    first = body[0] if body else None
    if isinstance(first, dict) and "specversion" in first:
        return "a batch of CloudEvents", (
            "send it to /api/alerts/generic with `Content-Type: application/cloudevents-batch+json`"
        )
    if _has_labels(first):
        return "a list of alerts, as Prometheus and amtool send it", "send it to /api/v2/alerts"
    return "a list, not one object", ""


def _has_labels(value: JsonValue) -> bool:
    return isinstance(value, dict) and isinstance(value.get("labels"), dict) and "name" not in value


def _records(records: JsonValue) -> tuple[str, str]:
    first = records[0] if isinstance(records, list) and records else None
    fields: Mapping[str, JsonValue] = first if isinstance(first, dict) else {}
    source = fields.get("EventSource", fields.get("eventSource"))
    if source == "aws:sns":
        return "an SNS notification in Lambda's event format, whose signature cannot be checked", (
            "subscribe /api/alerts/sns directly to the topic, over HTTPS and without raw message delivery"
        )
    if source == "aws:sqs":
        return "a batch of SQS messages in Lambda's event format, which no endpoint accepts", (
            "subscribe /api/alerts/sns to the topic, or let an EventBridge rule post to /api/alerts/eventbridge"
        )
    named = f" of {source[:60]!r}" if isinstance(source, str) else ""
    return f"a batch of records{named} in Lambda's event format, which no endpoint accepts", ""
