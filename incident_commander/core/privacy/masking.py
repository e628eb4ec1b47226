"""Applies the redactor to alerts and to stored documents.

An alert's placeholders contain a keyed digest of their value, as in `[hidden-1a2b3c4d]`. Two alerts that differ only
in a masked value therefore still differ, and two that share one are still related.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from pydantic import JsonValue

from ..alert import DECLARED_SOURCE, Alert
from ..base import JsonObject
from ..event import EventKind
from .redaction import (
    Substitute,
    is_identifier,
    keep_names_readable,
    redact_mapping,
    redact_secrets,
    redact_text,
    restore_redacted_values,
)
from .secret_names import is_secret_field
from .webhook_urls import hide_earlier_webhook_urls

Identify = Callable[[str], str]
"""Returns eight hex digits that stand for a value, and from which it cannot be guessed."""

PLACEHOLDER_START = "[hidden-"
ORIGINALS = "originals"
"""The field that paging's copy of an alert's event gets for the values of its placeholders. It is never stored."""
_ALERT_TEXTS = ("name", "service", "generator_url", "namespace", "environment")
_ROUTED_FIELDS = ("alert", "name", "service", "scope")
"""The fields of an alert's event that routes and silences match."""
_COMPUTED_FIELDS = frozenset(("fingerprint", "severity", "source", "starts_at", "ends_at", "reason_code"))
"""The fields of an alert's event that hold a hash, a time or one of the product's own words, and no outside text."""
_VERBATIM_FIELDS = frozenset(("signature", "public_key", "arguments"))
"""The fields that the product writes and must read back exactly. An action's `arguments` are sent to real systems."""
KINDS_OF_SETTINGS = ("access.", "settings.", "routes.", "silence.", "override.", "absence.", "incidents.archived")
"""Events about what admins configured. They have no outside text, and a silence must keep the value that it matches."""
_ALARM_LINK = "#alarmsV2:alarm/"
_KINDS_OF_ALERTS = ("alert.", "incident.opened")


def mask_alert(alert: Alert, identify: Identify) -> Alert:
    """Return an alert with its text masked, and with the values that were masked as its `originals`."""
    originals: dict[str, str] = {}
    substitute = _recording_in(originals, identify)
    fields = _mask_alert_fields(vars(alert), substitute)
    if recognition := alert.recognition:
        place = {name: redact_text(text, substitute) for name, text in recognition.place.items()}
        fields["recognition"] = recognition.updated({"place": place})
    return alert.model_copy(update=fields | {"originals": alert.originals | originals}) if originals else alert


def has_unmasked_text(alert: JsonObject) -> bool:
    """Return whether `mask_alert` would change the alert in a stored document."""
    originals: dict[str, str] = {}
    substitute = _recording_in(originals, lambda _value: "0" * 8)
    _mask_alert_fields(alert, substitute)
    _mask_place(alert, substitute)
    return bool(originals)


def mask_payload(kind: EventKind, payload: JsonObject, identify: Identify) -> tuple[JsonObject, dict[str, str]]:
    """Return an event's payload without secrets, and the values that were masked in its alert, if it has one.

    Addresses and phone numbers are masked only in events about alerts, because other events name responders by them.
    """
    # A written fix must keep its digest. It is refused instead if it has a secret.
    # Settings and the link to a call need their secrets, which the ledger encrypts; see `needed_secrets.py`.
    if kind.startswith(KINDS_OF_SETTINGS) or kind in ("fix.written", "call.set"):
        return payload, {}
    if not kind.startswith(_KINDS_OF_ALERTS) or kind == "alert.acknowledged":
        return {name: mask_json(value, name) for name, value in payload.items()}, {}
    originals: dict[str, str] = {}
    substitute = _recording_in(originals, identify)
    masked: JsonObject = {}
    for name, value in payload.items():
        if name in _COMPUTED_FIELDS:
            masked[name] = value
        elif name == "alert" and isinstance(value, dict):
            masked[name] = value | _mask_alert_fields(value, substitute) | _mask_place(value, substitute)
        elif name in ("name", "service", "title") and isinstance(value, str):
            masked[name] = redact_text(value, substitute)
        elif name == "scope" and isinstance(value, dict):
            masked[name] = {place: redact_text(str(text), substitute) for place, text in value.items()}
        else:
            masked[name] = mask_json(value, name)
    return masked, originals


def mask_json(value: JsonValue, name: str = "") -> JsonValue:
    """Return a stored document without the secrets in its texts. `name` is the field that has this value."""
    if isinstance(value, str):
        is_verbatim = name in _VERBATIM_FIELDS or is_identifier(name)
        return value if is_verbatim else redact_secrets(hide_earlier_webhook_urls(value))
    if isinstance(value, list):
        return [mask_json(item, name) for item in value]
    if isinstance(value, dict):
        is_action = "target" in value
        return {
            key: item if is_action and key in _VERBATIM_FIELDS else mask_json(item, key) for key, item in value.items()
        }
    return value


def walk_texts(value: JsonValue) -> Iterator[str]:
    """Yield the texts in a document."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for part in value.values() if isinstance(value, dict) else value:
            yield from walk_texts(part)


def restore_payload(payload: JsonObject, originals: Mapping[str, str]) -> JsonObject:
    """Return the payload of an alert's event with the values that routes match. `mask_payload` masks them again."""
    return payload | {name: restore_json(payload[name], originals) for name in _ROUTED_FIELDS if name in payload}


def restore_json(value: JsonValue, originals: Mapping[str, str]) -> JsonValue:
    """Return a document with its placeholders replaced by their values."""
    if isinstance(value, dict):
        return {restore_redacted_values(name, originals): restore_json(item, originals) for name, item in value.items()}
    return restore_redacted_values(value, originals) if isinstance(value, str) else value


def _mask_alert_fields(alert: Mapping[str, Any], substitute: Substitute) -> dict[str, Any]:
    keep_names_readable(_list_alarm_identifiers(alert))
    fields: dict[str, Any] = {name: redact_text(alert[name], substitute) for name in _ALERT_TEXTS if alert.get(name)}
    fields["labels"] = redact_mapping(alert.get("labels", {}), substitute)
    annotations = alert.get("annotations", {})
    if alert.get("source") == DECLARED_SOURCE:  # A responder wrote them, and may give somebody's number.
        fields["annotations"] = {name: redact_secrets(text, substitute) for name, text in annotations.items()}
    else:
        fields["annotations"] = redact_mapping(annotations, substitute)
    return fields


def _list_alarm_identifiers(alert: Mapping[str, Any]) -> list[str]:
    """Return the name and the dimensions of a CloudWatch alarm, and the rule of a composite one."""
    labels = alert.get("labels", {})
    if "account" not in labels or not ("metric_namespace" in labels or _ALARM_LINK in alert.get("generator_url", "")):
        return []
    dimensions = (value for name, value in labels.items() if not is_secret_field(name, value))
    return [*dimensions, alert.get("annotations", {}).get("alarm_rule", "")]


def _mask_place(alert: JsonObject, substitute: Substitute) -> JsonObject:
    recognition = alert.get("recognition")
    if not isinstance(recognition, dict) or not isinstance(place := recognition.get("place"), dict):
        return {}
    return {"recognition": recognition | {"place": {name: redact_text(str(place[name]), substitute) for name in place}}}


def _recording_in(originals: dict[str, str], identify: Identify) -> Substitute:
    def substitute(_kind: str, value: str) -> str:
        placeholder = f"{PLACEHOLDER_START}{identify(value)}]"
        originals[placeholder] = value
        return placeholder

    return substitute
