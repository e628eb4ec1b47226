"""An intake of webhooks on a database of its own, with the incidents that came of them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from pydantic import JsonValue

from incident_commander.alerts import AlertOutcome, Intake, parse_alertmanager, parse_generic
from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.core.event import Event
from incident_commander.core.incident import Incident
from incident_commander.core.store import Database
from incident_commander.telemetry.unconfigured import NoTelemetry

from .worlds import NOON, Worlds

MINUTE = timedelta(minutes=1)
Labels = Mapping[str, str]


@dataclass
class IntakeBench:
    """Posts alerts at the times at which they begin or end; nothing calls anything unless `worlds` says so."""

    database: Database
    worlds: Worlds = field(default_factory=lambda: Worlds(topology=NoTelemetry()))
    called: list[IncidentId] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.intake = Intake(self.database, self.worlds, self._opened)

    async def _opened(self, incident_id: IncidentId) -> None:
        self.called.append(incident_id)

    async def fire(self, *alerts: Labels, minute: float = 0, **annotations: str) -> list[AlertOutcome]:
        """Post alerts that begin some minutes after noon."""
        return await self._post(alerts, minute, None, annotations)

    async def resolve(self, *alerts: Labels, minute: float, began: float = 0) -> list[AlertOutcome]:
        """Post that alerts are over."""
        return await self._post(alerts, began, minute, {})

    async def send(self, *bodies: JsonValue) -> list[AlertOutcome]:
        """Post bodies to the generic endpoint, one after the other."""
        outcomes: list[AlertOutcome] = []
        for body in bodies:
            parsed = parse_generic(body, self.worlds.live.at)
            assert not parsed.bad
            outcomes += (await self.intake.accept(parsed.alerts)).outcomes
        return outcomes

    async def firing(self) -> list[Alert]:
        """The alerts that fire, in the order in which they were stored."""
        async with self.database.read() as unit:
            return [each.alert for each in reversed(await unit.alerts.recent(1000)) if each.alert.status == "firing"]

    async def _post(
        self, alerts: Sequence[Labels], began: float, ended: float | None, annotations: dict[str, str]
    ) -> list[AlertOutcome]:
        now = max(self.worlds.live.at, at(began if ended is None else ended))
        self.worlds.live.at = now
        entries: list[JsonValue] = [
            {
                "status": "firing" if ended is None else "resolved",
                "labels": dict(labels),
                "annotations": dict(annotations),
                "startsAt": at(began).isoformat(),
                "endsAt": "0001-01-01T00:00:00Z" if ended is None else at(ended).isoformat(),
            }
            for labels in alerts
        ]
        parsed = parse_alertmanager({"version": "4", "alerts": entries}, now)
        assert not parsed.bad
        return list((await self.intake.accept(parsed.alerts)).outcomes)

    async def incidents(self) -> tuple[Incident, ...]:
        """All of them, the oldest first."""
        async with self.database.read() as unit:
            return await unit.incidents.all()

    async def events(self, incident: Incident) -> tuple[Event, ...]:
        """An incident's events."""
        async with self.database.read() as unit:
            return await unit.ledger.of_incident(incident.id)

    async def end(self, incident: Incident, minute: float, status: str = "closed") -> None:
        """End an incident, as the response does."""
        async with self.database.write() as unit:
            await unit.incidents.update(incident.model_copy(update={"status": status, "ended_at": at(minute)}))


def at(minute: float) -> datetime:
    """Some minutes after noon."""
    return NOON + minute * MINUTE
