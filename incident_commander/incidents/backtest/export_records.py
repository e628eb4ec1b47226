"""Parses one exported incident from a CSV row or a JSON object, using the field names of common on-call tools."""

import re
from collections.abc import Mapping
from datetime import datetime, timedelta

from pydantic import JsonValue

from incident_commander.alerts import BadAlert
from incident_commander.alerts.parsing.fields import convert_json_to_text, read_starts_at
from incident_commander.alerts.words.status import parse_status_word
from incident_commander.core.base import JsonObject
from incident_commander.core.spreadsheet import Column, CsvRow
from incident_commander.core.spreadsheet.header import find_column_indexes

_HEADINGS = {
    "created_at": "created_on created started_at starts_at start_time start triggered_at fired_at opened_at opened "
    "declared_at reported_at created_date creation_time created_at_date",
    "resolved_at": "resolved_on resolved closed_at closed_on ended_at ends_at end_time end recovered_at resolved_date "
    "resolution_date closed_date closed_at_date closed",
    "seconds_to_resolve": "ttr_in_seconds duration_seconds",
    "last_status_change_at": "updated_at updated updated_on updated_at_date",
    "status": "state",
    "title": "message alert_name alert incident_title incident_name short_description summary subject name",
    "description": "",
    "urgency": "",
    "severity": "priority priority_name",
    "service_name": "service impacted_service affected_service services entity",
    "tags": "",
}
"""The column headings that other tools use for each field, with the most specific heading first."""
COLUMNS = tuple(
    Column(name, tuple(also.split()), required=name == "created_at", ranked=True) for name, also in _HEADINGS.items()
)
_TAG = re.compile(r"(?:^|[,;\s\"'\[])(service|env|environment)[:=] ?([^,;\s\"'\]]+)", re.IGNORECASE)
_MAX_DURATION = timedelta(days=3660)


def parse_exported_row(row: CsvRow) -> JsonObject:
    """Return the recognised fields of a CSV row. Raises BadSheet if a cell is invalid."""
    fields: JsonObject = {column.name: row.text(column.name) for column in COLUMNS if row.has(column.name)}
    # The last change matters only where it stands in for the end.
    times = ("created_at", "resolved_at", *(() if row.time("resolved_at") else ("last_status_change_at",)))
    for name in fields.keys() & times:
        fields[name] = moment.isoformat() if (moment := row.time(name)) else None
    if "seconds_to_resolve" in fields:
        seconds = None if fields.get("resolved_at") else row.number("seconds_to_resolve")
        fields["seconds_to_resolve"] = None if seconds is None else float(seconds)
    return fields


def parse_exported_object(record: Mapping[str, JsonValue]) -> JsonObject:
    """Return the recognised fields of a JSON object."""
    values = list(record.values())
    return {name: values[at] for name, at in find_column_indexes(list(record), COLUMNS).items()}


def convert_export_to_alert(fields: Mapping[str, JsonValue], here: str, now: datetime) -> JsonObject:
    """Convert an exported incident to an alert in Alertmanager's format.

    Args:
        here: The prefix for field names in error messages.

    Raises:
        BadAlert: A time is invalid, or the export lacks the incident's title or end time.
    """
    began = read_starts_at(fields["created_at"], f"{here}created_at", now)
    if not fields.keys() & {"title", "description"}:
        raise BadAlert(f"{here}title", None, "the export has no such column; add it, or rename the one it has", "")
    ended = _end(fields, began, here, now)
    tags = {name.lower(): value for name, value in _TAG.findall(_words(fields.get("tags")))}
    labels: JsonObject = {
        "alertname": (_words(fields.get("title")) or _words(fields.get("description")))[:200] or "Untitled incident",
        "service": _words(fields.get("service_name")) or tags.get("service"),
        "environment": tags.get("env") or tags.get("environment"),
        "severity": _words(fields.get("urgency")) or _words(fields.get("severity")),
    }
    return {
        "labels": {name: value for name, value in labels.items() if value},
        "startsAt": began.isoformat(),
        "endsAt": ended.isoformat() if ended else None,
    }


def _end(fields: Mapping[str, JsonValue], began: datetime, here: str, now: datetime) -> datetime | None:
    """Return the time at which an incident ended, or None if the export shows that it is still open."""
    if ended := fields.get("resolved_at"):
        return read_starts_at(ended, f"{here}resolved_at", now)
    if isinstance(seconds := fields.get("seconds_to_resolve"), int | float):
        if not 0 <= seconds <= _MAX_DURATION.total_seconds():
            raise BadAlert(f"{here}seconds_to_resolve", seconds, "it is not the duration of an incident", "")
        return began + timedelta(seconds=seconds)
    word = _words(fields.get("status"))
    status = parse_status_word(word)
    if status == "resolved" and (changed := fields.get("last_status_change_at")):
        return read_starts_at(changed, f"{here}last_status_change_at", now)
    has_column = bool(fields.keys() & {"resolved_at", "seconds_to_resolve"})
    if status == "resolved" and has_column:
        raise BadAlert(f"{here}resolved_at", None, f"it is empty, although the status is {word[:40]!r}", "")
    if not has_column and status is None and word:
        raise BadAlert(f"{here}status", word, "it is not a known status; write open or closed", "")
    if not has_column and status in (None, "resolved"):
        problem = "the export has no such column, so the end is unknown; add it, or rename the one it has"
        raise BadAlert(f"{here}resolved_at", None, problem, "")
    return None


def _words(value: JsonValue) -> str:
    """Return the text of a value, a list, or a reference such as PagerDuty's `{"summary": "checkout"}`."""
    if isinstance(value, dict):
        return convert_json_to_text(value.get("summary") or value.get("name"))
    return ", ".join(map(convert_json_to_text, value)) if isinstance(value, list) else convert_json_to_text(value)
