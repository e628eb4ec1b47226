"""Resolutions at a Grafana OnCall URL that do not list or identify their alerts."""

import asyncio
from datetime import timedelta
from types import SimpleNamespace

import pytest

from incident_commander.alerts.grafana_oncall.integrations import store_integrations
from incident_commander.alerts.grafana_oncall.unmatched import REPORTED_FOR, check_resolutions
from incident_commander.core.alert import Alert
from incident_commander.core.base import get_utc_now
from incident_commander.server.cli.checks.notifications import check_notifications
from tests.core.access.team import team_in

from ..served import CHECKOUT, webhook
from .test_grafana_oncall import add_integration, post, read_alert

pytestmark = pytest.mark.usefixtures("long_computation")


def build_group(status, *hosts, key="disks", **labels):
    alerts = (CHECKOUT | labels | {"instance": host} for host in hosts)
    return webhook(*alerts, status=status) | {"groupKey": key, "status": status}


async def read_statuses(served, outcomes):
    return [(await read_alert(served, outcome)).status for outcome in outcomes]


async def is_reported(served, after=timedelta()):
    async with served.database.read() as unit:
        return bool(await check_resolutions(unit, get_utc_now() + after))


@pytest.mark.parametrize(("kind", "related"), [("alertmanager", False), ("grafana_alerting", True), ("grafana", False)])
async def test_a_resolved_group_expires_only_its_own_unlisted_alerts(served, kind, related):
    path = await add_integration(served, kind, group_related=related)
    fired = await post(served, path, build_group("firing", "a", "b"))
    fired += await post(served, path, build_group("firing", "c", key="other"))
    await post(served, path, build_group("resolved", "a") | {"status": "firing"})
    assert await read_statuses(served, fired) == ["resolved", "firing", "firing"]
    for _ in range(2):
        await post(served, path, build_group("resolved", "a"))
        assert await read_statuses(served, fired) == ["resolved", "expired", "firing"]
    async with served.database.read() as unit:
        (event,) = await unit.ledger.of_kinds(("alert.expired",))
    assert "may be silenced" in event.payload["reason"]

    await post(served, path, build_group("firing", "b"))
    assert await read_statuses(served, fired) == ["resolved", "firing", "firing"]
    await post(served, path, build_group("resolved", "never-received"))
    assert await read_statuses(served, fired) == ["resolved", "firing", "firing"], "another sender may have sent it"


@pytest.mark.parametrize("related", [False, True])
@pytest.mark.parametrize("labels", [{"cluster": "prod"}, {}])
async def test_a_resolved_group_leaves_the_alerts_of_another_cluster_firing(served, labels, related):
    path = await add_integration(served, "alertmanager", group_related=related)
    fired = await post(served, path, build_group("firing", "a", cluster="eu"))
    fired += await post(served, path, build_group("firing", "b", **labels))
    await post(served, path, build_group("resolved", "a", cluster="eu"))
    assert await read_statuses(served, fired) == ["resolved", "firing"]


async def test_a_resolved_group_leaves_the_alerts_of_another_alertmanager_firing(served):
    path = await add_integration(served, "alertmanager")
    east, west = ({"externalURL": f"https://alertmanager.{site}.example"} for site in ("east", "west"))
    fired = await post(served, path, build_group("firing", "a", "b") | east)
    fired += await post(served, path, build_group("firing", "c") | west)
    await post(served, path, build_group("resolved", "a") | east)
    assert await read_statuses(served, fired) == ["resolved", "expired", "firing"]


async def test_a_truncated_resolution_leaves_the_unlisted_alerts_firing(served):
    path = await add_integration(served, "alertmanager")
    fired = await post(served, path, build_group("firing", "a", "b"))
    await post(served, path, build_group("resolved", "a") | {"truncatedAlerts": 1})
    assert await read_statuses(served, fired) == ["resolved", "firing"]


