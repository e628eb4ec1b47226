"""Reads past alerts from files that were exported from an on-call tool or from Alertmanager."""

import json
import re
from collections.abc import Iterator, Mapping
from datetime import datetime
from pathlib import Path

from pydantic import JsonValue

from incident_commander.alerts import BadAlert, parse_alertmanager
from incident_commander.alerts.parsing.fields import read_object, read_starts_at
from incident_commander.core.alert import Alert
from incident_commander.core.files.text import decode_text
from incident_commander.core.spreadsheet import BadSheet, read_sheet

from .export_records import COLUMNS, convert_export_to_alert, parse_exported_object, parse_exported_row
from .sheet import read_backtest_file

MAX_EXPORT_BYTES = 64 * 2**20

_SPACE = re.compile(r"[\s\ufeff]*")


def read_export(path: Path, now: datetime) -> list[Alert]:
    """Return the alerts in a CSV or JSON export.

    Raises:
        BadSheet: The file cannot be read. The message gives the file, the line and the reason.
    """
    raw = read_backtest_file(path, MAX_EXPORT_BYTES)
    text = decode_text(raw)
    try:
        if re.match(r"[\s\ufeff]*(\{|\[\s*[{\]])", text):
            return list(_from_json(text, now))
        return list(_from_csv(raw, now))
    except BadSheet as error:
        raise BadSheet(f"{path}: {error}") from error


def _from_csv(raw: bytes, now: datetime) -> Iterator[Alert]:
    for row in read_sheet(raw, COLUMNS, MAX_EXPORT_BYTES):
        try:
            yield _incident(parse_exported_row(row), "", now)
        except BadAlert as error:
            raise BadSheet(f"{error.field}: {error.problem}", row.line) from error


def _from_json(text: str, now: datetime) -> Iterator[Alert]:
    """Yield the alerts in one or more concatenated JSON documents, such as saved API pages or logged webhooks."""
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
            yield _incident(parse_exported_object(fields), f"{here}, ", now)
        elif isinstance(fields.get("alerts"), list):
            yield from _document(fields, now)
        elif "labels" in fields:
            yield _alert(fields, f"{here}, ", now)
        elif "created_at" in (known := parse_exported_object(fields)):
            yield _incident(known, f"{here}, ", now)
        else:
            raise BadAlert(here, entry, "it is neither an incident with a created_at nor an alert of Alertmanager", "")


def _incident(fields: Mapping[str, JsonValue], here: str, now: datetime) -> Alert:
    # Only PagerDuty gives its incidents an urgency.
    source = "pagerduty" if "urgency" in fields else "export"
    return _alert(convert_export_to_alert(fields, here, now), here, now).updated({"source": source})


def _alert(fields: Mapping[str, JsonValue], here: str, now: datetime) -> Alert:
    """Parse an alert in Alertmanager's format.

    Alertmanager's alert list does not include end times, so the expiry time is used for alerts from that list.
    """
    began = read_starts_at(fields.get("startsAt"), f"{here}startsAt", now)
    parsed = parse_alertmanager({"alerts": [{**fields, "status": "firing"}]}, now)
    for error in parsed.bad:
        raise BadAlert(here + error.field.removeprefix("alerts[0]."), error.value, error.problem, "")
    alert = parsed.alerts[0]
    if alert.ends_at is not None and alert.ends_at < began:
        raise BadAlert(f"{here}its end", alert.ends_at.isoformat(), "it is before its start", "")
    return alert
