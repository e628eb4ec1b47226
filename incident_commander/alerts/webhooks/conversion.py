"""Converts a webhook body into alerts in the `generic` format, according to the sender file.

If an expression fails, the alert is still created. The affected field is omitted, and a note is added.
"""

import hashlib
import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import islice

from pydantic import JsonValue

from incident_commander.core.alert import SEVERITIES

from ..parsing.fields import convert_json_to_text
from ..parsing.limits import MAX_LABELS, MAX_NAME_CHARACTERS
from ..parsing.lists import read_list
from ..parsing.tags import parse_tags
from ..words.severity import find_stated_severity
from .expressions import Expression, ExpressionFailed
from .sender_file import AlertFields, Sender, WebhookVariant

Fields = dict[str, JsonValue]

TEST_LABELS = {"alertname": "TestAlert", "origin": "test button"}
"""The labels that mark a test alert, as defined in `heartbeats.toml`. Test alerts end automatically."""

_SAME_NAME = ("service", "environment", "summary", "url", "starts_at", "ends_at", "tags", "details")
"""The keys of `[alert]` whose values are copied unchanged to the generic field of the same name."""


@dataclass(frozen=True, slots=True)
class RecognisedSender:
    """The sender that a webhook body was matched to.

    Attributes:
        doubt: Why the sender's `when` condition could not be evaluated. Empty if the match is certain.
    """

    sender: Sender
    doubt: str = ""


def recognise_sender(body: JsonValue, senders: Iterable[Sender]) -> RecognisedSender | None:
    """Return the first sender that matches a body.

    If no sender matches, return a sender whose `when` condition could not be evaluated. If there is no such sender
    either, return None.
    """
    doubtful = None
    for sender in senders:
        if next(find_missing_sender_fields(sender, body), None) is None:
            try:
                if sender.when is None or _holds(sender.when.value(body, body)):
                    return RecognisedSender(sender)
            except ExpressionFailed as error:
                doubtful = doubtful or RecognisedSender(
                    sender, f"{sender.file.path.name}: `when` failed on this body: {error}"
                )
    return doubtful


def find_missing_sender_fields(sender: Sender, body: JsonValue) -> Iterator[str]:
    """Yield the fields in the sender's `recognise` list that are missing from a body. A null field counts as present.

    If the body is a list that the sender's `each` expression accepts, its first entry is checked instead.
    """
    if isinstance(body, list) and body and _holds(_Entry(sender, body, body, []).value("each", sender.each)):
        body = body[0]
    for field in sender.recognise:
        inside = body
        for name in (field,) if isinstance(body, dict) and field in body else field.split("."):
            if not isinstance(inside, dict) or name not in inside:
                yield field
                break
            inside = inside[name]


def convert_webhook_body(sender: Sender, body: JsonValue, notes: list[str]) -> list[Fields]:
    """Convert a body into alerts in the generic format. If the sender file ignores an alert, a note is added instead.

    Raises:
        TooManyAlerts: The body has more alerts than are allowed in one request.
    """
    entries = [body]
    if sender.each is not None:
        listed = _Entry(sender, body, body, notes).value("each", sender.each)
        if isinstance(listed, list):
            entries = read_list(listed, "body")
        elif isinstance(listed, dict):
            entries = [listed]
        else:
            notes.append(f"{sender.file.path.name}: `each` found no list, so the whole body was read as one alert")
    converted = (_Entry(sender, entry, body, notes).converted() for entry in entries)
    return [fields for fields in converted if fields is not None]


