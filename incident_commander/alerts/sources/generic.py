"""Parses alerts in the generic JSON format, which is described in docs/integrations/generic-json.md."""

from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial

from pydantic import JsonValue

from incident_commander.core.alert import Alert, AlertStatus, Recognition, Severity
from incident_commander.core.base import Fingerprint

from ..naming.identity import has_real_value
from ..parsing.bad_alert import BadAlert, Parsed
from ..parsing.fields import (
    convert_json_to_text,
    read_annotations,
    read_ends_at,
    read_flag,
    read_object,
    read_optional_labels,
    read_seconds,
    read_start_time,
    read_url,
    truncate_alert_text,
    truncate_identifying_text,
)
from ..parsing.labels import compute_family_fingerprint, compute_fingerprint, find_service_in_labels
from ..parsing.limits import MAX_LABEL_CHARACTERS, MAX_LABELS, MAX_NAME_CHARACTERS
from ..parsing.lists import read_alerts, read_list
from ..parsing.other_formats import recognise_body_format
from ..parsing.stated import add_stated_labels, derive_alert_name, extract_stated_labels
from ..webhooks.conversion import convert_webhook_body, recognise_sender
from ..webhooks.sender_file import Sender, load_built_in_senders
from ..words.severity import (
    UNSTATED,
    find_first_severity,
    find_stated_severity,
    is_assumed,
    note_severity,
    note_unknown_severity,
    parse_severity_word,
)
from ..words.status import read_status
from ..words.word_table import normalise_word
from .alertmanager import UNNAMED
from .extra_labels import find_identifying_fields, has_nested_fields, select_grouping_labels
from .field_names import Renamed, apply_generic_field_names
from .generic_identity import build_alert_recognition

GENERIC_FIELDS = (
    "id", "source", "name", "service", "severity", "status", "labels", "annotations", "summary", "starts_at", "ends_at",
    "url", "expires_after", "resolves", "environment", "tags", "details", "earlier_id", "scope",
)  # fmt: skip
"""The fields of an alert. Any other field is stored as an annotation."""
_DESCRIPTIONS = ("summary", "description", "text", "details")
"""The fields that name an alert which has neither a name nor an ID."""


@dataclass(frozen=True, slots=True)
class Carrier:
    """The metadata of the event that carries an alert. It provides the defaults for fields that the alert omits.

    Attributes:
        exact_ids: Whether the sender's IDs are known to identify its alerts uniquely, regardless of their hosts.
    """

    name: str = ""
    source: str = ""
    at: datetime | None = None
    exact_ids: bool = False


def parse_generic(body: JsonValue, received_at: datetime) -> Parsed:
    """Read one alert, or an object with a list of `alerts`.

    Raises:
        BadAlert: The body is neither an alert nor a list of alerts.
    """
    return read_generic(body, "body", "", Carrier(), received_at)


def read_generic(document: JsonValue, whole: str, path: str, carrier: Carrier, received_at: datetime) -> Parsed:
    """Parse one generic alert or a list of them, using the defaults in `carrier`.

    Args:
        whole: The name of the document, for error messages.
        path: The prefix for the document's field names in error messages.

    Raises:
        BadAlert: The document is neither an alert nor a list of alerts.
    """
    if (known := recognise_sender(document, load_built_in_senders())) and not known.doubt:
        return read_webhook(known.sender, document, received_at, carrier)
    fields = read_object(document, whole)
    if "name" not in fields:
        _refuse_other_formats(fields, whole)
    if "alerts" in fields:
        read = partial(_read_entry, carrier, received_at)
        return read_alerts(read_list(fields["alerts"], f"{path}alerts"), f"{path}alerts", read)
    notes: list[str] = []
    alert = _read(fields, path, carrier, received_at, notes)
    return Parsed((alert,) if alert else (), notes=tuple(notes))


def read_webhook(sender: Sender, body: JsonValue, received_at: datetime, carrier: Carrier | None = None) -> Parsed:
    """Parse a webhook body according to its sender file.

    Raises:
        TooManyAlerts: The body has more alerts than are allowed in one request.
    """
    notes: list[str] = []
    converted = convert_webhook_body(sender, body, notes)
    carrier = replace(carrier or Carrier(), exact_ids=True)
    read = (_read(fields, "", carrier, received_at, notes) for fields in converted)
    return Parsed(tuple(alert for alert in read if alert), notes=tuple(dict.fromkeys(notes)))


def _refuse_other_formats(fields: dict[str, JsonValue], whole: str) -> None:
    """Reject a body that has the format of another endpoint.

    The body is accepted if all of its fields are also valid in the generic format.
    """
    listed = fields.get("alerts")
    first = listed[0] if isinstance(listed, list) and listed and isinstance(listed[0], dict) else {}
    if (fields.keys() | first.keys()) <= {*GENERIC_FIELDS, "alerts"}:
        return
    what, remedy = recognise_body_format(fields)
    if remedy and "/api/alerts/generic" not in remedy:
        raise BadAlert(whole, fields, f"this is {what}", remedy)


