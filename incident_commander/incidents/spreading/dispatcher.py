"""Hands the reading of incidents to the followers' queues, and takes it back if a follower does not deliver."""

import asyncio
import logging
import secrets
import time
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import cast

from dbos import DBOSClient, EnqueueOptions
from prometheus_client import Counter
from sqlalchemy import Engine, event, func, inspect, select, table
from sqlalchemy.engine.interfaces import DBAPIConnection

from incident_commander.core.base import IncidentId
from incident_commander.core.store import Database
from incident_commander.core.store.pools import MAX_DISPATCHER_CONNECTIONS
from incident_commander.core.store.upkeep.outage import summarise_database_error
from incident_commander.telemetry.source import SourceGroup

from ..readings import Purpose, Read, SharedReading, skip_remote_reading
from ..workflows.encryption import EncryptingSerializer
from ..workflows.engine import create_workflow_client, create_workflow_pool
from ..workflows.queue import InvestigationQueue
from .offers import OFFER, READ, SCHEMA, VERSION, FollowerOffer, store_terms
from .terms import Terms, can_read_all_sources

SILENT_SECONDS = 5.0
"""How long a follower may fail to renew its offer, or to start a reading, before the leader takes its work back."""
MAX_READING_SECONDS = 60.0
FRESH = timedelta(seconds=60)
"""A stage that begins this long after a reading does not reuse it, but reads the telemetry again."""
FORGOTTEN_SECONDS = 60.0
"""How long a follower may be silent before its offer and its queue are deleted."""
_LOOK_SECONDS, _POLL_SECONDS = 1.0, 0.15

_READINGS = Counter("ic_shared_readings", "Readings that the leader handed to other workers", ["outcome"])
_log = logging.getLogger(__name__)


