"""Investigations take turns only while alerts arrive fast, and none of them waits for ever."""

import asyncio
from types import SimpleNamespace

import pytest

from incident_commander.store import right_of_way
from incident_commander.store.right_of_way import CLAIM_SECONDS, PAUSE_SECONDS, TURN_SECONDS, RightOfWay


@pytest.fixture
def clock(monkeypatch):
    """A clock that only pauses and steps advance."""
    clock = SimpleNamespace(now=0.0)

    async def sleep(seconds):
        await asyncio.sleep(0)
        clock.now += seconds

    monkeypatch.setattr(right_of_way, "time", SimpleNamespace(monotonic=lambda: clock.now))
    monkeypatch.setattr(right_of_way, "asyncio", SimpleNamespace(Lock=asyncio.Lock, sleep=sleep))
    return clock


async def beginnings(way, clock, steps, seconds):
    """When each of several concurrent steps begins, in the order in which they asked."""

    async def step():
        await way.give_way()
        began, clock.now = clock.now, clock.now + seconds
        return began

    return await asyncio.gather(*(step() for _ in range(steps)))


async def test_without_a_claim_nobody_waits(clock):
    assert await beginnings(RightOfWay(), clock, 3, 1.0) == [0, 1, 2]


async def test_short_steps_share_a_turn_and_long_ones_have_one_each(clock):
    way = RightOfWay()
    way.claim()
    assert await beginnings(way, clock, 3, 0.0) == [PAUSE_SECONDS] * 3
    first, second, third = await beginnings(way, clock, 3, 2 * TURN_SECONDS)
    assert [second - first, third - second] == pytest.approx([2 * TURN_SECONDS + PAUSE_SECONDS] * 2)


async def test_a_claim_that_is_not_renewed_ends(clock):
    way = RightOfWay()
    way.claim()
    assert await beginnings(way, clock, 2, CLAIM_SECONDS) == [PAUSE_SECONDS, PAUSE_SECONDS + CLAIM_SECONDS]
