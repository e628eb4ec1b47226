"""Provides the context of a stage: the incident's record, its environment, and the events that it adds to the
ledger.
"""

import time
from collections.abc import Awaitable, Callable, Collection, Iterable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Literal

from pydantic import TypeAdapter

from incident_commander.alerts.heartbeats import is_trial
from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId, JsonObject, ServiceName, Value
from incident_commander.core.diagnosis.findings import Verdict
from incident_commander.core.event import Event, EventKind, NewEvent
from incident_commander.core.fixes.approval_options import find_model_option
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.incident import Incident, IncidentStatus, Stage
from incident_commander.core.ports import Environment, EnvironmentClosed, Environments
from incident_commander.core.reason_codes import CodedReason, ReasonCode
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.telemetry import Gap

from .readings import SharedReading

Next = Literal["go_on", "ask", "again", "stop"]
"""The step after a stage: the next stage, a wait for a person's answer, another round of voting, or the end."""

_OBJECTS = TypeAdapter(dict[str, object])
_JSON = TypeAdapter(JsonObject)


ANSWERED = "/answered"
"""The part of the stage `authorise` that runs after a person's answer."""


def _build_prefix(incident_id: IncidentId, stage: Stage, round: int, part: str) -> str:
    return f"{incident_id}/{stage}{f'/{round}' if round > 1 else ''}{part}"


def build_approval_key(incident_id: IncidentId, round: int) -> str:
    """Return the key under which the stage `authorise` records that the plan of a round was approved as it is."""
    return f"{_build_prefix(incident_id, 'authorise', round, ANSWERED)}/approval.answered/1"


class StillFiring(Exception):
    """Raised when an alert starts firing just as the incident is being ended because no alert was firing.

    The stage must then be run again.
    """


