"""Parses and validates the fields of an incoming alert.

An alert is rejected only if one of its identifying fields is invalid. Any other invalid field is corrected where
possible and reported in a note, so that no alert is lost because of one field.
"""

import hashlib
import json
import re
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime
from functools import lru_cache

from pydantic import JsonValue

from .bad_alert import BadAlert, format_rejected_value
from .essential import select_essential_names
from .labels import compute_fingerprint
from .limits import (
    MAX_AHEAD,
    MAX_ANNOTATIONS,
    MAX_EXPIRY,
    MAX_LABEL_CHARACTERS,
    MAX_NAME_CHARACTERS,
    MAX_TEXT_CHARACTERS,
    MIN_START_TIME,
)

OMITTED_LABELS = "omitted_labels"
"""The label that stands for those that an alert had beyond the limit."""

_TIME_REMEDY = "send an RFC 3339 time with an offset, such as 2026-01-31T12:00:00Z"
_UNSTORABLE = re.compile("[\x00\ud800-\udfff]")
"""Matches NUL and unpaired surrogates, which cannot be stored in the database."""
_PRINTED_TIME = re.compile(
    r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?([+-]\d\d:?\d\d|Z|UTC|GMT)"
    r"(?: [A-Z]{1,5}| [+-]\d{2,4})?(?: m=.*)?"
)
"""Matches times in the formats that people and Go templates use, such as `2026-01-31 12:00 UTC` and `2026-01-31
12:00:00.5 +0000 UTC`.
"""
_EPOCH = re.compile(r"\d{9,20}(?:\.\d+)?")
_EPOCH_UNITS = ((1e11, 1), (1e14, 1e3), (1e17, 1e6), (1e20, 1e9))
"""The table for detecting whether a Unix timestamp is in seconds, milliseconds, microseconds or nanoseconds.

Each pair holds the upper limit for timestamps in one unit, and the number of those units per second.
"""
_DURATION_UNITS = {"w": 604_800, "d": 86_400, "h": 3600, "m": 60, "s": 1}
_DURATION_PART = re.compile(
    r"(\d{1,12}(?:\.\d{1,9})?) ?(w(?:eeks?)?|d(?:ays?)?|h(?:ours?|rs?)?|m(?:in(?:ute)?s?)?|s(?:ec(?:ond)?s?)?|$) ?"
)


def read_object(value: JsonValue, field: str) -> dict[str, JsonValue]:
    """Return the value if it is a JSON object, and raise BadAlert otherwise."""
    if not isinstance(value, dict):
        raise BadAlert(field, value, "this is not an object", "send a JSON object")
    return value


def read_labels(value: JsonValue, field: str, limit: int, notes: list[str] | None = None) -> dict[str, str]:
    """Parse an alert's labels.

    At least one is required, because the labels identify the alert. Empty labels are ignored.

    A value that is too long is shortened and given a hash suffix, so that it stays unique. Labels beyond `limit` are
    replaced by one label with their hash. Both are reported in `notes`.
    """
    labels = read_optional_labels(value, field, limit, notes)
    if not labels:
        raise BadAlert(field, value, "there are no labels, so the alert has no identity", "send at least `alertname`")
    return labels


def read_optional_labels(value: JsonValue, field: str, limit: int, notes: list[str] | None = None) -> dict[str, str]:
    """Parse labels as `read_labels` does, but allow an empty set of labels."""
    notes = [] if notes is None else notes
    labels: dict[str, str] = {}
    for name, entry in read_object({} if value is None else value, field).items():
        if name and (text := convert_json_to_text(entry)):
            if len(name) > MAX_NAME_CHARACTERS or len(text) > MAX_LABEL_CHARACTERS:
                notes.append(f"{field}[{name[:40]!r}] is too long and was shortened")
            short_name = truncate_identifying_text(name, MAX_NAME_CHARACTERS)
            labels[short_name] = truncate_identifying_text(text, MAX_LABEL_CHARACTERS)
    if len(labels) > limit:
        notes.append(f"{field} has {len(labels)} entries, and {limit - 1} of them were kept")
    return truncate_labels(labels, limit)


def truncate_labels(labels: dict[str, str], limit: int) -> dict[str, str]:
    """Return at most `limit` labels. One of them has a hash of those left out, so that different alerts stay apart."""
    if len(labels) <= limit:
        return labels
    kept = select_essential_names(labels.keys() - {OMITTED_LABELS}, limit - 1)
    omitted = {name: text for name, text in labels.items() if name not in kept}
    mark = f"{len(omitted)} labels, hash {compute_fingerprint(omitted)[:16]}"
    return {name: text for name, text in labels.items() if name in kept} | {OMITTED_LABELS: mark}