@dataclass(frozen=True, slots=True)
class _Entry:
    """One alert within a webhook body. If the body contains only one alert, `data` is the whole body."""

    sender: Sender
    data: JsonValue
    body: JsonValue
    notes: list[str]

    def converted(self) -> Fields | None:
        sender, variant = self.sender, self._variant()
        if variant is not None and variant.ignore:
            self.notes.append(f"This message from {sender.name} was ignored. {variant.ignore}")
            return None
        alert = sender.alert if variant is None else _overridden(sender.alert, variant.alert)
        source = sender.name.lower() if sender.source is None else sender.source
        if variant is not None and variant.test:
            summary = self.value("variants.alert.summary", variant.alert.summary) or f"A test from {sender.name}"
            return {"labels": {**TEST_LABELS, "instance": sender.name}, "summary": summary, "source": source}
        expires_after = (variant and variant.expires_after) or sender.expires_after
        status = self._word(self.value("alert.status", alert.status), ("firing", "resolved", "unchanged"))
        if status == "unchanged":
            self.notes.append(f"This message from {sender.name} does not say whether the alert is firing.")
            return None
        links = {f"{name}_url": link for name, link in self._table("links", alert.links).items()}
        annotations: Fields = {**self._table("annotations", alert.annotations), **links, "source": sender.name.lower()}
        if variant is not None and variant.note:
            self.notes.append(variant.note)
            annotations["note"] = variant.note
        fields: Fields = {
            **{key: self._field(key, getattr(alert, key)) for key in _SAME_NAME},
            "source": source,
            "id": _as_id(self._field("id", alert.id)),
            "earlier_id": _as_id(self._field("earlier_id", alert.earlier_id)),
            "name": convert_json_to_text(self._field("title", alert.title)).strip(),
            "status": status,
            "severity": self._word(self._field("severity", alert.severity), SEVERITIES),
            "labels": self._labels(alert),
            "annotations": annotations,
            **({"expires_after": expires_after} if expires_after else {"resolves": True}),
        }
        if sender.default_severity and not fields["severity"]:
            fields["severity"] = _severity_besides(fields) or sender.default_severity
        if not status and not fields["ends_at"]:
            fields["status"] = "firing"  # otherwise the generic format would look for a status in the title
        if not fields["id"] and (alert.id is not None or not fields["name"]):
            fields |= self._without_identity(bool(fields["name"]))
        return {name: value for name, value in fields.items() if value not in (None, "", [], {})}

    def value(self, key: str, expression: Expression | None) -> JsonValue:
        try:
            return None if expression is None else expression.value(self.data, self.body)
        except ExpressionFailed as error:
            self.notes.append(f"{self.sender.file.path.name}: `{key}` failed on this body and was left out: {error}")
            return None

    def _field(self, key: str, expression: Expression | None) -> JsonValue:
        """Evaluate a key of `[alert]`.

        A result of False, which `condition && value` can produce, is treated as missing.
        """
        value = self.value(f"alert.{key}", expression)
        return None if value is False else value

    def _variant(self) -> WebhookVariant | None:
        for number, variant in enumerate(self.sender.variants):
            if _holds(self.value(f"variants.{number}.when", variant.when)):
                return variant
        return None

    def _table(self, key: str, expressions: Mapping[str, Expression]) -> Fields:
        values = {name: self._field(f"{key}.{name}", each) for name, each in expressions.items()}
        return {name: value for name, value in values.items() if value not in (None, "", [], {})}

    def _labels(self, alert: AlertFields) -> Fields:
        named, every = self._table("labels", alert.labels), self.value("alert.all_labels", alert.all_labels)
        others = islice(every.items(), MAX_LABELS // 2) if isinstance(every, dict) else ()
        return {**dict(others), **named}

    def _word(self, value: JsonValue, meanings: Iterable[str]) -> str:
        """Translate a sender-specific status or severity word.

        Other words are returned unchanged and are looked up in the shared tables later.
        """
        word = convert_json_to_text(value)
        for meaning, words in self.sender.words.items():
            if meaning in meanings and word.casefold() in (convert_json_to_text(each).casefold() for each in words):
                return meaning
        return word

    def _without_identity(self, has_title: bool) -> Fields:
        """Return the fallback fields for an alert without an ID.

        If the alert also has no title, a hash of the body distinguishes it from other alerts.
        """
        if has_title:
            self.notes.append(
                f"{self.sender.file.path.name}: `alert.id` found nothing, so the title identifies the alert"
            )
            return {}
        self.notes.append(f"{self.sender.file.path.name}: `alert.id` and `alert.title` found nothing in this body")
        text = convert_json_to_text(self.data)
        digest = hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()
        return {"id": digest, "name": f"Alert from {self.sender.name}", "annotations": {"body": text}}


def _severity_besides(fields: Fields) -> str | None:
    """Return the severity that an alert's tags, labels or title specify."""
    pairs = (pair for key in ("details", "tags", "labels") for pair in islice(parse_tags(fields[key]), MAX_LABELS))
    texts = {name[:100]: convert_json_to_text(value)[:100] for name, value in pairs}
    return find_stated_severity(texts | {"alertname": convert_json_to_text(fields["name"])[:MAX_NAME_CHARACTERS]})


def _overridden(alert: AlertFields, changes: AlertFields) -> AlertFields:
    return alert.model_copy(update={key: getattr(changes, key) for key in changes.model_fields_set})


def _as_id(value: JsonValue) -> str:
    """Convert an ID to a string. A list or object counts as an ID if at least one of its values is not empty."""
    if not isinstance(value, list | dict):
        return convert_json_to_text(value).strip()
    parts = value if isinstance(value, list) else value.values()
    try:
        return json.dumps(value, sort_keys=True) if any(part not in (None, "", [], {}) for part in parts) else ""
    except RecursionError:
        return ""


def _holds(value: JsonValue) -> bool:
    """Return whether a value is truthy in JMESPath, where the number 0 is also true."""
    return value is not False and value not in (None, "", [], {})
