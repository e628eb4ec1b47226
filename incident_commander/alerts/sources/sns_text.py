"""Reads plain text that was published to an SNS topic.

Alertmanager's default text is its template `sns.default.message`. Amazon Managed Service for Prometheus indents it.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from itertools import batched, zip_longest

from pydantic import JsonValue

from incident_commander.core.base import JsonObject

from ..parsing.bad_alert import BadAlert, Parsed
from ..parsing.stated import derive_alert_name
from .alertmanager import parse_alertmanager
from .generic import Carrier, read_generic

_HEADING = re.compile(r"^ *Alerts (Firing|Resolved):\n(?= *Labels:\n)", re.MULTILINE)
_SOURCE = re.compile(r"^Source:(?: (\S*))?$", re.MULTILINE)
_PAIR = re.compile(r"^ - (\S+) = ", re.MULTILINE)
_SUBJECT = re.compile(r"\[(?P<status>FIRING|RESOLVED)(?::\d+)?\] +(?P<group>.+)")
"""Alertmanager's default subject, which a custom text usually keeps."""


def read_alertmanager_text(text: str, published_at: datetime, received_at: datetime) -> Parsed | None:
    """Return the alerts in Alertmanager's default text, or None if the text has another form."""
    entries = list(_read_entries(text))
    complete: list[JsonValue] = [entry for entry in entries if entry is not None]
    if not complete:
        return None
    parsed = parse_alertmanager({"alerts": complete}, received_at)
    if len(complete) < len(entries):
        cut_off = BadAlert("Message", text, "the text ends within an alert", "put fewer alerts in one group")
        parsed = replace(parsed, bad=(*parsed.bad, cut_off))
    said_at = min(published_at, received_at)
    alerts = tuple(alert.updated({"source": "sns", "said_at": said_at}) for alert in parsed.alerts)
    return replace(parsed, alerts=alerts)


def read_plain_text(text: str, subject: str, topic_arn: str, published_at: datetime, received_at: datetime) -> Parsed:
    """Return one alert for a text of any form. It is a generic alert, so it ends even if nothing resolves it."""
    name = derive_alert_name({}, subject, text)
    fields: JsonObject = {"id": f"{name}\n{text}", "name": name, "summary": text, "resolves": False}
    if stated := _SUBJECT.fullmatch(name):
        fields |= {"id": stated["group"], "name": stated["group"], "status": stated["status"].lower()}
    parsed = read_generic(fields, "Message", "", Carrier(source=topic_arn, exact_ids=True), received_at)
    said_at = min(published_at, received_at)
    return replace(parsed, alerts=tuple(alert.updated({"said_at": said_at}) for alert in parsed.alerts))


def _read_entries(text: str) -> Iterator[JsonObject | None]:
    """Yield each alert as a webhook has it, or None if its labels were cut off at the size limit of SNS."""
    for status, section in batched(_HEADING.split(text)[1:], 2, strict=True):
        parts = _SOURCE.split(section)
        for block, url in zip_longest(parts[::2], parts[1::2]):
            _, has_labels, content = block.partition("Labels:\n")
            labels, has_annotations, annotations = content.partition("\nAnnotations:\n")
            if has_annotations:
                pairs: JsonObject = {"labels": _read_pairs(labels), "annotations": _read_pairs(annotations)}
                yield {"status": status.lower(), "generatorURL": url, **pairs}
            elif has_labels:
                yield None


def _read_pairs(text: str) -> JsonObject:
    """Read lines such as ` - name = value`. A value can go on for several lines."""
    return {name: value.removesuffix("\n") for name, value in batched(_PAIR.split(text)[1:], 2, strict=True)}