def read_annotations(value: JsonValue, field: str, notes: list[str]) -> dict[str, str]:
    """Parse an alert's annotations, omitting empty ones.

    Values that are not strings are converted to JSON, and long values are shortened.
    """
    if not isinstance(value, dict):
        if value not in (None, "", []):
            notes.append(
                f"{field} is {format_rejected_value(value)} instead of an object, and was kept as one annotation"
            )
            return {"annotations": truncate_alert_text(convert_json_to_text(value))}
        return {}
    if len(value) > MAX_ANNOTATIONS:
        notes.append(f"{field} has {len(value)} entries, and {MAX_ANNOTATIONS} of them were kept")
        kept = select_essential_names(value, MAX_ANNOTATIONS)
        value = {name: entry for name, entry in value.items() if name in kept}
    read: dict[str, str] = {}
    for name, entry in value.items():
        if name and (text := convert_json_to_text(entry)):
            if len(text) > MAX_TEXT_CHARACTERS:
                notes.append(f"{field}[{name[:40]!r}] has {len(text)} characters and was shortened")
            read[truncate_alert_text(name, MAX_NAME_CHARACTERS)] = truncate_alert_text(text)
    return read


def convert_json_to_text(value: JsonValue) -> str:
    """Convert a JSON value to text.

    Strings are unchanged, null becomes an empty string, and other values are serialised as JSON.
    """
    if isinstance(value, str):
        return value
    if value is None:
        return ""
    try:
        return json.dumps(value, ensure_ascii=False)
    except RecursionError:
        return "(nested too deep to be shown)"


def truncate_alert_text(text: str, limit: int = MAX_TEXT_CHARACTERS) -> str:
    """Truncate a text to `limit` characters and replace characters that cannot be stored.

    A truncated text ends with the number of removed characters.
    """
    return _storable(text if len(text) <= limit else _cut(text, limit, ""))


def truncate_identifying_text(text: str, limit: int) -> str:
    """Truncate an alert's identifying text to `limit` characters.

    A truncated text ends with a hash, so that it stays unique.
    """
    if len(text) > limit:
        digest = hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()
        text = _cut(text, limit, f", SHA-256 {digest[:16]}")
    return _storable(text)


def read_text(value: JsonValue, field: str, limit: int = MAX_TEXT_CHARACTERS) -> str:
    """Validate a string that must be stored unchanged, such as a key. All control characters except NUL are allowed.

    Raises:
        BadAlert: The value is not a string, is too long, or cannot be stored.
    """
    if not isinstance(value, str):
        raise BadAlert(field, value, "this is not a string", "send a JSON string")
    if len(value) > limit:
        raise BadAlert(field, value, f"the text has {len(value)} characters", f"send at most {limit}")
    if found := _UNSTORABLE.search(value):
        what = "a NUL character" if found[0] == "\x00" else "half a surrogate pair"
        raise BadAlert(field, value, f"the text contains {what}", "leave it out")
    return value


def read_shortened_text(value: JsonValue, field: str, limit: int = MAX_TEXT_CHARACTERS) -> str:
    """Validate a string as `read_text` does, but shorten one that is too long in a way that keeps it unique."""
    if isinstance(value, str) and len(value) > limit:
        return truncate_identifying_text(value, limit)
    return read_text(value, field, limit)


def read_url(value: JsonValue, field: str, notes: list[str]) -> str:
    """Parse an alert's link to more details. Return an empty string if the link is missing or invalid."""
    if value is None or value == "":
        return ""
    try:
        return read_text(value, field)
    except BadAlert as bad:
        notes.append(f"{bad.field} was left out: {bad.problem} (it is {bad.value})")
        return ""


def read_start_time(value: JsonValue, field: str, received_at: datetime, notes: list[str]) -> datetime:
    """Parse the time at which an alert started. Return `received_at` if the time is missing or invalid."""
    if is_unset(value):
        return received_at
    try:
        return read_starts_at(value, field, received_at)
    except BadAlert as bad:
        notes.append(f"{bad.field}: {bad.problem} (it is {bad.value}), so the time of receipt is used; {bad.remedy}")
        return received_at


def read_starts_at(value: JsonValue, field: str, received_at: datetime) -> datetime:
    """Parse the time at which an alert started.

    Raises:
        BadAlert: The value is not a time, or is too far in the past or future.
    """
    starts_at = read_time(value, field)
    if starts_at < MIN_START_TIME:
        raise BadAlert(field, value, f"this is before {MIN_START_TIME:%Y}", "correct the sender's clock")
    if starts_at > received_at + MAX_AHEAD:
        raise BadAlert(
            field,
            value,
            f"this is more than {MAX_AHEAD.days} day ahead of our clock, {received_at:%Y-%m-%dT%H:%M:%SZ}",
            "correct the sender's clock; an alert starts before it is sent",
        )
    return starts_at


