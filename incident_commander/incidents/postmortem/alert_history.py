"""Uses ledger events to reconstruct the periods in which an incident's alerts were firing."""

from collections import Counter
from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import NamedTuple

from incident_commander.core.event import Event
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.wording import listed, one_line


class Firing(NamedTuple):
    """One period in which an alert fired. `until` is None if its end was not reported."""

    fingerprint: str
    name: str
    summary: str
    since: datetime
    until: datetime | None = None


def firings(record: IncidentRecord) -> list[Firing]:
    """Return the periods in which the incident's alerts fired, oldest first.

    Alerts that were moved to another incident are excluded.
    """
    periods: dict[str, list[Firing]] = {}
    for event in record.of_kind("alert.grouped", "alert.resent", "alert.resolved", "alert.expired", "alert.moved"):
        fingerprint = str(event.payload.get("fingerprint", event.key))
        _apply(event, fingerprint, periods.setdefault(fingerprint, []))
    return sorted((each for history in periods.values() for each in history), key=lambda each: each.since)


def around_start(record: IncidentRecord, alerts: Sequence[Firing]) -> tuple[list[Firing], list[Firing]]:
    """Split the periods in which alerts fired into two lists.

    The first has the periods that began before the incident's start, and the second has all others.
    """
    start = min(record.incident.began_at, record.incident.opened_at)
    since_start = [each for each in alerts if each.since >= start]
    return ([each for each in alerts if each.since < start], since_start) if since_start else ([], list(alerts))


def counted_names(names: Iterable[str], max_names: int = 3) -> str:
    """List the most frequent names with their counts, for example `KubePodNotReady (5), TargetDown and 4 others`."""
    counts = Counter(names)
    shown = [
        one_line(name, 40) + (f" ({count:,})" if count > 1 else "") for name, count in counts.most_common(max_names)
    ]
    others = counts.total() - sum(count for _, count in counts.most_common(max_names))
    if others:
        shown.append("1 other" if others == 1 else f"{others:,} others")
    return listed(shown)


def _apply(event: Event, fingerprint: str, history: list[Firing]) -> None:
    """Update the periods of one alert with an event about it."""
    is_firing = bool(history) and history[-1].until is None
    if event.kind == "alert.moved":
        history.clear()
    elif event.kind in ("alert.resolved", "alert.expired"):
        if is_firing:
            history[-1] = history[-1]._replace(until=max(history[-1].since, _stated(event, "ends_at")))
    elif not is_firing:
        since = _stated(event, "starts_at")
        # Some senders repeat the first start time when an alert fires again.
        if history and since <= (history[-1].until or since):
            since = event.occurred_at
        history.append(Firing(fingerprint, str(event.payload.get("name", "")), _summary(event), since))


def _stated(event: Event, field: str) -> datetime:
    """Return the time that the alert's sender reported, or the event's own time, whichever is earlier."""
    stated = event.payload.get(field)
    return min(datetime.fromisoformat(stated), event.occurred_at) if isinstance(stated, str) else event.occurred_at


def _summary(event: Event) -> str:
    alert = event.payload.get("alert")
    annotations = alert.get("annotations") if isinstance(alert, dict) else None
    return str(annotations.get("summary", "")) if isinstance(annotations, dict) else ""
