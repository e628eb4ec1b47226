"""Requests to AWS stay below each API's rate, and the inventory is refreshed without making anybody wait."""

import asyncio

import botocore.session
import pytest

from incident_commander.platforms.aws.resource_types import list_resource_reads
from incident_commander.platforms.aws.telemetry.pacing import RATES, Pacer
from incident_commander.telemetry.ttl_cache import TtlCache


def test_requests_beyond_the_burst_are_spread_at_the_rate_of_their_api():
    waits = []
    pace = Pacer(clock=lambda: 100.0, sleep=waits.append)
    for _ in range(5):
        pace(event_name="before-send.cloudtrail.LookupEvents")
        pace(event_name="before-send.ec2.DescribeSubnets")
    assert waits == pytest.approx([1 / 1.8, 2 / 1.8, 3 / 1.8])


def test_every_rate_belongs_to_an_api_that_botocore_knows():
    session = botocore.session.get_session()
    called = {read.call.partition(":")[0] for read in list_resource_reads()}
    models = [session.get_service_model(name) for name in (*called, "cloudtrail", "cloudwatch", "logs", "xray")]
    known = {f"{m.service_id.hyphenize()}{end}" for m in models for end in ("", *(f".{n}" for n in m.operation_names))}
    assert set(RATES) <= known


async def test_the_earlier_result_is_served_while_a_refresh_runs():
    now, may_finish = [0.0], asyncio.Event()
    cache = TtlCache(300, clock=lambda: now[0])

    async def first():
        return "old"

    async def slow():
        await may_finish.wait()
        return "new"

    await cache.refresh(None, first)
    now[0] = 290
    refreshing = asyncio.create_task(cache.refresh(None, slow))
    await asyncio.sleep(0)
    now[0] = 310
    assert await cache.get(None, slow) == "old"
    may_finish.set()
    await refreshing
    assert await cache.get(None, first) == "new"
