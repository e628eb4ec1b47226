"""What arrives at the channels, as real HTTP servers see it, when incidents happen, processes die and channels fail."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from pydantic import JsonValue
from sqlalchemy.exc import OperationalError

from incident_commander.core.alert import Severity
from incident_commander.core.base import IncidentId, JsonObject, RunId
from incident_commander.core.event import EventKind, NewEvent, Update
from incident_commander.core.oncall.notification import Notification
from incident_commander.core.store import Database, Outbox
from incident_commander.oncall.channels import create_channels
from incident_commander.oncall.decisions.watcher import Watcher
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications

from ..core.store.databases import Home, alert, incident, opened
from ..loopback.receiver import Receiver, receiving
from .outage import diagnosis


async def breaks(database: Database, incident_id: str, severity: Severity = "high", **changes: object) -> None:
    """An incident that the agents looked at and handed to a person."""
    broken = incident(incident_id, title=f"Errors of {incident_id}", severity=severity, status="escalated", **changes)
    async with database.write() as unit:
        await unit.incidents.add(broken)
        await unit.alerts.save(alert(incident_id), IncidentId(incident_id))
        await unit.ledger.append(fired(incident_id, severity))
        await unit.ledger.append(happened(incident_id, "diagnosis.made", diagnosis().model_dump(mode="json")))


def fired(incident_id: str, severity: Severity, kind: EventKind = "alert.grouped") -> NewEvent:
    """The event of an incident's only alert."""
    return happened(
        incident_id, kind, {"name": "Errors", "service": "", "severity": severity, "fingerprint": incident_id}
    )


def happened(incident_id: str, kind: EventKind, payload: JsonObject | None = None) -> NewEvent:
    """An event of an incident, one of each kind."""
    return NewEvent(
        key=f"{incident_id}/{kind}", incident_id=IncidentId(incident_id), kind=kind, actor="test", clock="wall",
        occurred_at=datetime.now(UTC), payload=payload or {},
    )  # fmt: skip


async def ends(database: Database, incident_id: str) -> None:
    """Its alerts went away."""
    async with database.write() as unit:
        found = await unit.incidents.get(IncidentId(incident_id))
        await unit.incidents.update(found.model_copy(update={"status": "closed", "ended_at": datetime.now(UTC)}))
        await unit.ledger.append(happened(incident_id, "incident.status_changed", {"to": "closed", "reason": "so"}))


@contextlib.asynccontextmanager
async def notifying(database: Database, *urls: str) -> AsyncIterator[Notifications]:
    """A process that notifies by these addresses."""
    routing = Routing(create_channels([url.replace("http://", "json://") for url in urls], ""))
    service = Notifications(database, routing, "https://ic.example/ops", timedelta(seconds=0.3), 0.01)
    running = asyncio.create_task(service.run())
    try:
        yield service
    finally:
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)


async def until(holds: Callable[[], bool]) -> None:
    """Wait for what other tasks and threads do."""
    async with asyncio.timeout(180):
        while not holds():  # noqa: ASYNC110 - a server's thread announces nothing
            await asyncio.sleep(0.01)


async def told(database: Database, incident_id: str, count: int = 1) -> Sequence[Update]:
    """The updates on an incident's timeline, once there are so many."""
    async with asyncio.timeout(180):
        while True:
            async with database.read() as unit:
                events = await unit.ledger.of_incident(IncidentId(incident_id))
            found = [Update.model_validate(each.payload) for each in events if each.kind == "update.published"]
            if len(found) >= count:
                return found
            await asyncio.sleep(0.01)


def titles(receiver: Receiver, path: str = "/") -> list[JsonValue]:
    """The subjects that arrived."""
    return [posted["title"] for posted in receiver.posted(path) if isinstance(posted, dict)]


@pytest.fixture
def receiver() -> object:
    with receiving() as running:
        yield running


async def test_an_incident_is_told_once_and_its_timeline_says_to_whom(home: Home, receiver: Receiver) -> None:
    async with opened(home) as database, notifying(database, f"{receiver.url}/"):
        await breaks(database, "inc-1")
        (update,) = await told(database, "inc-1")
        async with database.write() as unit:
            await unit.ledger.append(fired("inc-1", "high", "alert.resent"))
        await ends(database, "inc-1")
        await told(database, "inc-1", 2)
    assert titles(receiver) == ["HIGH, needs you: Errors of inc-1", "HIGH, closed: Errors of inc-1"]
    assert update.delivered_to == (receiver.url.replace("http", "json"),)
    assert "Likely: checkout is overloaded. Found by the built-in checks." in update.body
    assert "https://ic.example/ops/incidents/inc-1" in update.body


