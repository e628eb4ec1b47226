"""Reads the alerts of the past from files: PagerDuty's incidents, and Alertmanager's alerts or webhooks."""

import json
import re
from collections.abc import Iterator, Mapping
from datetime import datetime
from pathlib import Path

from pydantic import JsonValue

from ..domain.alert import Alert
from ..domain.base import JsonObject
from ..domain.files.text import decoded
from ..domain.spreadsheet import BadSheet, Column, read_sheet
from ..ingest import BadAlert, parse_alertmanager
from ..ingest.fields import as_text, read_object, read_starts_at
from .sheet import file_bytes

MOST_BYTES = 64 * 2**20

_COLUMNS = (
    Column("created_at", ("created_on", "created"), required=True),
    Column("resolved_at", ("resolved_on", "resolved")),
    *map(Column, ("title", "description", "urgency", "status", "last_status_change_at")),
    Column("service_name", ("service",)),
)
_SPACE = re.compile(r"[\s\ufeff]*")


def read_export(path: Path, now: datetime) -> list[Alert]:
    """The firings in a file, in any of its forms.

    Raises:
        BadSheet: it cannot be read; the message names the file, the line and the cause.
    """
    raw = file_bytes(path, MOST_BYTES)
    text = decoded(raw)
    try:
        if re.match(r"[\s\ufeff]*(\{|\[\s*[{\]])", text):
            return list(_from_json(text, now))
        return list(_from_csv(raw, now))
    except BadSheet as error:
        raise BadSheet(f"{path}: {error}") from error


def _from_csv(raw: bytes, now: datetime) -> Iterator[Alert]:
    for row in read_sheet(raw, _COLUMNS, MOST_BYTES):
        incident: JsonObject = {each.name: row.text(each.name) for each in _COLUMNS}
        for name in ("created_at", "resolved_at", "last_status_change_at"):
            incident[name] = moment.isoformat() if (moment := row.time(name)) else None
        try:
            yield _incident(incident | {"service": {"summary": row.text("service_name")}}, "", now)
        except BadAlert as error:
            raise BadSheet(f"{error.field}: {error.problem}", row.line) from error


def _from_json(text: str, now: datetime) -> Iterator[Alert]:
    """One document or several in a row, as pages of an API or a log of webhooks are saved."""
    decoder, at = json.JSONDecoder(), 0
    while (at := _after_space(text, at)) < len(text):
        try:
            document, end = decoder.raw_decode(text, at)
            yield from _document(document, now)
        except json.JSONDecodeError as error:
            raise BadSheet(f"this is not JSON: {error.msg}", error.lineno) from error
        except (RecursionError, ValueError) as error:
            raise BadSheet("this JSON cannot be read", text.count("\n", 0, at) + 1) from error
        except BadAlert as error:
            cause = f"{error.field}: {error.problem} (it is {error.value})"
            raise BadSheet(cause, text.count("\n", 0, at) + 1) from error
        at = end


def _after_space(text: str, at: int) -> int:
    return space.end() if (space := _SPACE.match(text, at)) else at


def _document(document: JsonValue, now: datetime) -> Iterator[Alert]:
    around = document if isinstance(document, dict) else {}
    listed = next(
        (each for name in ("incidents", "alerts", "data") if isinstance(each := around.get(name), list)), None
    )
    entries = listed if listed is not None else document if isinstance(document, list) else [document]
    for number, entry in enumerate(entries):
        here = f"entry {number + 1}"
        fields = read_object(entry, here)
        if "created_at" in fields:
            yield _incident(fields, f"{here}, ", now)
        elif isinstance(fields.get("alerts"), list):
            yield from _document(fields, now)
        elif "labels" in fields:
            yield _alert(fields, f"{here}, ", now)
        else:
            raise BadAlert(here, entry, "it is neither an incident of PagerDuty nor an alert of Alertmanager", "")


def _incident(fields: Mapping[str, JsonValue], here: str, now: datetime) -> Alert:
    service = fields.get("service")
    named = service.get("summary") or service.get("name") if isinstance(service, dict) else fields.get("service_name")
    title = as_text(fields.get("title") or fields.get("description"))[:200] or "PagerDuty incident"
    labels: JsonObject = {"alertname": title, "service": as_text(named), "severity": as_text(fields.get("urgency"))}
    over = as_text(fields.get("status")).lower() == "resolved"
    ended = fields.get("resolved_at") or (fields.get("last_status_change_at") if over else None)
    entry: JsonObject = {
        "labels": {name: value for name, value in labels.items() if value},
        "startsAt": read_starts_at(fields["created_at"], f"{here}created_at", now).isoformat(),
        "endsAt": read_starts_at(ended, f"{here}resolved_at", now).isoformat() if ended else None,
    }
    return _alert(entry, here, now).updated({"source": "pagerduty"})


def _alert(fields: Mapping[str, JsonValue], here: str, now: datetime) -> Alert:
    """An alert of a list has no end; it has an expiry, which is taken as its end."""
    began = read_starts_at(fields.get("startsAt"), f"{here}startsAt", now)
    parsed = parse_alertmanager({"alerts": [{**fields, "status": "firing"}]}, now)
    for error in parsed.bad:
        raise BadAlert(here + error.field.removeprefix("alerts[0]."), error.value, error.problem, "")
    alert = parsed.alerts[0]
    if alert.ends_at is not None and alert.ends_at < began:
        raise BadAlert(f"{here}its end", alert.ends_at.isoformat(), "it is before its start", "")
    return alert
