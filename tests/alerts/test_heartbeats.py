"""A heartbeat opens no incident while it comes, one when it stops; and silence of a sender is no recovery."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from incident_commander.alerts import parse_prometheus

from ..core.store.databases import opened
from .intake_bench import MINUTE, IntakeBench, at

HEARTBEAT = {"alertname": "Watchdog", "severity": "none"}


@pytest.fixture
async def bench(tmp_path: Path) -> AsyncIterator[IntakeBench]:
    async with opened(tmp_path) as database:
        yield IntakeBench(database)


async def beat(bench: IntakeBench, *minutes: float) -> None:
    for minute in minutes:
        bench.worlds.live.at = at(minute)
        await bench.fire(HEARTBEAT)


async def sweep(bench: IntakeBench, minute: float) -> None:
    bench.worlds.live.at = at(minute)
    await bench.intake.expire()


async def test_a_heartbeat_that_stops_is_one_incident_until_it_comes_again(bench: IntakeBench) -> None:
    await beat(bench, 0, 5, 10, 15)
    await sweep(bench, 30)
    assert await bench.incidents() == ()
    await sweep(bench, 34)
    await sweep(bench, 35)
    (incident,) = await bench.incidents()
    assert incident.title == "Watchdog stopped: The heartbeat alert Watchdog was last received at 12:15 UTC"
    assert bench.called == [incident.id]
    await beat(bench, 50)
    async with bench.database.read() as unit:
        assert not await unit.alerts.any_firing(incident.id)


async def test_a_heartbeat_that_its_sender_resolves_has_stopped(bench: IntakeBench) -> None:
    await beat(bench, 0, 5, 10)
    (outcome,) = await bench.resolve(HEARTBEAT, minute=12)
    assert outcome.became == "opened"


async def test_a_heartbeat_that_never_came_regularly_is_not_missed(bench: IntakeBench) -> None:
    await beat(bench, 0, 1)
    await bench.resolve(HEARTBEAT, minute=2)
    await sweep(bench, 3000)
    assert await bench.incidents() == ()


async def send(bench: IntakeBench, minute: float, *rules: str) -> None:
    bench.worlds.live.at = at(minute)
    parsed = parse_prometheus(
        [{"labels": {"alertname": rule}, "endsAt": (at(minute) + 4 * MINUTE).isoformat()} for rule in rules], at(minute)
    )
    await bench.intake.accept(parsed.alerts)


async def test_an_alert_is_over_that_its_sender_leaves_out(bench: IntakeBench) -> None:
    await send(bench, 0, "DiskFull", "ClockWrong")
    await send(bench, 4, "ClockWrong")
    await sweep(bench, 5)
    (one, other) = await bench.incidents()
    async with bench.database.read() as unit:
        assert [await unit.alerts.any_firing(incident.id) for incident in (one, other)] == [False, True]


async def test_an_alert_whose_sender_is_silent_goes_on_and_says_since_when(bench: IntakeBench) -> None:
    await send(bench, 0, "DiskFull")
    await sweep(bench, 20)
    await sweep(bench, 21)
    (incident,) = await bench.incidents()
    assert incident.no_news_since == at(0)
    events = await bench.events(incident)
    assert [event.kind for event in events].count("sender.silent") == 1
    assert "has sent nothing since 01 Mar 2026, 12:00 UTC" in str(events[-1].payload["reason"])
    await send(bench, 22, "DiskFull")
    (incident,) = await bench.incidents()
    assert incident.no_news_since is None


async def test_a_trial_of_grafanas_is_told_and_over_by_itself(bench: IntakeBench) -> None:
    (outcome,) = await bench.fire({"alertname": "TestAlert", "instance": "Grafana"})
    assert outcome.became == "opened"
    await sweep(bench, 4)
    (incident,) = await bench.incidents()
    async with bench.database.read() as unit:
        assert await unit.alerts.any_firing(incident.id)
    await sweep(bench, 6)
    async with bench.database.read() as unit:
        assert not await unit.alerts.any_firing(incident.id)
