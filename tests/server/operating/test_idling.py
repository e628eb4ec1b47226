"""An idle worker stops polling, and still notices every change and every deadline."""

import asyncio
from contextlib import asynccontextmanager
from datetime import timedelta
from functools import partial
from types import SimpleNamespace

import pytest
from dbos._sys_db import SystemDatabase

from incident_commander.bench.chaos.servers import open_http_receiver
from incident_commander.core.base import get_utc_now
from incident_commander.core.store.repositories.heartbeats import Heartbeat
from incident_commander.core.utilities.activity import Activity
from incident_commander.incidents.last_check import read_last_check
from incident_commander.server.composition import build_commander
from incident_commander.server.composition.idling import IdleWatch
from incident_commander.server.operating.jobs import run_background_jobs
from tests.core.store.databases import alert, opened, sqlite_home
from tests.incidents.serving import commander, handed_over, post

from .test_broken_parts import CRITICAL, until, without_investigations

pytestmark = pytest.mark.usefixtures("long_computation")

__all__ = ["without_investigations"]


@pytest.fixture(autouse=True)
def workflow_engine(request):
    """Only the tests that may start processes investigate their incidents."""
    if "processes" not in request.fixturenames:
        request.getfixturevalue("without_investigations")


@pytest.fixture(autouse=True)
def patch(monkeypatch):
    """Makes a worker idle at once and removes its slow polls, so that only a wake-up can make it work."""

    def patch(name, value):
        monkeypatch.setattr(f"incident_commander.{name}", value)

    patch("core.utilities.activity.QUIET_SECONDS", 0.3)
    patch("core.store.database.MIN_MARKS_APART_SECONDS", 0)
    patch("server.composition.optional.FILE_SETTLE_SECONDS", 0)
    for name in (
        "server.composition.idling.AWAKE_SECONDS",
        "server.composition.idling.OTHERS_SECONDS",
        "server.composition.lifetime.TIDY_SECONDS",
        "core.configuration.watcher.LOOK_SECONDS",
        "incidents.follow_up.LOOK_EVERY_SECONDS",
        "oncall.decisions.watcher.TICK_SECONDS",
    ):
        patch(name, 0.05)
    for name in (
        "core.utilities.activity.SLOW_POLL_SECONDS",
        "server.composition.idling.REST_SECONDS",
        "server.composition.idling.MAX_UNWATCHED_SECONDS",
        "server.composition.lifetime.STORE_SECONDS",
        "oncall.decisions.watcher.IDLE_TICK_SECONDS",
    ):
        patch(name, 3600)
    return patch


@pytest.fixture
def receiver():
    received = []
    with open_http_receiver(received) as port:
        yield received, f"json://127.0.0.1:{port}"


async def until_resting(serving):
    """Wait until the worker is idle, and its jobs have taken their last turn."""
    activity = serving.database.activity

    async def stays_idle():
        waiting = asyncio.create_task(activity.wait_while_idle())
        await asyncio.wait([waiting], timeout=0.5)
        return waiting.cancel()

    await until(stays_idle)


async def has_incident(serving):
    async with serving.database.read() as unit:
        return await unit.incidents.has_unfinished()


async def post_to_another_process(serving):
    other = build_commander(serving.settings)
    await other.database.open()
    try:
        await post(other, CRITICAL)
    finally:
        await other.database.close()


async def test_an_idle_job_waits_for_a_change_or_for_the_slow_poll(patch):
    patch("core.utilities.activity.QUIET_SECONDS", 0)
    activity = Activity()
    turns = activity.repeat(0.001)
    await anext(turns)
    activity.rest()
    turn = asyncio.ensure_future(anext(turns))
    assert not (await asyncio.wait([turn], timeout=0.05))[0]
    activity.wake()
    await asyncio.wait_for(turn, 60)

    patch("core.utilities.activity.SLOW_POLL_SECONDS", 0.01)
    activity.rest()
    await asyncio.wait_for(anext(turns), 60)
    assert activity.is_idle


async def test_an_idle_leader_pages_for_an_alert_that_another_process_accepted(home, receiver):
    received, url = receiver
    async with commander(home, notify_urls=[url]) as serving:
        await until_resting(serving)
        await post_to_another_process(serving)
        await until(lambda: received)


