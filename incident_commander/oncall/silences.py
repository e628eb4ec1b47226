"""Sets and ends silences. Silenced alerts are stored and investigated, but notify nobody and start no action."""

import secrets
from collections.abc import Collection
from datetime import UTC, datetime
from typing import Self

from pydantic import (
    model_validator,
)

from incident_commander.alerts.alarms.holds import AlarmHolds, list_alarm_holds
from incident_commander.core.access.form_fields import Ahead, Line, Reason
from incident_commander.core.alert import DECLARED_SOURCE
from incident_commander.core.base import IncidentId, ServiceName, UtcDatetime, Value
from incident_commander.core.event import INSTALLATION
from incident_commander.core.fixes.manual import Silence, SilencedIncident, find_silenced_service
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.matchers import Matchers, parse_matchers
from incident_commander.core.privacy.needed_secrets import hide_silences
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change, require_open_real_incident
from incident_commander.core.store.repositories.incident_list import ListingMoment

from .matching import find_matcher_mistakes
from .silenced import build_silence_matchers, count_covered_alerts, find_silenced_incidents

MAX_SILENCES = 200
SILENCE_KEYS = {
    False: ValueKey("silences", dict[str, Silence], hide=hide_silences),
    True: ValueKey("silences with patterns", dict[str, Silence], hide=hide_silences),
}
"""The keys of the stored silences, by `Silence.patterns`.

An earlier version cannot read silences with patterns, and must go on paging while workers are upgraded one at a time.
"""


class BadPattern(ValueError):
    """A pattern of a new silence cannot match what its author meant. The message says what to write instead."""


class SilencedAlerts(Value):
    """The conditions of a silence. `*` and `?` are wildcards in `alert`, `service` and `environment`.

    Attributes:
        service: A service, or the machine of alerts that have no service.
        matchers: Conditions on labels in Alertmanager's syntax, such as `team="data"`.
    """

    alert: Line = ""
    service: Line = ""
    environment: Line = ""
    matchers: Matchers = ()

    @model_validator(mode="after")
    def _is_specific(self) -> Self:
        named = any(each.strip("*?") for each in (self.alert, self.service, self.environment))
        if not named and not any(each.is_positive for each in parse_matchers(self.matchers)):
            raise ValueError(
                "name an alert, a service or an environment, "
                'or add a matcher that requires a label, such as team="data"'
            )
        return self

    def draft(self) -> Silence:
        """Return an unsaved silence with these conditions."""
        now, fields = datetime.now(UTC), self.model_dump(include=set(SilencedAlerts.model_fields))
        return Silence(id="", starts_at=now, ends_at=now, by="", reason="", patterns=True, **fields)

    def mistakes(self) -> list[str]:
        """Return a sentence for each pattern that probably cannot match. An alert's name may contain any character."""
        matchers = (each for each in build_silence_matchers(self.draft()) if each.patterns != (self.alert,))
        return [f"{mistake}." for each in matchers for mistake in find_matcher_mistakes(each)]


class SilenceAsked(SilencedAlerts):
    """The alerts to silence. The silence starts immediately or, for a maintenance window, at `starts_at`.

    `*` and `?` are wildcards in `alert`, `service` and `environment`. `matchers` are conditions on labels in
    Alertmanager's syntax, such as `team="data"`.
    """

    starts_at: UtcDatetime | None = None
    ends_at: Ahead
    reason: Reason

    @model_validator(mode="after")
    def _is_bounded(self) -> Self:
        if self.starts_at and self.starts_at >= self.ends_at:
            raise ValueError("it must start before it ends")
        return self


class IncidentSilenceAsked(Value):
    """The end time and the reason for silencing all alerts of an incident."""

    ends_at: Ahead
    reason: Reason


async def list_silences(unit: Unit, now: datetime) -> list[Silence]:
    """Return the active and scheduled silences, with those of held alarms, in the order in which they start."""
    of_held_alarms = [hold.silence for hold in await list_alarm_holds(unit, now)]
    return sorted((*await _list_stored(unit, now), *of_held_alarms), key=lambda silence: silence.starts_at)


async def list_active_silences(unit: Unit, now: datetime) -> list[Silence]:
    """Return the silences that are active at the given time."""
    return [each for each in await list_silences(unit, now) if each.holds(now)]


async def read_silences_at(unit: Unit, now: datetime, incident_id: IncidentId | None = None) -> ListingMoment:
    """Return the given time together with the incidents that are silenced then. With an id, check only that one."""
    return ListingMoment(now, await find_silenced_incidents(unit, await list_active_silences(unit, now), incident_id))


