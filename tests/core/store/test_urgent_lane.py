"""Urgent work goes before queued work, and queued work is not mistaken for an outage."""

import asyncio
from contextlib import AsyncExitStack

import pytest

from incident_commander.core.store import Database
from incident_commander.core.store.database import MAX_SQLITE_READERS
from incident_commander.core.store.pools import MAX_READERS
from incident_commander.core.store.upkeep import readiness
from incident_commander.core.store.write_lock import URGENT_IN_A_ROW, WriteLock

from .databases import incident


async def queue(lock: WriteLock, served: list[str], *names: str) -> list[asyncio.Task[None]]:
    async def write(name: str) -> None:
        async with lock.held(urgent=name.startswith("page")):
            served.append(name)
            await asyncio.sleep(0)

    tasks = [asyncio.create_task(write(name)) for name in names]
    await asyncio.sleep(0)
    return tasks


async def test_an_urgent_writer_goes_before_all_waiting_ordinary_writers(database: Database) -> None:
    served = []

    async def write(name: str) -> None:
        async with database.write(urgent=name.startswith("page")):
            served.append(name)

    async with database.write():
        writers = asyncio.gather(*map(write, ("a", "b", "page 1", "c", "page 2")))
        await asyncio.sleep(0)
    await writers
    assert served == ["page 1", "page 2", "a", "b", "c"]


async def test_a_stream_of_urgent_writers_does_not_starve_ordinary_ones() -> None:
    lock, served = WriteLock(), list[str]()
    async with lock.held(urgent=False):
        writers = await queue(lock, served, "a", "b", *["page"] * URGENT_IN_A_ROW * 4)
    await asyncio.gather(*writers)
    assert (served.index("a"), served.index("b")) == (URGENT_IN_A_ROW, 2 * URGENT_IN_A_ROW + 1)


@pytest.mark.parametrize("its_turn_has_come", [False, True])
async def test_a_cancelled_writer_passes_the_lock_on(its_turn_has_come: bool) -> None:
    lock, served = WriteLock(), list[str]()
    async with lock.held(urgent=False):
        page, other = await queue(lock, served, "page", "a")
        if not its_turn_has_come:
            page.cancel()
    if its_turn_has_come:
        page.cancel()
    await asyncio.gather(other, *await queue(lock, served, "b"))
    assert served == ["a", "b"]


async def test_ordinary_readers_cannot_use_up_the_connections_of_urgent_work(database: Database) -> None:
    async with AsyncExitStack() as readers:
        for _ in range(MAX_SQLITE_READERS if database.file else MAX_READERS):
            await (await readers.enter_async_context(database.read())).incidents.count()
        async with database.write(urgent=True) as unit:
            await unit.incidents.add(incident())
        async with database.read(urgent=True) as unit:
            assert await unit.incidents.count() == 1


async def test_the_readiness_probe_does_not_wait_for_queued_writers(database: Database) -> None:
    probed = asyncio.Event()

    async def write() -> None:
        async with database.write():
            await probed.wait()

    async with database.write():
        writer, probe = asyncio.create_task(write()), asyncio.create_task(database.try_write())
        await asyncio.sleep(0)
    await probe
    assert not writer.done()
    probed.set()
    await writer


async def test_a_slow_probe_means_an_outage_only_if_no_other_write_succeeds(database: Database, monkeypatch) -> None:
    released = asyncio.Event()
    monkeypatch.setattr(database, "try_write", released.wait)
    monkeypatch.setattr(readiness, "ANSWER_SECONDS", 0.01)
    probe = readiness.DatabaseReadiness(database)
    assert "locked" in await probe.problem()
    database.committed_at = float("inf")
    assert await probe.problem() == ""
    released.set()