async def test_a_group_that_the_previous_release_did_not_index_ends(served, monkeypatch):
    path = await add_integration(served, "alertmanager")
    with monkeypatch.context() as patch:
        patch.setattr(Alert, "likeness", "")
        fired = await post(served, path, build_group("firing", "a", "b"))
    await post(served, path, build_group("resolved", "a"))
    assert await read_statuses(served, fired) == ["resolved", "expired"]


async def test_a_late_resolution_of_a_group_leaves_a_newer_alert_firing(served):
    path = await add_integration(served, "alertmanager")
    fired = await post(served, path, build_group("firing", "b"))
    await post(served, path, build_group("firing", "a"))
    await post(served, path, build_group("resolved", "a") | {"status": "firing"})
    late = build_group("resolved", "a")
    late["alerts"][0] |= dict.fromkeys(("startsAt", "endsAt"), (get_utc_now() - timedelta(minutes=5)).isoformat())
    await post(served, path, late)
    assert await read_statuses(served, fired) == ["firing"]


@pytest.mark.parametrize(
    ("kind", "group_by", "down", "up"),
    [
        ("formatted_webhook", (), "Shop is down", "Shop is up"),
        ("formatted_webhook", (), "Shop", "[RESOLVED] Shop"),
        ("zabbix", (), "PROBLEM: Shop failed", "OK: Shop failed"),
        ("webhook", ("title", "host"), "Shop DOWN!", "Shop is back up."),
    ],
)
async def test_a_title_that_states_the_recovery_resolves_only_its_own_alerts(served, kind, group_by, down, up):
    path = await add_integration(served, kind, group_by=group_by)
    bodies = {"title": down}, {"title": down}, {"title": down, "host": "b"}, {"title": "Shop back is down"}
    fired = [(await post(served, path, body))[0] for body in bodies]
    await post(served, path, {"title": up, "message": "200 - OK", "state": "ok"})
    assert await read_statuses(served, fired) == ["resolved", "resolved", "firing", "firing"]
    assert not await is_reported(served)


async def test_a_title_does_not_resolve_an_alert_with_another_id(served):
    path = await add_integration(served, "formatted_webhook")
    fired = await post(served, path, {"alert_uid": "1", "title": "Shop is down"})
    await post(served, path, {"alert_uid": "2", "title": "Shop is up", "state": "ok"})
    assert await read_statuses(served, fired) == ["firing"]


async def test_resolutions_that_never_match_are_reported_until_the_remedy_is_applied(tmp_path):
    async with team_in(tmp_path) as team:
        served = SimpleNamespace(database=team.commander.database, client=team.visitor())

        async def fire_and_resolve(**options):
            path = await add_integration(served, "formatted_webhook", **options)
            await post(served, path, {"title": "Backup", "job": "mail"})
            (outcome,) = await post(served, path, {"title": "Backup", "job": "mail", "state": "ok"})
            return outcome

        assert "set `group_by`" in (await fire_and_resolve())["reason"]
        doctor = await asyncio.to_thread(check_notifications, team.commander.settings)
        for rows in (doctor, await team.commander.operations.health()):
            (row,) = (row for row in rows if row.name == "alert resolutions")
            assert (row.state, "Shop" in row.detail, "group_by" in row.detail) == ("degraded", True, True)
        async with served.database.read() as unit:
            assert not await unit.senders.has_resolved("integration Shop"), "its alerts must still expire"

        assert (await fire_and_resolve(group_by=("job",)))["became"] == "resolved"
        assert not await is_reported(served)


async def test_stray_resolutions_are_reported_only_if_they_continue(served):
    path = await add_integration(served, "formatted_webhook")
    for uid, state in (("earlier", "ok"), ("1", "alerting"), *((uid, "ok") for uid in "12223")):
        await post(served, path, {"alert_uid": uid, "state": state})
        assert not await is_reported(served)
    await post(served, path, {"alert_uid": "4", "state": "ok"})
    assert await is_reported(served)
    assert not await is_reported(served, after=REPORTED_FOR)
    async with served.database.write() as unit:
        await store_integrations(unit, {})
    assert not await is_reported(served)
