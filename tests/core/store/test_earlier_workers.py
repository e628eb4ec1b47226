"""Alerts are stored as they were sent only while a worker that cannot read masked values may have to route them."""

import psycopg
import pytest

from incident_commander.core.event import NewEvent
from incident_commander.core.store import Database
from incident_commander.core.store.upkeep.session_lock import SessionLock

from .databases import alert, incident

pytestmark = pytest.mark.needs("external_programs")

OWNER = "ana@example.com"


async def is_stored_as_sent(database, url, name):
    async with database.write() as unit:
        masked = unit.masked_values.mask(alert(name).updated({"labels": {"owner": OWNER}}))
        await unit.incidents.add(incident(name))
        await unit.alerts.save(masked, name)
        payload = {"alert": masked.model_dump(mode="json")}
        fields = {"kind": "alert.grouped", "actor": "ingest", "clock": "wall", "occurred_at": masked.starts_at}
        unit.ledger.queue(NewEvent(key=name, incident_id=name, payload=payload, **fields), masked.originals)
    async with database.read() as unit:
        assert await unit.alerts.of_incident(name) == (masked,)
        assert (await unit.ledger.get(name)).payload == payload
    query = "SELECT document, payload FROM alerts JOIN ledger_events USING (incident_id) WHERE incident_id = %s"
    with psycopg.connect(url) as connection:
        (is_plain,) = {OWNER in text for text in connection.execute(query, [name]).fetchone()}
    return is_plain


async def test_alerts_are_stored_as_sent_only_while_an_earlier_worker_leads_or_could_lead(postgres, tmp_path):
    url = postgres.database()
    database, leader, follower = Database(url, tmp_path / "key"), SessionLock(url), SessionLock(url)
    await database.open()
    try:
        assert (await leader.acquire(), await follower.acquire()) == (True, False)
        assert not await is_stored_as_sent(database, url, "before")
        with psycopg.connect(url, autocommit=True) as earlier:  # It sends the statements of version 0.5.
            earlier.execute("SELECT pg_try_advisory_lock(%s)", [0x1C0DF])
            assert await is_stored_as_sent(database, url, "following")
            await leader.release()
            earlier.execute("SELECT pg_advisory_lock(%s)", [0x1C0DF])
            earlier.execute("SELECT 1")
            assert await is_stored_as_sent(database, url, "leading")
            earlier.execute("SELECT pg_advisory_unlock_all()")
            earlier.execute("SELECT 1")
            assert not await is_stored_as_sent(database, url, "after")
        assert (await database.verify_ledger()).valid
    finally:
        for close in (leader.release, follower.release, database.close):
            await close()


async def test_a_worker_of_0_6_is_told_from_one_of_this_version_and_from_one_of_0_5(postgres, tmp_path):
    async def list_versions():
        async with database.read() as unit:
            return [version for version in ("0.5", "0.6") if await unit.has_earlier_worker(version)]

    url = postgres.database()
    database, leader, follower = Database(url, tmp_path / "key"), SessionLock(url), SessionLock(url)
    await database.open()
    try:
        assert (await leader.acquire(), await follower.acquire(), await list_versions()) == (True, False, [])
        with psycopg.connect(url, autocommit=True) as earlier:  # It sends the statements of version 0.6.
            earlier.execute("SELECT pg_try_advisory_lock(%s) AS is_leader", [0x1C0DF])
            assert await list_versions() == ["0.6"]
            await leader.release()
            earlier.execute("SELECT pg_advisory_lock(%s)", [0x1C0DF])
            earlier.execute("SELECT 1 AS is_alive")
            assert await list_versions() == ["0.6"]
    finally:
        for close in (leader.release, follower.release, database.close):
            await close()
