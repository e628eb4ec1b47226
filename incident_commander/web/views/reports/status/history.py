"""Reads the public incidents of the last 90 days, and computes the state and history of each component."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import UTC, date, datetime, time, timedelta
from typing import Literal

from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.event import Event
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.store.upkeep.newest_archived import find_newest_archived_event
from incident_commander.core.telemetry import Window
from incident_commander.incidents.people.versions import PUBLIC_POSTMORTEM, Version, find_report_versions

from ..public_incident import READ, Level, PublicIncident, build_public_incident
from .file import StatusFile
from .publishing import is_on_status_page

DAYS = 90
MIN_HISTORY_SECONDS = 24 * 3600
"""The minimum length of history that is needed to show the percentage of time without incidents.

With only a few hours of history, a single incident could make the figure 0%.
"""
State = Level | Literal["operational", "unknown"]
_BATCH = 500


class Day(Value):
    """One UTC day in a component's history, with its worst state and the time during which an incident was open."""

    date: date
    state: State
    seconds: int


class Component(Value):
    """A component on the status page, with its public name, its current state and its daily history, oldest first.

    Attributes:
        share_without_incident: The share of the recorded time during which no incident was open. It is None if the
            recorded time is less than MIN_HISTORY_SECONDS.
    """

    name: str
    state: State
    share_without_incident: float | None
    days: tuple[Day, ...]


class PublishedPostmortem(Value):
    """The text that a person has published about an incident."""

    incident: PublicIncident
    at: UtcDatetime
    markdown: str


class StatusPageContent(Value):
    """Everything that the status page shows.

    Attributes:
        incidents: The incidents of the last `DAYS` days, newest first.
        postmortems: The published postmortems, by the incident's reference. Postmortems of older incidents are
            included, so that links to them keep working.
    """

    title: str
    url: str
    as_of: UtcDatetime
    state: State
    components: tuple[Component, ...]
    incidents: tuple[PublicIncident, ...]
    postmortems: dict[str, PublishedPostmortem]


async def read_status(unit: Unit, file: StatusFile, now: datetime) -> StatusPageContent:
    start = datetime.combine(now.date() - timedelta(DAYS - 1), time(), UTC)
    recent = {each.id: each for each in await unit.incidents.real_between(Window(start=start, end=now))}
    published = _find_published_postmortems(await unit.ledger.of_kinds(("report.edited",)))
    older = [await unit.incidents.get(key) for key in published.keys() - recent.keys()]
    public = await _public(
        unit, file, [each for each in (*recent.values(), *older) if file.covers(each, has_public_update=True)]
    )
    incidents = sorted(
        (public[key] for key in public.keys() & recent.keys()),
        key=lambda each: (each.began_at, each.reference),
        reverse=True,
    )
    known = Window(start=max(start, await _on_record_since(unit) or now), end=now)
    components = tuple(
        _component(name, [each for each in incidents if name in each.components], known) for name in file.components
    )
    return StatusPageContent(
        title=file.title,
        url=file.url,
        as_of=now,
        state=_worst(component.state for component in components),
        components=components,
        incidents=tuple(incidents),
        postmortems={
            public[key].reference: PublishedPostmortem(incident=public[key], at=version.at, markdown=version.markdown)
            for key, version in published.items()
            if key in public
        },
    )


def _find_published_postmortems(edits: Iterable[Event]) -> dict[IncidentId, Version]:
    """Return the newest public postmortem of each incident, unless it was withdrawn."""
    newest = {
        event.incident_id: version for event in edits for version in find_report_versions([event], PUBLIC_POSTMORTEM)
    }
    return {key: version for key, version in newest.items() if version.markdown}


async def _public(unit: Unit, file: StatusFile, incidents: Sequence[Incident]) -> dict[IncidentId, PublicIncident]:
    """Return the public view of the incidents, excluding false alarms and merged incidents."""
    found = {}
    for first in range(0, len(incidents), _BATCH):
        batch = {each.id: each for each in incidents[first : first + _BATCH]}
        alerts, events = await unit.alerts.counts(batch.keys()), defaultdict(list)
        for event in await unit.ledger.of_incidents(batch.keys(), READ):
            events[event.incident_id].append(event)
        for key, incident in batch.items():
            record = IncidentRecord(incident, tuple(events[key]))
            if alerts[key].total and is_on_status_page(file, record):
                found[key] = build_public_incident(record, file.components_of(incident))
    return found


async def _on_record_since(unit: Unit) -> datetime | None:
    """Return the time of the first ledger event after the last archived event. Earlier incidents are unknown."""
    archived = await find_newest_archived_event(unit)
    return next((event.recorded_at for event in await unit.ledger.after(archived, 1)), None)


def _component(name: str, incidents: Sequence[PublicIncident], known: Window) -> Component:
    today = known.end.date()
    parts: dict[date, list[tuple[datetime, datetime, Level]]] = defaultdict(list)
    for incident in incidents:
        for span in incident.spans:
            start, end = span.start, span.end or known.end
            for ago in range(max(0, (today - end.date()).days), min(DAYS, (today - start.date()).days + 1)):
                midnight = datetime.combine(today - timedelta(ago), time(), UTC)
                parts[midnight.date()].append((max(start, midnight), min(end, midnight + timedelta(1)), incident.level))
    days = tuple(
        Day(
            date=day,
            state=_worst(level for *_, level in parts[day]) if parts[day] or day >= known.start.date() else "unknown",
            seconds=round(_covered_seconds((start, end) for start, end, _ in parts[day])),
        )
        for day in (today - timedelta(ago) for ago in reversed(range(DAYS)))
    )
    affected = _covered_seconds((max(start, known.start), end) for day in parts.values() for start, end, _ in day)
    return Component(
        name=name,
        state=_worst(incident.level for incident in incidents if incident.ended_at is None),
        share_without_incident=max(0.0, 1 - affected / known.seconds) if known.seconds >= MIN_HISTORY_SECONDS else None,
        days=days,
    )


def _covered_seconds(spans: Iterable[tuple[datetime, datetime]]) -> float:
    """Return the total number of seconds that the spans cover, counting overlapping time once."""
    total, reached = 0.0, datetime.min.replace(tzinfo=UTC)
    for start, end in sorted(spans):
        total += max(0.0, (end - max(start, reached)).total_seconds())
        reached = max(reached, end)
    return total


def _worst(states: Iterable[State]) -> State:
    found = set(states)
    return "disrupted" if "disrupted" in found else "degraded" if "degraded" in found else "operational"
