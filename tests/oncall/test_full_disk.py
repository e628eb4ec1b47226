"""While the database refuses writes, paging goes on from memory, exactly as it would otherwise."""

import asyncio
import math
from contextlib import contextmanager
from datetime import timedelta

import pytest
from sqlalchemy import event
from sqlalchemy.exc import DBAPIError

from incident_commander.server.operating import disk_watch
from incident_commander.server.operating.leadership import Leadership

from .team import team

ROUTES = """
[[routes]]
notify = "ana"
then = "ben"
take_within_minutes = 5
"""
MINUTES = 12


@contextmanager
def refusing_writes(shop):
    """Make the database itself refuse this worker's writes."""
    engine = shop.database._engines.writing.sync_engine
    is_sqlite = engine.dialect.name == "sqlite"
    state = ["ON"]

    def set_read_only(connection, *_):
        setting = "PRAGMA query_only" if is_sqlite else "SET default_transaction_read_only"
        connection.cursor().execute(f"{setting} = {state[0]}")
        if not is_sqlite:
            connection.commit()

    event.listen(engine, "checkout", set_read_only)
    yield
    state[0] = "OFF"
    shop.database.refused_at = -math.inf


async def wait_minutes(shop, count):
    return [await shop.wait(60) for _ in range(count)]


async def do_nothing(shop):
    pass


async def acknowledge(shop):
    await shop.acknowledge("down")


async def snooze(shop):
    await shop.pause("down", "snooze", "ana", 3)


async def lose_first_responder(shop):
    shop.down.add("ana")
    await shop.add_responder("down", "cy")


@pytest.mark.parametrize("prepare", [do_nothing, acknowledge, snooze, lose_first_responder])
async def test_the_same_pages_are_sent_as_with_a_working_disk(tmp_path, prepare):
    routes = ROUTES + "page_again_after_minutes = 7\n"
    (tmp_path / "working").mkdir()
    async with team(tmp_path / "working", routes) as shop:
        await shop.fire("down")
        await prepare(shop)
        shop.investigates = False
        expected = await wait_minutes(shop, 3 * MINUTES)
    async with team(tmp_path, routes) as shop:
        await shop.fire("down")
        await prepare(shop)
        shop.investigates = False
        with refusing_writes(shop):
            sent = await wait_minutes(shop, 2 * MINUTES)
        sent += await wait_minutes(shop, MINUTES)
    assert any(expected[: 2 * MINUTES])
    assert sent == expected


async def test_an_incident_that_was_closed_with_a_silence_pages_when_that_ends(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        await shop.fire("down")
        await shop.close("down", silence=timedelta(minutes=3))
        shop.investigates = False
        with refusing_writes(shop):
            assert await shop.wait(181) == ["ana: CRITICAL, back"]
            assert await shop.wait(301) == ["ben: CRITICAL, not acknowledged"]
        await disk_watch.DiskWatch(shop.database, shop.notifications, {}).look()
        assert (await shop.settle(), (await shop.incident("down")).status) == ([], "open")


async def test_a_page_that_is_stored_while_it_is_being_sent_is_sent_once(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        await shop.fire("down")
        shop.clock.at += timedelta(seconds=301)
        with refusing_writes(shop):
            await shop.notifications.watcher.look()
        send = shop.send

        async def send_during_a_write(channel, message):
            async with shop.database.write():
                return await send(channel, message)

        shop.send = send_during_a_write
        assert await shop.settle() == ["ben: CRITICAL, not acknowledged"]


async def test_the_admins_are_told_once_and_what_was_sent_is_stored_afterwards(tmp_path, new_home):
    async with team(tmp_path, ROUTES, home=new_home()) as shop:
        problems = {}
        watch = disk_watch.DiskWatch(shop.database, shop.notifications, problems)
        await shop.fire("down")
        with refusing_writes(shop):
            assert await shop.wait(301) == ["ben: CRITICAL, not acknowledged"]
            for _ in range(2):
                await watch.look()
                await shop.settle()
            assert list(problems) == [disk_watch.PART]
        await watch.look()
        shop.start()
        await shop.settle()
        subjects = [attempt.message.subject for attempt in shop.attempts[2:]]
        assert (subjects, problems) == ([f"CRITICAL: {disk_watch.REFUSING}", disk_watch.RECOVERED], {})
        async with shop.database.read() as unit:
            published = await unit.ledger.of_incidents([(await shop.incident("down")).id], ["update.published"])
        assert len(published) == 2
        assert (await shop.database.verify_ledger()).valid


async def test_a_leader_stays_while_the_database_refuses_every_write(tmp_path, new_home, monkeypatch):
    monkeypatch.setattr("incident_commander.server.operating.leadership.STALLED_SECONDS", 0)
    monkeypatch.setattr("incident_commander.server.operating.leadership.WATCH_SECONDS", 0.01)
    async with team(tmp_path, ROUTES, home=new_home()) as shop:
        leadership = Leadership(shop.database)
        leadership._has_stalled = True
        with refusing_writes(shop):
            with pytest.raises(DBAPIError):
                await leadership.report()
            await leadership.require_eligible()
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(leadership.watch(lambda: False), 0.3)