def _read_entry(
    carrier: Carrier, received_at: datetime, entry: JsonValue, field: str, notes: list[str]
) -> Alert | None:
    return _read(read_object(entry, field), f"{field}.", carrier, received_at, notes)


def _read(
    fields: dict[str, JsonValue], path: str, carrier: Carrier, received_at: datetime, notes: list[str]
) -> Alert | None:
    sent = apply_generic_field_names(fields, path, notes, named=bool(carrier.name))
    fields = sent.fields
    id, name, named_service = (convert_json_to_text(fields.get(field)).strip() for field in ("id", "name", "service"))
    source = convert_json_to_text(fields.get("source")).strip() or carrier.source
    stated = read_status(fields.get("status"), f"{path}status", notes, source)
    if stated is None:
        return None
    labels = read_optional_labels(fields.get("labels"), f"{path}labels", MAX_LABELS, notes)
    labels |= read_optional_labels({"alertname": name, "service": named_service}, path, MAX_LABELS)
    only_over = stated == "resolved" and bool(id) and not labels
    nested = extract_stated_labels({**fields, "labels": None})
    if not only_over:
        labels = _with_name(labels, nested, fields, path, default=_default_name(fields, id, carrier))
    identity, earlier, recognition = _identification(sent, source, labels, carrier, resolved=stated == "resolved")
    besides = find_identifying_fields(fields, sent.scope)
    labels = _with_extra_labels(labels, select_grouping_labels(besides), fields, only_over=only_over)
    said_at = carrier.at or received_at
    status, ends_at = _read_end(fields, path, stated, said_at, received_at, notes)
    begins = read_start_time(fields.get("starts_at"), f"{path}starts_at", said_at, notes)
    level = _read_severity(fields, path, source, nested | labels, status, notes)
    words = convert_json_to_text(fields.get("severity")), convert_json_to_text(fields.get("status"))
    alert = Alert(
        fingerprint=identity,
        name=labels.get("alertname", id),
        service=find_service_in_labels(labels),
        severity=level,
        assumes_severity=is_assumed(level, [nested | labels], words, source),
        status=status,
        labels=labels,
        annotations=_read_annotations(sent, besides, path, source, notes),
        starts_at=min(begins, ends_at or begins),
        ends_at=ends_at,
        source="generic",
        generator_url=read_url(fields.get("url"), f"{path}url", notes),
        received_at=received_at,
        earlier_fingerprints=earlier,
        recognition=recognition,
        resolves=read_flag(fields.get("resolves"), f"{path}resolves", notes),
        expires_after_seconds=read_seconds(fields.get("expires_after"), f"{path}expires_after", notes),
    )
    return add_stated_labels(alert, nested)


def _default_name(fields: dict[str, JsonValue], id: str, carrier: Carrier) -> str:
    """Return the name for an alert that states none, from its carrier or its ID. It may be empty."""
    if carrier.name or not id:
        return carrier.name
    # An alert with an ID is not identified by its name, so any text can be the name.
    return convert_json_to_text(fields.get("summary")) or id


def _with_name(
    labels: dict[str, str], nested: dict[str, str], fields: dict[str, JsonValue], path: str, *, default: str
) -> dict[str, str]:
    """Return the labels with an `alertname`. Without a default, it is taken from `nested` labels or a description.

    Raises:
        BadAlert: Nothing in the alert can serve as its name.
    """
    if not default and "alertname" not in labels:
        descriptions = (each.get(name) for each in _described_in(fields) for name in _DESCRIPTIONS)
        default = derive_alert_name(nested, *descriptions, UNNAMED if nested or fields.get("labels") else "")
        labels = nested | labels
    name = labels.get("alertname", truncate_alert_text(default, MAX_NAME_CHARACTERS))
    if not name:
        remedy = (
            "send the rule's or check's name, or describe this format in a sender file (docs/how-to/sender-files.md)"
        )
        raise BadAlert(f"{path}name", fields.get("name"), _describe_missing_name(fields), remedy)
    return labels | {"alertname": name}


