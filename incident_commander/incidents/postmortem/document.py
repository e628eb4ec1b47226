"""Assembles the postmortem from its sections."""

from collections.abc import Iterator, Sequence

from incident_commander.core.event import Event
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.fault_texts import fault_text
from incident_commander.core.times import IncidentTimes, incident_times

from .alert_history import Firing, firings
from .cause import cause_paragraphs
from .fix import what_fixed_it
from .key_events import key_events
from .markdown import plain, time_of_day
from .summary import impact_section, summary
from .tasks import follow_ups


def postmortem(incident: Incident, events: Sequence[Event]) -> str:
    """Write the postmortem: summary, impact, root cause, what fixed it, key events and action items.

    Markdown and HTML in external text are escaped and have no effect.
    """
    record = IncidentRecord(incident, tuple(events))
    times = incident_times(record)
    alerts = firings(record)
    parts = [
        f"# {plain(incident.title, 120)}",
        *confidentiality(record),
        _heading_facts(incident, times),
        "## Summary\n\n" + summary(record, times, alerts),
        "## Impact\n\n" + impact_section(record, times, alerts),
        "## Root cause\n\n" + "\n\n".join(cause_paragraphs(record)),
        "## What fixed it\n\n" + what_fixed_it(record),
        "## Key events\n\n" + _key_events(record, times, alerts),
        "## Action items\n\n" + follow_ups(record),
        f"*This postmortem is blameless. The timeline of incident {plain(incident.id, 60)} has every event.*",
    ]
    return "\n\n".join(parts) + "\n"


def confidentiality(record: IncidentRecord) -> Iterator[str]:
    """If the cause is confidential, yield a block quote that warns against publishing details."""
    cause = record.diagnosis.cause if record.diagnosis else None
    if cause is not None and fault_text(cause.fault).withheld:
        yield f"> {fault_text(cause.fault).withheld}"


def _heading_facts(incident: Incident, times: IncidentTimes) -> str:
    day = times.started_at
    facts = [f"**{incident.severity.capitalize()} severity**"]
    if not times.practice:  # the practice company has its own calendar
        facts.append(f"{day.day} {day:%B %Y}")
    if times.duration:
        facts.append(f"{times.duration.label}: {times.duration.text}")
    if times.practice:
        facts.append("Practice incident, simulated")
    return " · ".join(facts)


def _key_events(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[Firing]) -> str:
    lines = ["| Time (UTC) | Event |", "|---|---|"]
    for row in key_events(record, times, alerts):
        words = plain(row.words, 140) + (f" ({row.times:,} times)" if row.times > 1 else "")
        if row.label:
            rest = words.removeprefix(row.label) if words.startswith(row.label) else f": {words}"
            words = f"**{row.label}**{rest}"
        lines.append(f"| {time_of_day(row.at, times)} | {words} |")
    return "\n".join(lines)