class StageContext:
    """A single run of a stage for an incident.

    A repeated stage gives its events the same keys, and the ledger stores each key only once. A stage can therefore
    safely be run again, wherever it was interrupted.

    Attributes:
        began_at: When the stage began, on the incident's clock; a repeated stage keeps its original start time.
        round: The round of voting that the stage belongs to; 1 for a stage that runs once.
        gaps: The telemetry that the stage could not read.
        reading: The telemetry that another worker read for the stage, or None if the leader reads it.
        error: Why the stage was skipped, or empty if it was not.
        quiet: Whether the stage's updates are recorded without being sent.
        results: Further fields of the event `stage.finished`.
        last_writes: Run in the transaction that finishes the stage, so they take effect exactly once.
    """

    def __init__(
        self,
        database: Database,
        environment: Environment,
        record: IncidentRecord,
        stage: Stage,
        began_at: datetime,
        round: int = 1,
        part: str = "",
    ) -> None:
        self.environment = environment
        self.record = record
        self.stage = stage
        self.began_at = began_at
        self.round = round
        self._prefix = _build_prefix(record.incident.id, stage, round, part)
        self.gaps: tuple[Gap, ...] = ()
        self.reading: SharedReading | None = None
        self.error = ""
        self.quiet = False
        self.results: dict[str, object] = {}
        self.last_writes: list[Callable[[Unit], Awaitable[None]]] = []
        self._database = database
        self._drafted: list[NewEvent] = []
        self._counts: dict[str, int] = {}
        self._status: tuple[IncidentStatus, ReasonCode] | None = None
        self._until_clear = False
        self._verdict: Verdict | None = None
        self._certified: tuple[Certificate, Plan] | None = None
        self._wall_start = time.perf_counter()

    @property
    def incident(self) -> Incident:
        """The incident as it was when the stage began."""
        return self.record.incident

    @property
    def findings(self) -> IncidentRecord:
        """The record of the current investigation, without the findings of earlier ones."""
        return self.record.newest_investigation

    async def note(
        self,
        kind: EventKind,
        actor: str,
        payload: Value | dict[str, object],
        name: str | None = None,
        of: IncidentId | None = None,
        at: datetime | None = None,
    ) -> None:
        """Add an event to be written at the next flush, timestamped with the incident's clock.

        Args:
            name: Distinguishes this event from others of its kind in the stage. If None, the events are numbered.
            of: An ID to use in place of this incident's ID, for events about the whole installation.
            at: When the event happened, if that was before now.
        """
        self._counts[kind] = self._counts.get(kind, 0) + 1
        self._drafted.append(
            NewEvent(
                key=self.build_key(kind, name or str(self._counts[kind])),
                incident_id=of or self.incident.id,
                kind=kind,
                actor=actor,
                clock=self.environment.clock.kind,
                occurred_at=at or await self.environment.clock.now(),
                payload=payload.model_dump(mode="json") if isinstance(payload, Value) else _as_json(payload),
            )
        )

    def has_noted(self, kind: EventKind, name: str) -> bool:
        """Return whether this stage wrote the given event before it was interrupted."""
        return self.build_key(kind, name) in self.record.keys

    async def set_status(
        self,
        status: IncidentStatus,
        reason: str,
        code: ReasonCode = "",
        *,
        when_clear: bool = False,
        cleared_at: datetime | None = None,
    ) -> None:
        """Change the incident's status at the next flush.

        Setting the current status again does nothing, unless the incident is escalated again for a different reason.

        Args:
            when_clear: Whether the status is changing because no alert is firing. If so, the flush raises StillFiring
                if an alert is firing by then.
            cleared_at: When the last alert cleared, if that was reported late. The incident's duration ends there.
        """
        self._until_clear = when_clear
        if status != self.incident.status or (status == "escalated" and reason != self.record.status_reason):
            self._status = (status, code)
            change: dict[str, object] = {"from": self.incident.status, "to": status, "reason": reason}
            change |= CodedReason(code).fields()
            if cleared_at is not None:
                change["cleared_at"] = cleared_at.isoformat()
            await self.note("incident.status_changed", "response", change, name=status)

    def build_key(self, kind: EventKind, name: str) -> str:
        """Return the key of one of this stage's events."""
        return f"{self._prefix}/{kind}/{name}"

    def keep(self, certificate: Certificate, plan: Plan) -> None:
        """Store a certificate and its plan at the next flush."""
        self._certified = (certificate, plan)

    def set_verdict(self, verdict: Verdict) -> None:
        """Set the verdict about the cause at the next flush."""
        self._verdict = verdict

    async def alerts(self) -> tuple[Alert, ...]:
        """Return the incident's current alerts, including resolved ones."""
        async with self._database.read() as unit:
            return tuple(await unit.alerts.of_incident(self.incident.id))

    async def list_watched_alerts(self) -> tuple[Alert, ...]:
        """Return the alerts that can verify the incident's fix. After a merge, they are in the other incident."""
        if alerts := await self.alerts():
            return alerts
        async with self._database.read() as unit:
            present = await read_present_record(unit, self.incident.id)
            return tuple(await unit.alerts.of_incident(present.incident.id))

    async def has_ended(self) -> bool:
        """Return whether the incident has ended by now. A merged incident goes on in the other one."""
        async with self._database.read() as unit:
            return (await read_present_record(unit, self.incident.id)).incident.ended_at is not None

    async def list_alerts_begun(self, services: Collection[ServiceName], start: datetime, end: datetime) -> list[Alert]:
        """Return the firing alerts of some services that began in a period, from all open incidents."""
        alerts: list[Alert] = []
        async with self._database.read() as unit:
            members = await unit.alerts.of_services(self.incident.practice_run, services, start, end)
            for incident_id in dict.fromkeys(member.incident_id for member in members if member.status == "firing"):
                alerts += await unit.alerts.of_incident(incident_id)
        firing = (alert for alert in alerts if alert.status == "firing" and alert.service in services)
        return [alert for alert in firing if start < alert.starts_at <= end]

    async def is_test(self) -> bool:
        """Return whether the incident has only test alerts, such as those of a monitoring tool's test button."""
        alerts = await self.alerts()
        return bool(alerts) and all(map(is_trial, alerts))

    async def firing(self) -> bool:
        """Return whether an alert of the incident is firing now."""
        async with self._database.read() as unit:
            return await unit.alerts.any_firing(self.incident.id)

    def note_gaps(self, gaps: Iterable[Gap]) -> None:
        """Add to the telemetry that the stage could not read."""
        self.gaps = tuple(dict.fromkeys((*self.gaps, *gaps)))

    async def flush(self) -> None:
        """Write the drafted events in one transaction and reload the record."""
        await self._flush(self.stage)
        self.record = await load_record(self._database, self.incident.id)

    async def begin(self) -> None:
        """Write the stage's start event, and add the event to the record without reloading the record."""
        await self.note("stage.started", "response", {"stage": self.stage, "round": self.round})
        incident, events = await self._flush(self.stage)
        self.record = IncidentRecord(incident, (*self.record.events, *events))

    async def _flush(self, stage: Stage | None) -> tuple[Incident, list[Event]]:
        async with self._database.write() as unit:
            return await self._write(unit, stage)

    async def finish(self, following: Next) -> None:
        """Advance the incident's clock by the stage's assumed duration, then write the remaining events."""
        # A real stage has none. Waiting for its start would take hours after the clock was set back.
        if charged := self.environment.stage_seconds.get(self.stage):
            with suppress(EnvironmentClosed):  # The demo run was reset, so the next stage closes the incident.
                await self.environment.clock.advance_to(self.began_at + timedelta(seconds=charged))
        now = await self.environment.clock.now()
        finished = {
            "stage": self.stage,
            "round": self.round,
            "next": following,
            "wall_ms": round((time.perf_counter() - self._wall_start) * 1000, 3),
            "clock_seconds": (now - self.began_at).total_seconds(),
            "gaps": [gap.model_dump(mode="json") for gap in self.gaps],
            "error": self.error,
        }
        async with self._database.write() as unit:
            for write in self.last_writes:
                await self._write(unit, self.stage)
                await write(unit)
            await self.note("stage.finished", "response", finished | self.results, at=now)
            await self._write(unit, stage=None)

    async def _write(self, unit: Unit, stage: Stage | None) -> tuple[Incident, list[Event]]:
        incident = await unit.incidents.get(self.incident.id)
        changes: dict[str, object] = {"stage": stage}
        if self._verdict is not None:
            changes["verdict"] = self._verdict
        if self._status is not None:
            if self._until_clear and await unit.alerts.any_firing(incident.id):
                raise StillFiring(f"an alert of {incident.id!r} began to fire before it could be {self._status[0]}")
            if await _keeps_status(unit, incident, *self._status):
                self._drafted = [event for event in self._drafted if event.kind != "incident.status_changed"]
            else:
                changes["status"] = self._status[0]
                ended = is_end(self._status[0], incident)
                changes["ended_at"] = await self.environment.clock.now() if ended else None
        updated = incident.model_copy(update=changes)
        if updated != incident:
            await unit.incidents.update(updated)
        written = await unit.ledger.append_all([event for event in self._drafted if event.key not in self.record.keys])
        if self._certified is not None:
            await unit.certificates.save(*self._certified)
        self._drafted.clear()
        self._status = None
        return updated, written