@pytest.mark.usefixtures("processes")
async def test_a_leader_rests_with_an_escalated_incident_but_keeps_paging_and_checks_it_again(home, patch):
    patch("incidents.follow_up.AFTER", (timedelta(hours=1),))
    async with commander(home) as serving:
        (incident_id,) = await post(serving, CRITICAL)
        record = await handed_over(serving, incident_id)
        await until_resting(serving)

        watcher = serving.notifications.watcher
        looked_at = watcher.looked_at
        await until(lambda: watcher.looked_at > looked_at)

        async def is_checked_again():
            async with serving.database.read() as unit:
                return (await read_last_check(unit, incident_id)).at >= record.incident.opened_at + timedelta(hours=1)

        # The jump wakes the worker, but it would be idle again before the check is due.
        ahead = serving.follow_up.due_at - get_utc_now() - timedelta(seconds=3)
        serving.database.now = lambda: get_utc_now() + ahead
        await until(is_checked_again)


@pytest.mark.usefixtures("processes")
async def test_the_workflow_engine_stops_polling_its_queue_while_the_worker_is_idle(home, monkeypatch):
    polls = []
    poll_queue = SystemDatabase.poll_queue

    def count_poll(*arguments, **options):
        polls.append(None)
        return poll_queue(*arguments, **options)

    async def skips_two_polls():
        before = len(polls)
        await asyncio.sleep(2.5)  # The engine polls once a second.
        return len(polls) == before

    async def polls_when_awake(before):
        serving.database.activity.wake()
        return len(polls) > before

    monkeypatch.setattr(SystemDatabase, "poll_queue", count_poll)
    async with commander(home) as serving:
        await until(partial(polls_when_awake, 0))
        await until(skips_two_polls)
        await until(partial(polls_when_awake, len(polls)))


async def test_a_worker_wakes_up_while_its_watch_waits_for_a_connection(tmp_path, patch, monkeypatch):
    patch("server.composition.idling.REST_SECONDS", 0.1)
    patch("server.composition.idling.MAX_UNWATCHED_SECONDS", 0.5)

    @asynccontextmanager
    async def wait_for_connection():
        yield await asyncio.Future()

    async with opened(sqlite_home(tmp_path)) as database:
        notifications = SimpleNamespace(routing=SimpleNamespace(state_at=lambda _: None))
        leadership = SimpleNamespace(leads=False)
        watch = IdleWatch(SimpleNamespace(database=database, notifications=notifications, leadership=leadership))
        async with run_background_jobs(watch.run):
            await until(lambda: database.activity.is_idle)
            monkeypatch.setattr(database, "open_change_mark", wait_for_connection)
            await until(lambda: not database.activity.is_idle)


async def test_an_alert_is_paged_although_every_wake_up_is_lost(tmp_path, receiver, patch, monkeypatch):
    received, url = receiver
    patch("oncall.decisions.watcher.IDLE_TICK_SECONDS", 0.2)
    async with commander(sqlite_home(tmp_path), notify_urls=[url]) as serving:
        await until_resting(serving)
        monkeypatch.setattr(serving.database, "_tell", lambda _: None)
        monkeypatch.setattr(serving.database.activity, "wake", lambda: None)
        await post(serving, CRITICAL)
        await until(lambda: received)
        assert serving.database.activity.is_idle


async def test_a_heartbeat_that_another_process_stored_is_missed_without_the_slow_poll(home):
    async with commander(home) as serving, opened(home) as other:
        await until_resting(serving)
        # It is overdue after ten minutes, which is long after the worker would have become idle again.
        last_at = get_utc_now() - timedelta(minutes=10, seconds=-1.5)
        async with other.write() as unit:
            heartbeat = Heartbeat(alert(), 100, last_at - timedelta(hours=1), last_at, timedelta(), missing=False)
            await unit.heartbeats.save(heartbeat)
        await until(partial(has_incident, serving))


async def test_an_idle_worker_notices_a_deadline_that_passed_while_its_machine_slept(tmp_path):
    async with commander(sqlite_home(tmp_path)) as serving:
        now = get_utc_now()
        async with serving.database.write() as unit:
            await unit.heartbeats.save(Heartbeat(alert(), 100, now - timedelta(hours=1), now, timedelta(), False))
        await until_resting(serving)
        serving.database.now = lambda: get_utc_now() + timedelta(hours=8)
        await until(partial(has_incident, serving))


async def test_an_idle_worker_applies_an_edited_file(tmp_path, receiver):
    routes, (_, url) = tmp_path / "routes.toml", receiver
    routes.write_text(f'people.ana.notify = "{url}"\n[[routes]]\nnotify = "ana"')
    async with commander(sqlite_home(tmp_path), notify_file=routes) as serving:
        await until_resting(serving)
        routes.write_text(routes.read_text().replace("ana", "ben"))
        await until(lambda: "ben" in serving.notifications.routing.by_name)
