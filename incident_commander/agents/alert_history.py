"""When each alert of an incident fired, from its ledger events."""

from collections import Counter
from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import NamedTuple

from ..domain.event import Event
from ..domain.record import IncidentRecord
from ..domain.texts.wording import listed
from .updates import one_line


class Firing(NamedTuple):
    """One period in which an alert fired. `until` is None if its end was not reported."""

    fingerprint: str
    name: str
    summary: str
    since: datetime
    until: datetime | None = None


def firings(record: IncidentRecord) -> list[Firing]:
    """The periods of the incident's alerts, by their start. Alerts that were moved to another incident are left out."""
    periods: dict[str, list[Firing]] = {}
    for event in record.of_kind("alert.grouped", "alert.resent", "alert.resolved", "alert.expired", "alert.moved"):
        fingerprint = str(event.payload.get("fingerprint", event.key))
        own = periods.setdefault(fingerprint, [])
        is_firing = bool(own) and own[-1].until is None
        if event.kind == "alert.moved":
            own.clear()
        elif event.kind in ("alert.resolved", "alert.expired"):
            if is_firing:
                own[-1] = own[-1]._replace(until=max(own[-1].since, _stated(event, "ends_at")))
        elif not is_firing:
            since = _stated(event, "starts_at")
            if own and since <= (own[-1].until or since):
                since = event.occurred_at
            own.append(Firing(fingerprint, str(event.payload.get("name", "")), _summary(event), since))
    return sorted((each for own in periods.values() for each in own), key=lambda each: each.since)


def around_start(record: IncidentRecord, alerts: Sequence[Firing]) -> tuple[list[Firing], list[Firing]]:
    """The periods that are too old to count for the incident's start, and the others, of which the first marks it."""
    start = min(record.incident.began_at, record.incident.opened_at)
    own = [each for each in alerts if each.since >= start]
    return ([each for each in alerts if each.since < start], own) if own else ([], list(alerts))


def counted_names(names: Iterable[str], most: int = 3) -> str:
    """The most frequent names, for example `KubePodNotReady (5), TargetDown and 4 others`."""
    counts = Counter(names)
    shown = [one_line(name, 40) + (f" ({count:,})" if count > 1 else "") for name, count in counts.most_common(most)]
    others = counts.total() - sum(count for _, count in counts.most_common(most))
    return listed([*shown, f"{others:,} other{'s' * (others > 1)}"] if others else shown)


def _stated(event: Event, field: str) -> datetime:
    """The time that the sender states, but never one after the event."""
    stated = event.payload.get(field)
    return min(datetime.fromisoformat(stated), event.occurred_at) if isinstance(stated, str) else event.occurred_at


def _summary(event: Event) -> str:
    alert = event.payload.get("alert")
    annotations = alert.get("annotations") if isinstance(alert, dict) else None
    return str(annotations.get("summary", "")) if isinstance(annotations, dict) else ""
