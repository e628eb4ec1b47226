"""Reads the fields of an alert.

Only invalid identifying fields cause a refusal. Any other invalid field is corrected as far as possible, with a note,
so that no alert is lost because of one field.
"""

import hashlib
import json
import re
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime

from pydantic import JsonValue

from .bad_alert import BadAlert, shown
from .limits import (
    EARLIEST,
    MAX_AHEAD,
    MAX_ANNOTATIONS,
    MAX_EXPIRY,
    MAX_LABEL_CHARACTERS,
    MAX_NAME_CHARACTERS,
    MAX_TEXT_CHARACTERS,
)

_TIME_REMEDY = "send an RFC 3339 time with an offset, such as 2026-01-31T12:00:00Z"
_UNSTORABLE = re.compile("[\x00\ud800-\udfff]")
"""NUL and half surrogate pairs, which neither the database nor UTF-8 can store."""
_PRINTED_TIME = re.compile(
    r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?([+-]\d\d:?\d\d|Z|UTC|GMT)"
    r"(?: [A-Z]{1,5}| [+-]\d{2,4})?(?: m=.*)?"
)
"""A time as people and Go templates write it: `2026-01-31 12:00 UTC`, `2026-01-31 12:00:00.5 +0000 UTC`."""
_EPOCH = re.compile(r"\d{9,20}(?:\.\d+)?")
_EPOCH_UNITS = ((1e11, 1), (1e14, 1e3), (1e17, 1e6), (1e20, 1e9))
"""The upper limit of an epoch time in seconds, milliseconds, microseconds and nanoseconds; units per second."""
_DURATION_UNITS = {"w": 604_800, "d": 86_400, "h": 3600, "m": 60, "s": 1}
_DURATION_PART = re.compile(
    r"(\d{1,12}(?:\.\d{1,9})?) ?(w(?:eeks?)?|d(?:ays?)?|h(?:ours?|rs?)?|m(?:in(?:ute)?s?)?|s(?:ec(?:ond)?s?)?|$) ?"
)


def read_object(value: JsonValue, field: str) -> dict[str, JsonValue]:
    """A JSON object."""
    if not isinstance(value, dict):
        raise BadAlert(field, value, "this is not an object", "send a JSON object")
    return value


def read_labels(value: JsonValue, field: str, most: int) -> dict[str, str]:
    """Read the labels, which identify an alert, so at least one is required. An empty label counts as absent.

    A value that is too long is shortened and ends with its digest, so that it stays unique.
    """
    labels = label_texts(value, field, most)
    if not labels:
        raise BadAlert(field, value, "there are no labels, so the alert has no identity", "send at least `alertname`")
    return labels


def label_texts(value: JsonValue, field: str, most: int) -> dict[str, str]:
    """Read labels like `read_labels`, but allow none."""
    entries = read_object({} if value is None else value, field)
    if len(entries) > most:
        raise BadAlert(field, entries, f"there are {len(entries)} entries", f"send at most {most}")
    read = {
        identifying(name, MAX_NAME_CHARACTERS): identifying(as_text(entry), MAX_LABEL_CHARACTERS)
        for name, entry in entries.items()
    }
    return {name: text for name, text in read.items() if name and text}


def read_annotations(value: JsonValue, field: str, notes: list[str]) -> dict[str, str]:
    """Read the annotations, without empty ones. A value that is not text becomes JSON, and a long text is shortened."""
    if not isinstance(value, dict):
        if value not in (None, "", []):
            notes.append(f"{field} is {shown(value)} instead of an object, and was kept as one annotation")
            return {"annotations": shorten(as_text(value))}
        return {}
    if len(value) > MAX_ANNOTATIONS:
        notes.append(f"{field} has {len(value)} entries, and the first {MAX_ANNOTATIONS} were kept")
    read: dict[str, str] = {}
    for name, entry in list(value.items())[:MAX_ANNOTATIONS]:
        if name and (text := as_text(entry)):
            if len(text) > MAX_TEXT_CHARACTERS:
                notes.append(f"{field}[{name[:40]!r}] has {len(text)} characters and was shortened")
            read[shorten(name, MAX_NAME_CHARACTERS)] = shorten(text)
    return read


def as_text(value: JsonValue) -> str:
    """A value as text: text unchanged, null as an empty text, anything else as JSON."""
    if isinstance(value, str):
        return value
    if value is None:
        return ""
    try:
        return json.dumps(value, ensure_ascii=False)
    except RecursionError:
        return "(nested too deep to be shown)"


def shorten(text: str, most: int = MAX_TEXT_CHARACTERS) -> str:
    """Make a text storable and at most `most` characters long; a shortened one ends with how many were cut."""
    return _storable(text if len(text) <= most else _cut(text, most, ""))


def identifying(text: str, most: int) -> str:
    """A text that identifies an alert: one longer than `most` characters is shortened and ends with its digest."""
    if len(text) > most:
        digest = hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()
        text = _cut(text, most, f", SHA-256 {digest[:16]}")
    return _storable(text)


def read_text(value: JsonValue, field: str, most: int = MAX_TEXT_CHARACTERS) -> str:
    """Read a text that must not be changed, such as a key; control characters except NUL are allowed.

    Raises:
        BadAlert: it is not text, too long, or cannot be stored.
    """
    if not isinstance(value, str):
        raise BadAlert(field, value, "this is not a text", "send a JSON string")
    if len(value) > most:
        raise BadAlert(field, value, f"the text has {len(value)} characters", f"send at most {most}")
    if found := _UNSTORABLE.search(value):
        what = "a NUL character" if found[0] == "\x00" else "half a surrogate pair"
        raise BadAlert(field, value, f"the text holds {what}", "leave it out")
    return value