async def test_what_has_gathered_comes_as_one_message_apart_from_what_is_urgent(
    tmp_path: Path, receiver: Receiver
) -> None:
    names = [f"inc-{number}" for number in range(7)]
    async with opened(tmp_path) as database:
        url = f"{receiver.url}/".replace("http://", "json://")
        watcher = Watcher(database, Routing(create_channels([url], "")), "https://ic.example/ops", lambda: None)
        for name in (*names, "urgent"):
            await breaks(database, name, "critical" if name == "urgent" else "medium")
        await watcher.look()
        async with notifying(database, f"{receiver.url}/"):
            for name in names:
                await told(database, name)
            await told(database, "urgent")
    assert sorted(titles(receiver)) == ["CRITICAL, needs you: Errors of urgent", "MEDIUM: 7 incidents (7 need you)"]
    assert all(f"Errors of {name}" in str(receiver.posted("/")) for name in names)


async def test_what_waits_when_a_process_dies_is_sent_by_the_next(tmp_path: Path, receiver: Receiver) -> None:
    async with opened(tmp_path) as database:
        async with notifying(database, "http://127.0.0.1:1/"):
            await breaks(database, "inc-1")
            (failed,) = await told(database, "inc-1")
            assert (failed.delivered_to, len(failed.failures)) == ((), 1)
        await breaks(database, "inc-2")
        async with notifying(database, f"{receiver.url}/"):
            await told(database, "inc-1", 2)
            await told(database, "inc-2")
    assert sorted(map(str, titles(receiver))) == [f"HIGH, needs you: Errors of inc-{number}" for number in (1, 2)]


async def test_a_channel_that_fails_holds_up_no_other_and_health_names_it(tmp_path: Path, receiver: Receiver) -> None:
    async with opened(tmp_path) as database, notifying(database, "http://127.0.0.1:1/", f"{receiver.url}/") as service:
        await breaks(database, "inc-1")
        (update,) = await told(database, "inc-1")
        (row,) = await service.state()
    assert row.state == "degraded"
    assert row.detail.startswith("json://127.0.0.1:1 has not accepted 1 message and is being retried: ")
    assert len(titles(receiver)) == len(update.delivered_to) == len(update.failures) == 1


async def test_a_failure_of_the_database_ends_no_notifications(
    tmp_path: Path, receiver: Receiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    reads = iter([OperationalError("SELECT", {}, Exception("it restarts"))])
    waiting = Outbox.waiting

    async def fails_once(self: Outbox) -> dict[int, Notification]:
        for error in reads:
            raise error
        return await waiting(self)

    monkeypatch.setattr(Outbox, "waiting", fails_once)
    monkeypatch.setattr("incident_commander.oncall.service.RESTART_SECONDS", 0)
    async with opened(tmp_path) as database, notifying(database, f"{receiver.url}/"):
        await breaks(database, "inc-1")
        await told(database, "inc-1")
    assert len(titles(receiver)) == 1


async def test_without_channels_the_timeline_has_the_message(tmp_path: Path) -> None:
    async with opened(tmp_path) as database, notifying(database):
        await breaks(database, "inc-1")
        (update,) = await told(database, "inc-1")
    assert (update.subject, update.delivered_to) == ("HIGH, needs you: Errors of inc-1", ())


async def test_a_notice_belongs_to_no_incident_and_practice_is_not_told(tmp_path: Path, receiver: Receiver) -> None:
    async with opened(tmp_path) as database, notifying(database, f"{receiver.url}/") as service:
        await breaks(database, "practice", practice_run=RunId("run-1"))
        await service.warn("lost alerts", "alerts were lost", "A post of 20 MB was refused.", quiet_seconds=60)
        await until(lambda: bool(receiver.posted("/")))
    assert titles(receiver) == ["CRITICAL: alerts were lost"]


async def test_a_summary_does_not_count_an_acknowledged_incident_as_one_that_needs_a_person(
    tmp_path: Path, receiver: Receiver
) -> None:
    async with opened(tmp_path) as database:
        url = f"{receiver.url}/".replace("http://", "json://")
        await breaks(database, "waiting", "medium")
        await breaks(database, "taken", "medium", taken_by="Ana")
        async with database.write() as unit:
            await unit.ledger.append(happened("taken", "incident.taken", {"by": "Ana", "before": "", "reason": ""}))
        await Watcher(database, Routing(create_channels([url], "")), "https://ic.example/ops", lambda: None).look()
        async with notifying(database, f"{receiver.url}/"):
            await told(database, "waiting")
    assert titles(receiver) == ["MEDIUM: 2 incidents (1 need you, 1 for information)"]
