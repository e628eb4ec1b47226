"""Connections to PostgreSQL have time limits, and are replaced when they stop answering."""

import asyncio
import contextlib

import pytest
from sqlalchemy import create_engine, make_url, text
from sqlalchemy.exc import OperationalError

from incident_commander.bench.chaos.proxy import TcpProxy
from incident_commander.core.store.dialect import (
    create_database_engine,
    create_migration_engine,
    open_database_snapshot,
)
from incident_commander.core.store.upkeep.outage import is_outage
from incident_commander.core.store.upkeep.session_lock import SessionLock
from incident_commander.core.store.url import SLOW_ANSWER_SECONDS, build_workflow_database_url
from incident_commander.incidents.workflows.engine import _engine_options

from .databases import Home, opened


@pytest.fixture
def proxied(postgres):
    url = make_url(postgres.database())
    with contextlib.closing(TcpProxy(url.port)) as proxy:
        yield proxy, url.set(port=proxy.port).render_as_string(hide_password=False)


async def test_every_kind_of_connection_has_limits_and_the_url_overrides_them(postgres):
    url = postgres.database() + "?keepalives_idle=77&options=-c%20lock_timeout%3D3s"
    pool, lock = create_database_engine(url, 1), SessionLock(url)
    async with pool.connect() as pooled:
        await lock.acquire()
        with create_migration_engine(url).connect() as migrating, open_database_snapshot(url) as reading:
            others = (pooled.sync_connection, migrating, reading)
            found = [each.connection.driver_connection.info.get_parameters() for each in others]
        found += (
            lock._connected().info.get_parameters(),
            make_url(build_workflow_database_url(url, with_limits=True)).query,
        )
        names = ("lock_timeout", "idle_in_transaction_session_timeout", "tcp_keepalives_idle")
        settings = [await pooled.scalar(text(f"SHOW {name}")) for name in names]
        await lock.release()
    await pool.dispose()
    limits = {(each["connect_timeout"], each["tcp_user_timeout"], each["keepalives_idle"]) for each in found}
    assert (limits, settings) == ({("5", "10000", "77")}, ["3s", "20s", "20"])


@pytest.mark.parametrize("acknowledged", [False, True])
async def test_a_write_succeeds_after_the_open_connections_vanished(proxied, tmp_path, monkeypatch, acknowledged):
    proxy, url = proxied
    if acknowledged:
        monkeypatch.setattr("incident_commander.core.store.answer_limit.PING_SECONDS", 1)
    async with opened(Home(url + ("" if acknowledged else "?tcp_user_timeout=1000"), tmp_path / "key")) as database:
        await database.try_write()
        proxy.drop_connections(acknowledged=acknowledged)
        await database.try_write("after", {"written": True})
        async with database.read(urgent=True) as unit:
            assert await unit.values.get("after") == {"written": True}


async def test_a_statement_that_gets_no_answer_fails_as_an_outage(postgres):
    pool = create_database_engine(postgres.database(), 1, answer_seconds=1)
    with pytest.raises(OperationalError) as failed:
        async with pool.connect() as connection:
            await connection.execute(text("SELECT pg_sleep(60)"))
    await pool.dispose()
    assert is_outage(failed.value)


async def test_only_a_read_that_is_known_to_be_slow_gets_the_long_limit(postgres, tmp_path, monkeypatch):
    monkeypatch.setattr(create_database_engine, "__defaults__", (1,))
    async with opened(Home(postgres.database(), tmp_path / "key")) as database:
        async with database.read(slow=True) as unit:
            await unit._session.execute(text("SELECT pg_sleep(1.5)"))
        with pytest.raises(OperationalError) as failed:
            async with database.read() as unit:  # It gets the same connection.
                await unit._session.execute(text("SELECT pg_sleep(20)"))
    assert is_outage(failed.value)


def test_the_workflow_engine_replaces_a_connection_through_a_proxy_that_hangs(proxied, monkeypatch):
    proxy, url = proxied
    pool = create_engine(build_workflow_database_url(url), pool_pre_ping=True, **_engine_options(url))
    pool.connect().close()
    proxy.drop_connections(acknowledged=True)
    monkeypatch.setattr("incident_commander.core.store.answer_limit.ANSWER_SECONDS", 2)
    with pool.connect() as connection:
        assert connection.scalar(text("SELECT 1")) == 1
    pool.dispose()


async def test_the_lock_does_not_close_a_socket_that_the_event_loop_still_watches(proxied, monkeypatch):
    """With uvloop, that can abort the whole process."""
    proxy, url = proxied
    lock, loop = SessionLock(url), asyncio.get_running_loop()
    await lock.acquire()
    connection, watched = lock._connected(), set()
    socket, add_reader, remove_reader = connection.fileno(), loop.add_reader, loop.remove_reader

    def watch(number, *callback):
        watched.add(number)
        add_reader(number, *callback)

    def stop_watching(number):
        watched.discard(number)
        return remove_reader(number)

    monkeypatch.setattr(loop, "add_reader", watch)
    monkeypatch.setattr(loop, "remove_reader", stop_watching)
    monkeypatch.setattr("incident_commander.core.store.upkeep.session_lock.ANSWER_SECONDS", 0.2)
    proxy.drop_connections(acknowledged=True)
    with pytest.raises(TimeoutError):
        await lock.acquire()
    assert socket in watched
    await lock.release()
    assert connection.closed
    assert socket not in watched


async def test_a_reader_does_not_wait_for_its_rollback_as_long_as_for_a_slow_query(proxied, tmp_path, monkeypatch):
    """Nothing can cancel that wait, so it would keep a former leader out of the next election."""
    proxy, url = proxied
    monkeypatch.setattr("incident_commander.core.store.answer_limit.PING_SECONDS", 1)
    async with opened(Home(url, tmp_path / "key")) as database:

        async def read():
            async with database.read() as unit:
                await unit.values.get("anything")
                proxy.drop_connections(acknowledged=True)

        reading = asyncio.create_task(read())
        ended, _ = await asyncio.wait([reading], timeout=SLOW_ANSWER_SECONDS / 10)
        proxy.close()  # This ends a wait that has no limit.
        with pytest.raises(OperationalError) as failed:
            await reading
    assert ended
    assert is_outage(failed.value)