async def is_silenced(unit: Unit, incident_id: IncidentId, now: datetime) -> bool:
    """Return whether all firing alerts of a real incident are silenced. If none is firing, all alerts are checked."""
    return incident_id in (await read_silences_at(unit, now, incident_id)).silenced


async def set_silence(database: Database, by: str, asked: SilenceAsked, *, is_limited: bool = False) -> Silence:
    """Silence alerts.

    Args:
        is_limited: Whether the author's role covers only some services. The silence then covers only the alerts of
            the service that it names, which the caller must have checked.

    Raises:
        BadPattern: A pattern looks like a mistake, and the silence covers no firing alert.
        NotPossible: There are too many silences.
    """
    if problems := asked.mistakes():
        async with database.read() as unit:
            if not await count_covered_alerts(unit, asked.draft()):
                raise BadPattern(" ".join(problems))
    within = find_silenced_service(asked.service, asked.matchers) if is_limited else ""
    async with database.write() as unit:
        return await _add(unit, by, asked.model_dump(exclude_none=True) | {"patterns": True, "within": within})


async def silence_incident(
    database: Database,
    incident_id: IncidentId,
    by: str,
    asked: IncidentSilenceAsked,
    within: Collection[str] | None = None,
) -> Silence:
    """Silence the alerts for every service in an open incident. Raises UnknownIncident or NotPossible.

    If the incident has only declarations, each gets its own silence, so that a drill never silences a real alert.

    Args:
        within: The services to which the author's role is limited. Alerts of other services are not silenced.
    """
    async with database.write() as unit:
        incident = await require_open_real_incident(unit, incident_id)
        rules = await unit.alerts.counts_by_rule(incident_id)
        present = {*incident.services, *(ServiceName(service) for _, service, _ in rules)}
        services = tuple(
            service
            for service in sorted({name for each in present for name in incident.original_names(each)})
            if within is None or any(name.lower() in within for name in incident.names_of(service))
        )
        whole = SilencedIncident(id=incident.id, title=incident.title, severity=incident.severity, services=services)
        # Paging compares the start with the times in the ledger, to find the alerts that the author could not see.
        fields = asked.model_dump() | {"incident": whole, "starts_at": database.now()}
        names = await _find_declared_names(unit, incident) or [""]
        added = [await _add(unit, by, fields | {"alert": name}) for name in names]
        return added[0]


async def _find_declared_names(unit: Unit, incident: Incident) -> list[str]:
    """Return the masked names of an incident's declarations, or nothing if it has a real alert too."""
    if set(incident.sources) != {DECLARED_SOURCE}:
        return []
    return sorted({redact_text(alert.as_sent.name) for alert in await unit.alerts.of_incident(incident.id)})


async def end_silence(database: Database, by: str, silence_id: str) -> Silence:
    """End a silence immediately. Raises NotPossible if it does not exist or has already ended."""
    async with database.write() as unit:
        holds = AlarmHolds(unit, database.now())
        if hold := await holds.find(silence_id):
            await holds.end(hold, by=by)
            return hold.silence
        known = {silence.id: silence for silence in await _list_stored(unit, datetime.now(UTC))}
        ended = known.pop(silence_id, None)
        if ended is None:
            raise NotPossible(f"there is no silence {silence_id[:40]!r}, or it has ended")
        await _store(unit, known.values())
        await record_manual_change(unit, INSTALLATION, "silence.ended", by, ended.model_dump(mode="json"))
    return ended


async def _add(unit: Unit, by: str, fields: dict[str, object]) -> Silence:
    now = datetime.now(UTC)
    silence = Silence.model_validate({"id": f"sil-{secrets.token_hex(6)}", "by": by, "starts_at": now} | fields)
    others = await _list_stored(unit, now)
    if len(others) >= MAX_SILENCES:
        raise NotPossible(f"there are {MAX_SILENCES} silences, which is the limit; end one first")
    await _store(unit, [*others, silence])
    await record_manual_change(unit, INSTALLATION, "silence.set", by, silence.model_dump(mode="json"))
    return silence


async def _list_stored(unit: Unit, now: datetime) -> list[Silence]:
    stored: list[Silence] = []
    for key in SILENCE_KEYS.values():
        stored += (await unit.values.get(key) or {}).values()
    return [silence for silence in stored if silence.ends_at > now]


async def _store(unit: Unit, current: Collection[Silence]) -> None:
    for patterns, key in SILENCE_KEYS.items():
        await unit.values.put(key, {silence.id: silence for silence in current if silence.patterns == patterns})