def read_ends_at(value: JsonValue, field: str, received_at: datetime, notes: list[str]) -> datetime | None:
    """Parse the time at which an alert was resolved or expires. Return None if it is missing or invalid."""
    if is_unset(value):
        return None
    try:
        ends_at = read_time(value, field)
    except BadAlert as bad:
        notes.append(f"{bad.field}: {bad.problem} (it is {bad.value}), so it is ignored; {bad.remedy}")
        return None
    if ends_at < MIN_START_TIME:
        notes.append(f"{field} is before {MIN_START_TIME:%Y}, so it is ignored")
        return None
    if ends_at > received_at + MAX_EXPIRY:
        notes.append(f"{field} is more than {MAX_EXPIRY.days} days ahead, so the alert expires after that time")
        return received_at + MAX_EXPIRY
    return ends_at


def read_seconds(value: JsonValue, field: str, notes: list[str]) -> int | None:
    """Parse a duration such as `4h` or `1h30m`, or a number of seconds. Return None if it is missing or invalid."""
    text = convert_json_to_text(value).strip().lower()
    if not text:
        return None
    parts = _DURATION_PART.findall(text) if len(text) < 100 and not _DURATION_PART.sub("", text) else []
    seconds = round(sum(float(number) * _DURATION_UNITS[unit[:1] or "s"] for number, unit in parts))
    if seconds < 1:
        remedy = "send a duration such as '4h' or '90m', or a number of seconds above 0"
        notes.append(f"{field} is {format_rejected_value(value)}, so it is ignored; {remedy}")
        return None
    if seconds > MAX_EXPIRY.total_seconds():
        notes.append(f"{field} is more than {MAX_EXPIRY.days} days, so the alert expires after that time")
    return min(seconds, int(MAX_EXPIRY.total_seconds()))


def read_flag(value: JsonValue, field: str, notes: list[str]) -> bool | None:
    """Parse a boolean, which may also be given as a string. Return None if it is missing or invalid."""
    text = convert_json_to_text(value).strip().lower()
    if text not in ("true", "false", ""):
        notes.append(f"{field} is {format_rejected_value(value)}, so it is ignored; send true or false")
    return {"true": True, "false": False}.get(text)


def is_unset(value: JsonValue) -> bool:
    """Return whether a time value means "not set".

    This is the case if it is missing, is zero, or is in the year 1 (Go's zero time).
    """
    if isinstance(value, str):
        return value.strip() in ("", "0") or value.lstrip().startswith(("0001-01-0", "0000-"))
    return value is None or (value == 0 and not isinstance(value, bool))


def read_time(value: JsonValue, field: str) -> datetime:
    """Parse a time with a UTC offset, or a Unix timestamp in any unit from seconds to nanoseconds, and return it in
    UTC.

    Raises:
        BadAlert: The value is not a time, or has no time zone.
    """
    try:
        moment = _time(value)
        if moment.tzinfo is None:
            raise BadAlert(field, value, "this time has no offset", _TIME_REMEDY)
        return moment.astimezone(UTC)
    except (ValueError, TypeError) as error:
        raise BadAlert(field, value, "this is not a time", _TIME_REMEDY) from error
    except OverflowError as error:
        raise BadAlert(field, value, "this time is out of range", _TIME_REMEDY) from error


def _time(value: JsonValue) -> datetime:
    if isinstance(value, bool) or not isinstance(value, str | int | float):
        raise TypeError(value)
    if not isinstance(value, str):
        return _since_epoch(float(value))
    return (_recent_time if len(value) <= _MAX_CACHED_TIMESTAMP_LENGTH else _written_time)(value.strip())


def _written_time(text: str) -> datetime:
    if _EPOCH.fullmatch(text):
        return _since_epoch(float(text))
    if printed := _PRINTED_TIME.fullmatch(text):
        offset = "Z" if printed[3].isalpha() else printed[3]
        return datetime.fromisoformat(f"{printed[1]}T{printed[2]}{offset}")
    try:
        return datetime.fromisoformat(text.upper())
    except ValueError:
        return parsedate_to_datetime(text)


_recent_time, _MAX_CACHED_TIMESTAMP_LENGTH = lru_cache(maxsize=64)(_written_time), 64


def _since_epoch(number: float) -> datetime:
    for below, per_second in _EPOCH_UNITS:
        if abs(number) < below:
            return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(seconds=number / per_second)
    raise OverflowError(number)


def _storable(text: str) -> str:
    # Nearly all texts are plain ASCII, which is fast to check.
    return text if text.isascii() and "\x00" not in text else _UNSTORABLE.sub("\ufffd", text)


def _cut(text: str, limit: int, mark: str) -> str:
    """Return the start of a text followed by the number of removed characters, in at most `limit` characters."""
    kept = limit - len(f" ... ({len(text)} characters cut{mark})")
    return f"{text[:kept]} ... ({len(text) - kept} characters cut{mark})"
