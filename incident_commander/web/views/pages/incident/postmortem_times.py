"""Converts the times in a generated postmortem to the reader's time zone, for display only.

The document is stored in UTC. Most of its times do not name that zone, so they are recognised by their place in it.
"""

import re
from datetime import UTC, datetime

from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_zone_name, get_reader_zone
from incident_commander.core.times import compute_incident_times
from incident_commander.web.views.incident.timeline import list_verbatim_texts
from incident_commander.web.views.local_times import localise_text_times, parse_nearest_time

_TIME_OF_DAY = r"(?:(?P<day>\d\d? [A-Z][a-z]{2}) )?(?P<clock>\d\d:\d\d:\d\d)"
_BEGINS_LINE = re.compile(rf"^(?P<before>\| |- |> \*\*.*?\*\*, ){_TIME_OF_DAY}(?= \| | · |: )")
"""Matches the time of a key event, an action or a note."""
_IN_SUMMARY = re.compile(
    rf"(?P<before>\bAt |had begun earlier, at |The incident was (?:closed|resolved) at ){_TIME_OF_DAY}(?: UTC)?(?=[,.])"
)
_VERBATIM_LINES = ("# ", "> ", "- [", "    ")
"""The beginnings of the title, the notes, the action items and the pinned log lines."""


def localise_postmortem_times(markdown: str, record: IncidentRecord) -> str:
    """Return a generated postmortem with its times in the reader's time zone."""
    if get_reader_zone() is UTC:
        return markdown
    start = compute_incident_times(record).started_at
    written = [each for event in record.events for each in list_verbatim_texts(event)]

    def converted(line: str) -> str:
        line = _BEGINS_LINE.sub(lambda found: _local_time_of_day(found, start, names_zone=False), line)
        if line.startswith(_VERBATIM_LINES):
            return line
        line = _IN_SUMMARY.sub(lambda found: _local_time_of_day(found, start, names_zone=True), line)
        return localise_text_times(line, start, written)

    markdown = markdown.replace("| Time (UTC) |", f"| Time ({format_zone_name(start)}) |", 1)
    markdown = markdown.replace(
        f"severity** · {_date(start)}", f"severity** · {_date(convert_to_reader_zone(start))}", 1
    )
    return "\n".join(map(converted, markdown.split("\n")))


def _date(day: datetime) -> str:
    return f"{day.day} {day:%B %Y}"


def _local_time_of_day(found: re.Match[str], start: datetime, *, names_zone: bool) -> str:
    """Convert a time. As in the document, it has a date only if that differs from the incident's first day."""
    day = found["day"] or f"{start:%d %b}"
    try:
        moment = parse_nearest_time(f"{day} {found['clock']}", start)
    except ValueError:  # quoted text that only looks like a time
        return found[0]
    shown = convert_to_reader_zone(moment)
    date = "" if shown.date() == convert_to_reader_zone(start).date() else f"{shown.day} {shown:%b} "
    zone = f" {format_zone_name(moment)}" if names_zone or format_zone_name(moment) != format_zone_name(start) else ""
    return f"{found['before']}{date}{shown:%H:%M:%S}{zone}"