def read_url(value: JsonValue, field: str, notes: list[str]) -> str:
    """Read a link to more details; empty if there is no usable one."""
    if value is None or value == "":
        return ""
    try:
        return read_text(value, field)
    except BadAlert as bad:
        notes.append(f"{bad.field} was left out: {bad.problem} (it is {bad.value})")
        return ""


def starts_or_received(value: JsonValue, field: str, received_at: datetime, notes: list[str]) -> datetime:
    """Read when an alert started; the time of receipt if that is missing or invalid."""
    if is_unset(value):
        return received_at
    try:
        return read_starts_at(value, field, received_at)
    except BadAlert as bad:
        notes.append(f"{bad.field}: {bad.problem} (it is {bad.value}), so the time of receipt is used; {bad.remedy}")
        return received_at


def read_starts_at(value: JsonValue, field: str, received_at: datetime) -> datetime:
    """Read when the condition started.

    Raises:
        BadAlert: it is not a time, or not a plausible one.
    """
    starts_at = read_time(value, field)
    if starts_at < EARLIEST:
        raise BadAlert(field, value, f"this is before {EARLIEST:%Y}", "correct the sender's clock")
    if starts_at > received_at + MAX_AHEAD:
        raise BadAlert(
            field,
            value,
            f"this is more than {MAX_AHEAD.days} day ahead of our clock, {received_at:%Y-%m-%dT%H:%M:%SZ}",
            "correct the sender's clock; an alert starts before it is sent",
        )
    return starts_at


def read_ends_at(value: JsonValue, field: str, received_at: datetime, notes: list[str]) -> datetime | None:
    """Read when an alert was resolved or expires; None if that is missing or invalid."""
    if is_unset(value):
        return None
    try:
        ends_at = read_time(value, field)
    except BadAlert as bad:
        notes.append(f"{bad.field}: {bad.problem} (it is {bad.value}), so it counts as not set; {bad.remedy}")
        return None
    if ends_at < EARLIEST:
        notes.append(f"{field} is before {EARLIEST:%Y}, so it counts as not set")
        return None
    if ends_at > received_at + MAX_EXPIRY:
        notes.append(f"{field} is more than {MAX_EXPIRY.days} days ahead, so the alert expires after that time")
        return received_at + MAX_EXPIRY
    return ends_at


def read_seconds(value: JsonValue, field: str, notes: list[str]) -> int | None:
    """Read a duration such as `4h` or `1h30m`, or a number of seconds; None if it is missing or invalid."""
    text = as_text(value).strip().lower()
    if not text:
        return None
    parts = _DURATION_PART.findall(text) if len(text) < 100 and not _DURATION_PART.sub("", text) else []
    seconds = round(sum(float(number) * _DURATION_UNITS[unit[:1] or "s"] for number, unit in parts))
    if seconds < 1:
        remedy = "send a duration such as '4h' or '90m', or a number of seconds above 0"
        notes.append(f"{field} is {shown(value)}, so it counts as not set; {remedy}")
        return None
    if seconds > MAX_EXPIRY.total_seconds():
        notes.append(f"{field} is more than {MAX_EXPIRY.days} days, so the alert expires after that time")
    return min(seconds, int(MAX_EXPIRY.total_seconds()))


def read_flag(value: JsonValue, field: str, notes: list[str]) -> bool | None:
    """Read true or false, also as text; None if it is missing or invalid."""
    text = as_text(value).strip().lower()
    if text not in ("true", "false", ""):
        notes.append(f"{field} is {shown(value)}, so it counts as not set; send true or false")
    return {"true": True, "false": False}.get(text)


def is_unset(value: JsonValue) -> bool:
    """Whether a time means "not set": it is missing, zero, or in the year 1, which is Go's zero time."""
    if isinstance(value, str):
        return value.strip() in ("", "0") or value.lstrip().startswith(("0001-01-0", "0000-"))
    return value is None or (value == 0 and not isinstance(value, bool))


def read_time(value: JsonValue, field: str) -> datetime:
    """Read a time as UTC, from a text with an offset or from seconds, milliseconds, ... since 1970.

    Raises:
        BadAlert: it is not a time, or has no time zone.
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
    text = str(value).strip()
    if not isinstance(value, str) or _EPOCH.fullmatch(text):
        return _since_epoch(float(value))
    if printed := _PRINTED_TIME.fullmatch(text):
        offset = "Z" if printed[3].isalpha() else printed[3]
        return datetime.fromisoformat(f"{printed[1]}T{printed[2]}{offset}")
    try:
        return datetime.fromisoformat(text.upper())
    except ValueError:
        return parsedate_to_datetime(text)


def _since_epoch(number: float) -> datetime:
    for below, per_second in _EPOCH_UNITS:
        if abs(number) < below:
            return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(seconds=number / per_second)
    raise OverflowError(number)


def _storable(text: str) -> str:
    # Nearly all texts are plain ASCII, which is fast to check.
    return text if text.isascii() and "\x00" not in text else _UNSTORABLE.sub("\ufffd", text)


def _cut(text: str, most: int, mark: str) -> str:
    """The start of a text and the number of characters cut from it, together at most `most` characters."""
    kept = most - len(f" ... ({len(text)} characters cut{mark})")
    return f"{text[:kept]} ... ({len(text) - kept} characters cut{mark})"
