"""A check that is missed while a rollout still makes progress proves no failure, so the fix stays."""

from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.fixes.plan import WatchedWorkload
from incident_commander.core.fixes.verdict import find_verdict
from incident_commander.fixes.journal import Headway, Progress
from tests.platforms.kubernetes.defects import shop as shops

from ..scripted import GUARD, PROMISE, SCALED, plan, scripted_incident
from .night import Switch
from .test_acting import reason, titles

PODS = PROMISE.updated(
    {"metric": "ready_replicas", "workload": WatchedWorkload(cluster="test", name="Deployment shop/orders")}
)


def connect_cluster(world, monkeypatch, *, ready_after, wanted=9, restarts=0):
    """Give `orders` a new pod, which becomes ready that many minutes after the action has begun."""
    began, build_environment = world.clock.at, world.environment

    async def cluster():
        monkeypatch.setattr(shops, "NOW", began)
        shop = shops.Shop()
        shop.app("orders", minutes=-0.1)
        shop.get("Deployment", "orders")["spec"]["replicas"] = wanted
        status, is_ready = shop.get("Pod", "orders")["status"], world.clock.at >= began + timedelta(minutes=ready_after)
        status["conditions"] = [shops.condition("Ready", str(is_ready), -ready_after if is_ready else 0)]
        status["containerStatuses"][0]["restartCount"] = restarts
        return (shop.state(),)

    async def environment(run):
        return replace(await build_environment(run), clusters=(SimpleNamespace(cluster=cluster),))

    monkeypatch.setattr(world, "environment", environment)


@pytest.mark.parametrize(("check", "wanted"), [(PROMISE, 9), (PODS, 9), (PROMISE, 1)], ids=["metric", "pods", "ended"])
async def test_a_fix_whose_rollout_is_slow_is_not_undone(tmp_path, monkeypatch, check, wanted):
    async with scripted_incident(tmp_path, plan(checks=(check, GUARD))) as world:
        world.gauges.latency = (400.0, lambda _: 400.0)
        connect_cluster(world, monkeypatch, ready_after=9, wanted=wanted)
        record = await world.run()
        assert (record.incident.status, find_verdict(record).result) == ("escalated", "unknown")
        assert record.latest("rollback.requested") is None
        assert "The rollout of Deployment shop/orders needs more time" in await reason(world)
        assert any(title.startswith("Check was inconclusive: ") for title in await titles(world))


@pytest.mark.parametrize(
    "rollout",
    [{"ready_after": 1}, {"ready_after": 99}, {"ready_after": 9, "restarts": 3}, {"ready_after": 4, "wanted": 1}],
    ids=["stalled", "never ready", "crashing", "ended long ago"],
)
async def test_a_fix_that_does_not_help_is_undone_if_its_rollout_makes_no_progress(tmp_path, monkeypatch, rollout):
    async with scripted_incident(tmp_path) as world:
        world.gauges.latency = (400.0, lambda _: 400.0)
        connect_cluster(world, monkeypatch, **rollout)
        assert (await world.run()).latest("rollback.received")


async def test_harm_is_undone_although_the_rollout_makes_progress(tmp_path, monkeypatch):
    async with scripted_incident(tmp_path) as world:
        world.gauges.errors = (0.1, lambda _: 0.5)
        connect_cluster(world, monkeypatch, ready_after=1)
        assert (await world.run()).latest("rollback.received")


@pytest.mark.parametrize(("planned_seconds", "ended"), [(300, "unknown"), (0, "half_done")], ids=["baking", "stuck"])
async def test_work_that_its_platform_still_holds_back_has_not_failed(tmp_path, monkeypatch, planned_seconds, ended):
    progress = Progress(state="working", detail="4 of 4 tasks", headway=Headway(planned_seconds=planned_seconds))
    async with scripted_incident(tmp_path) as world:
        ports = {"database": world.database, "now": world.clock.now, "advance_to": world.clock.advance_to}
        executor = Switch(SimpleNamespace(is_fixed=False, **ports))
        monkeypatch.setattr(executor, "sent", AsyncMock(return_value="request"))
        monkeypatch.setattr(executor, "judged", lambda *_: progress)
        assert (await executor.execute(SCALED, "key")).ended == ended