def _identification(
    sent: Renamed, source: str, labels: dict[str, str], carrier: Carrier, *, resolved: bool
) -> tuple[Fingerprint, tuple[Fingerprint, ...], Recognition | None]:
    """Return an alert's fingerprint, its earlier fingerprints, and the data that recognises its other messages."""
    id, earlier_id, name = (
        convert_json_to_text(sent.fields.get(field)).strip() for field in ("id", "earlier_id", "name")
    )
    identity = _identity(id, source, labels)
    earlier: tuple[Fingerprint, ...] = ()
    if earlier_id:
        earlier = (_identity(earlier_id, source, labels),)
    elif sent.is_id_renamed and name:
        # Earlier versions identified such an alert by its labels.
        earlier = (compute_fingerprint(labels),)
    if id and carrier.exact_ids:
        return identity, earlier, None
    recognition = build_alert_recognition(sent, identity, source, labels, resolved=resolved)
    if not id:
        identity = compute_family_fingerprint(identity, recognition.place)
    return identity, earlier, recognition


def _with_extra_labels(
    labels: dict[str, str], extra: dict[str, str], fields: dict[str, JsonValue], *, only_over: bool
) -> dict[str, str]:
    """Add the labels from the alert's other fields. They replace only placeholders, and a service that is an object.

    Args:
        only_over: Whether the message only reports that the alert with its ID is resolved.
    """
    if not only_over:
        labels = extra | {label: text for label, text in labels.items() if label not in extra or has_real_value(text)}
    if isinstance(fields.get("service"), dict) and "service" in extra:
        return labels | {"service": extra["service"]}
    return labels


def _described_in(fields: dict[str, JsonValue]) -> list[dict[str, JsonValue]]:
    """Return the body and its objects of annotations, such as `commonAnnotations`."""
    annotations = (each for name, each in fields.items() if name.lower().endswith("annotations"))
    return [fields, *(each for each in annotations if isinstance(each, dict))]


def _identity(id: str, source: str, labels: dict[str, str]) -> Fingerprint:
    """Compute the fingerprint from the sender's ID and `source`.

    If there is no ID, compute it from the labels, as other endpoints do.
    """
    if not id:
        return compute_fingerprint(labels)
    names = {"generic_source": source, "generic_id": id}
    return compute_fingerprint(
        {name: truncate_identifying_text(text, MAX_LABEL_CHARACTERS) for name, text in names.items()}
    )


def _describe_missing_name(fields: dict[str, JsonValue]) -> str:
    unknown = next((field for field in fields if field not in GENERIC_FIELDS), None)
    return "the alert has no name" + (f", and {unknown[:40]!a} is not a field" if unknown else "")


def _read_end(
    fields: dict[str, JsonValue],
    path: str,
    status: AlertStatus,
    said_at: datetime,
    received_at: datetime,
    notes: list[str],
) -> tuple[AlertStatus, datetime | None]:
    """Return an alert's status and the time at which it ended or expires.

    If no status is given, an end time in the past means that the alert is resolved.
    """
    ends_at = read_ends_at(fields.get("ends_at"), f"{path}ends_at", received_at, notes)
    if status == "resolved":
        return "resolved", ends_at or said_at
    if ends_at is None or ends_at > received_at:
        return "firing", ends_at
    if fields.get("status"):
        notes.append(f"{path}ends_at is in the past, but the status is firing, so the end time was ignored")
        return "firing", None
    return "resolved", ends_at


def _read_severity(
    fields: dict[str, JsonValue],
    path: str,
    source: str,
    labels: dict[str, str],
    status: AlertStatus,
    notes: list[str],
) -> Severity:
    """Return the alert's stated severity, or else the severity that a status such as `Warn` or `CRITICAL` implies."""
    word = convert_json_to_text(fields.get("severity"))
    of_status = parse_severity_word(convert_json_to_text(fields.get("status")), source) if status == "firing" else None
    level = find_first_severity((word, find_stated_severity(labels) or "", of_status or ""), source) or UNSTATED
    note_severity(word, f"{path}severity", level, notes, source)
    if not word and level == UNSTATED:
        note_unknown_severity(labels, path.removesuffix(".") or "body", notes)
    return level


def _read_annotations(sent: Renamed, told: dict[str, str], path: str, source: str, notes: list[str]) -> dict[str, str]:
    fields = sent.fields
    others = {name: value for name, value in fields.items() if name not in GENERIC_FIELDS}
    for name, value in others.items():
        is_id = sent.other_id.startswith(f"{normalise_word(name)}=")
        if (
            name in told
            or is_id
            or has_nested_fields(name, value)
            or extract_stated_labels({name: value})
            or (sent.scope and value == sent.scope)
        ):
            continue
        notes.append(f"{path}{ascii(name[:40])[1:-1]} is not a field of an alert, and was kept as an annotation")
    kept = {name: fields.get(name) for name in ("tags", "details", "scope")}
    summary = next(
        (each["summary"] for each in _described_in(fields) if convert_json_to_text(each.get("summary"))), None
    )
    own: dict[str, JsonValue] = {**others, **kept, "summary": summary, "source": source}
    return read_annotations(fields.get("annotations"), f"{path}annotations", notes) | read_annotations(own, path, notes)