async def _keeps_status(unit: Unit, incident: Incident, wanted: IncidentStatus, code: ReasonCode) -> bool:
    """Return whether a stage's change of status is dropped.

    It is dropped if a person closed the incident while the stage ran. An incident is also not escalated while a model's
    proposal can still be approved, unless the response itself has failed. It does not end before a command that a
    person has just reported is verified.
    """
    if incident.traits.staffed and incident.ended_at is not None:
        return True
    if wanted == "closed" and incident.traits.staffed:
        newest = await unit.ledger.newest_of(incident.id, ("order.given", "order.accepted", "action.requested"), 1)
        return IncidentRecord(incident, newest).has_waiting_report(datetime.now(UTC))
    gives_up_waiting = incident.status == "awaiting_approval" and wanted == "escalated" and code != "response_failed"
    return gives_up_waiting and find_model_option(await read_incident_record(unit, incident.id)) is not None


def is_end(status: IncidentStatus, incident: Incident) -> bool:
    """Return whether an incident has ended when it has this status.

    Resolved and closed incidents have ended. An escalated incident stays open until its alerts clear. However, if its
    environment has no people on call, escalating the incident ends it.
    """
    return status in ("resolved", "closed") or (status == "escalated" and not incident.traits.staffed)


async def open_context(
    database: Database,
    environments: Environments,
    record: IncidentRecord,
    stage: Stage,
    round: int = 1,
    part: str = "",
) -> StageContext:
    """Start a stage, or run it again after it was interrupted.

    Args:
        part: Distinguishes the part of a stage that runs after a person's answer from the first part.
    """
    environment = (await environments.environment(record.incident.practice_run)).narrow_to(record.incident)
    started = record.stage_event("stage.started", stage, round)
    began_at = started.occurred_at if started else await environment.clock.now()
    context = StageContext(database, environment, record, stage, began_at, round, part)
    if started is None:
        await context.begin()
    return context


async def load_record(database: Database, incident_id: IncidentId) -> IncidentRecord:
    """Read an incident with all its events.

    Raises:
        UnknownIncident: No incident has this id.
    """
    async with database.read() as unit:
        return await read_incident_record(unit, incident_id)


async def read_incident_record(unit: Unit, incident_id: IncidentId) -> IncidentRecord:
    """Read an incident with all its events in an open transaction. Raises UnknownIncident."""
    return IncidentRecord(await unit.incidents.get(incident_id), await unit.ledger.of_incident(incident_id))


async def read_present_record(unit: Unit, incident_id: IncidentId) -> IncidentRecord:
    """Read an incident or, if it was merged, the incident that has its alerts now."""
    record = await read_incident_record(unit, incident_id)
    while successor := record.coded_status_reason.successor:
        record = await read_incident_record(unit, IncidentId(successor))
    return record


def _as_json(payload: dict[str, object]) -> JsonObject:
    """Convert a payload with domain values, times and enums to plain JSON."""
    return _JSON.validate_json(_OBJECTS.dump_json(payload))
