"""Sets and ends silences. Silenced alerts are stored and investigated, but notify nobody and start no action."""

import secrets
from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Self

from pydantic import model_validator

from ..access.form_fields import Ahead, Line, Reason
from ..domain.base import IncidentId, UtcDatetime, Value
from ..domain.event import INSTALLATION
from ..domain.manual import Silence, SilencedIncident
from ..store import Database, Unit
from ..store.incident_list import Moment
from ..store.manual_changes import NotPossible, append, unfinished

MOST_SILENCES = 200
_NAME = "silences"


class SilenceAsked(Value):
    """The alerts to silence. The silence starts immediately or, for a maintenance window, at `starts_at`."""

    alert: Line = ""
    service: Line = ""
    environment: Line = ""
    starts_at: UtcDatetime | None = None
    ends_at: Ahead
    reason: Reason

    @model_validator(mode="after")
    def _is_bounded(self) -> Self:
        if not (self.alert or self.service or self.environment):
            raise ValueError("name an alert, a service or an environment")
        if self.starts_at and self.starts_at >= self.ends_at:
            raise ValueError("it must start before it ends")
        return self


class IncidentSilenceAsked(Value):
    """The end time and the reason for silencing all alerts of an incident."""

    ends_at: Ahead
    reason: Reason


async def silences(unit: Unit, now: datetime) -> list[Silence]:
    """Return the active and scheduled silences, oldest first."""
    stored = (Silence.model_validate(each) for each in (await unit.values.get(_NAME) or {}).values())
    return [each for each in stored if each.ends_at > now]


async def moment(unit: Unit, now: datetime) -> Moment:
    """Return the given time together with the silences that are active at that time."""
    return Moment(now, [each for each in await silences(unit, now) if each.holds(now)])


async def set_silence(database: Database, by: str, asked: SilenceAsked) -> Silence:
    """Silence alerts. Raises NotPossible if there are too many silences."""
    async with database.write() as unit:
        return await _add(unit, by, asked.model_dump(exclude_none=True))


async def silence_incident(
    database: Database, incident_id: IncidentId, by: str, asked: IncidentSilenceAsked
) -> Silence:
    """Silence the alerts for every service in an open incident. Raises UnknownIncident or NotPossible."""
    async with database.write() as unit:
        incident = await unfinished(unit, incident_id)
        rules = await unit.alerts.counts_by_rule(incident_id)
        services = tuple(sorted({*incident.services, *(service for _, service, _ in rules)}))
        whole = SilencedIncident(id=incident.id, title=incident.title, severity=incident.severity, services=services)
        return await _add(unit, by, asked.model_dump() | {"incident": whole})


async def end_silence(database: Database, by: str, silence_id: str) -> Silence:
    """End a silence immediately. Raises NotPossible if it does not exist or has already ended."""
    async with database.write() as unit:
        known = {each.id: each for each in await silences(unit, datetime.now(UTC))}
        ended = known.pop(silence_id, None)
        if ended is None:
            raise NotPossible(f"there is no silence {silence_id[:40]!r}, or it has ended")
        await _store(unit, known.values())
        await append(unit, INSTALLATION, "silence.ended", by, ended.model_dump(mode="json"))
    return ended


async def _add(unit: Unit, by: str, fields: dict[str, object]) -> Silence:
    now = datetime.now(UTC)
    silence = Silence.model_validate({"id": f"sil-{secrets.token_hex(6)}", "by": by, "starts_at": now} | fields)
    others = await silences(unit, now)
    if len(others) >= MOST_SILENCES:
        raise NotPossible(f"there are {MOST_SILENCES} silences, which is the limit; end one first")
    await _store(unit, [*others, silence])
    await append(unit, INSTALLATION, "silence.set", by, silence.model_dump(mode="json"))
    return silence


async def _store(unit: Unit, current: Iterable[Silence]) -> None:
    await unit.values.put(_NAME, {each.id: each.model_dump(mode="json") for each in current})