class Dispatcher:
    """The leader's side of the followers' queues. Until `run` is called, it hands out nothing."""

    def __init__(self, database: Database, url: str, queue: InvestigationQueue) -> None:
        self._database, self._url, self._queue = database, url, queue
        self._client: DBOSClient | None = None
        self._read_here: Read = skip_remote_reading
        self._heard: dict[str, tuple[int, float]] = {}
        self._awaited: set[str] = set()

    async def run(self, read_terms: Callable[[], Terms], sources: SourceGroup, read_here: Read) -> None:
        """Tell the queue which slots the followers offer, until cancelled. `read_here` replaces a failed follower."""
        connections = create_workflow_pool(self._url, MAX_DISPATCHER_CONNECTIONS)
        event.listen(connections, "connect", _limit_lock_waits)
        serializer = EncryptingSerializer(lambda: self._database.cipher)
        self._client = client = create_workflow_client(self._url, serializer, SCHEMA, connections)
        self._read_here, self._heard, tidy_at = read_here, {}, 0.0
        try:
            async for _ in self._database.activity.repeat(_LOOK_SECONDS):
                if await asyncio.to_thread(_has_follower, connections):
                    break
            await sources.check()
            while True:
                states = sources.list_states()
                await self._look(
                    client, read_terms().with_sources(states), leader_reads_all=can_read_all_sources(states)
                )
                if time.monotonic() > tidy_at:
                    tidy_at = time.monotonic() + FORGOTTEN_SECONDS
                    await self._tidy(client)
                await asyncio.sleep(_LOOK_SECONDS)
        finally:
            self._client, self._queue.offered, self._queue.followers_only = None, {}, False
            client.destroy()
            connections.dispose()

    async def read(self, incident_id: IncidentId, now: datetime, purpose: Purpose) -> SharedReading | None:
        """Return the reading of an incident that holds a follower's slot, or None if the caller must read."""
        turn, client = self._queue.turn_of(incident_id), self._client
        if turn is None or not turn.worker or client is None:
            return None
        if purpose not in turn.readings:
            await self._queue.hold_slot(turn)
            delivered = await self._hand_out(client, turn.worker, incident_id, now, purpose)
            turn.taken_back |= delivered is None
            # Read once for all stages. Reading again in each stage would hold up the leader's own queries.
            turn.readings[purpose] = delivered or await self._read_here(incident_id, now, purpose)
            turn.slot = "freed"
        reading = turn.readings[purpose]
        return reading if reading and now - reading.at < FRESH else None

    async def _hand_out(
        self, client: DBOSClient, worker: str, incident_id: IncidentId, now: datetime, purpose: Purpose
    ) -> SharedReading | None:
        name = f"{READ}/{incident_id}/{secrets.token_hex(4)}"
        options = EnqueueOptions(workflow_name=READ, queue_name=worker, workflow_id=name, app_version=VERSION)
        reading = None
        self._awaited.add(name)
        try:
            async with asyncio.timeout(MAX_READING_SECONDS):
                await client.enqueue_async(options, incident_id, now, purpose)
                reading = await self._result(client, worker, name)
            async with asyncio.timeout(_LOOK_SECONDS):  # a frozen follower may have locked the row
                await client.delete_workflow_async(name)  # so that a late result has nowhere to go
        except Exception as error:  # noqa: BLE001 - the leader can always do the work itself
            _log.warning(
                "incident=<%s>, error=<%s> | the queue did not work", incident_id, summarise_database_error(error)
            )
        finally:
            self._awaited.remove(name)
        _READINGS.labels("delivered" if reading else "taken_back").inc()
        if reading:
            _log.info("incident=<%s>, worker=<%s> | a follower has read the telemetry", incident_id, worker)
        return reading

    async def _result(self, client: DBOSClient, worker: str, name: str) -> SharedReading | None:
        start_by = time.monotonic() + SILENT_SECONDS
        while self._is_alive(worker):
            await asyncio.sleep(_POLL_SECONDS)
            (found,) = await client.list_workflows_async(workflow_ids=[name], load_input=False)
            if found.status == "SUCCESS":
                return cast(SharedReading | None, found.output)
            if found.status != "PENDING" and (found.status != "ENQUEUED" or time.monotonic() > start_by):
                break
        _log.warning("worker=<%s>, workflow=<%s> | not delivered, so the leader does the work", worker, name)
        return None

    async def _look(self, client: DBOSClient, terms: Terms, *, leader_reads_all: bool) -> None:
        await store_terms(self._database, terms)
        found = await client.list_workflows_async(name=OFFER, load_input=False, load_output=False)
        offers = {each.workflow_id: FollowerOffer.model_validate(each.attributes or {}) for each in found}
        # A follower is alive if its offer keeps changing, so the workers' clocks need not agree.
        now, before, self._heard = time.monotonic(), self._heard, {}
        for name, offer in offers.items():
            beat, heard = before.get(name, (offer.beat, now - SILENT_SECONDS))
            self._heard[name] = offer.beat, heard if beat == offer.beat else now
        alive = {name: each for name, each in offers.items() if self._is_alive(name)}
        fit = {name: each for name, each in alive.items() if each.slots and each.terms == terms.shared_digest()}
        better = {name: each for name, each in fit.items() if each.reads_all and not leader_reads_all}
        self._queue.offered = {name: each.slots for name, each in (better or fit).items()}
        self._queue.followers_only = bool(better)

    def _is_alive(self, worker: str) -> bool:
        return worker in self._heard and time.monotonic() - self._heard[worker][1] < SILENT_SECONDS

    async def _tidy(self, client: DBOSClient) -> None:
        """Delete the readings that nobody is waiting for, and the offers and queues of followers that are gone."""
        readings = await client.list_workflows_async(name=READ, load_input=False, load_output=False)
        gone = [name for name, (_, heard) in self._heard.items() if time.monotonic() - heard > FORGOTTEN_SECONDS]
        for name in gone:
            await client.delete_queue_async(name)
        if left := gone + [each.workflow_id for each in readings if each.workflow_id not in self._awaited]:
            await client.delete_workflows_async(left)


def _limit_lock_waits(connection: DBAPIConnection, _record: object) -> None:
    """Give up on a row that a frozen follower has locked. Otherwise, such waits could use up the few connections."""
    connection.cursor().execute("SET lock_timeout = '1s'")
    connection.commit()


def _has_follower(connections: Engine) -> bool:
    """Return whether a follower has registered a queue. Until then, the schema may be missing or incomplete."""
    with connections.connect() as connection:
        queues = select(func.count()).select_from(table("queues", schema=SCHEMA))
        return inspect(connection).has_table("queues", SCHEMA) and bool(connection.scalar(queues))
