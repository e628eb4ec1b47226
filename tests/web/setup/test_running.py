"""Saved settings in a running installation: they apply without a restart, and their secrets stay secret."""

import asyncio

import pytest

from incident_commander.core.entries import NotSaved
from incident_commander.core.event import INSTALLATION
from incident_commander.core.settings import Settings
from incident_commander.incidents.collecting.observe import has_telemetry
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.postmortem import write_root_cause_section
from incident_commander.server.composition import build_commander
from incident_commander.web.setup.changes import SettingsEditor
from incident_commander.web.setup.saved import SAVED_CHANNELS, SAVED_PROMETHEUS, load_saved
from incident_commander.web.setup.starter_files import ask_first_policy
from incident_commander.web.views.incident.findings import build_gap_rows
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.setup.checklist import build_setup_view
from tests.core.store.databases import opened, sqlite_home
from tests.incidents.serving import commander, ended, first, handed_over, post

ALERT = {"alertname": "HighErrorRatio", "service": "checkout", "severity": "critical"}


@pytest.mark.usefixtures("processes")
async def test_what_another_worker_saves_investigates_and_notifies_an_open_incident(tmp_path, prometheus, receiver):
    async with commander(sqlite_home(tmp_path)) as leader:
        (incident,) = await post(leader, ALERT)
        await handed_over(leader, incident)
        other = build_commander(leader.settings)
        await other.database.open()
        await other.operations.setup.changes.connect_prometheus("Ada", prometheus.url, "s3cret")
        await other.operations.setup.changes.add_channel("Ada", f"{receiver.webhook}/s3cret")
        await other.database.close()

        record = await handed_over(leader, incident, investigations=2)
        assert "metrics were connected" in [each.payload["reason"] for each in record.of_kind("round.opened")]
        assert "orders-db" in (await leader.operations.setup.test_metrics()).services
        assert "topology" not in {gap.signal for gap in record.diagnosis.gaps}
        assert "no source of metrics is configured" not in {row.reason for row in build_gap_rows(record)}
        assert "No metrics were available" not in write_root_cause_section(record)

        async def paged():
            return next((each for each in receiver.posted("/s3cret") if "HighErrorRatio" in str(each)), None)

        await first(leader, paged)
        view, health = await build_setup_view(leader.operations), await leader.operations.health()
        assert view.alerts.status.endswith("ago, from Alertmanager.")
        assert (view.notifications.state, view.prometheus_credentials) == ("done", "bearer token")
        async with leader.database.read() as unit:
            events = await unit.ledger.of_incident(INSTALLATION)
        assert [each.actor for each in events if each.kind == "settings.changed"] == ["Ada", "Ada"]
        assert "s3cret" not in repr((view, health, events))
        assert not any(b"s3cret" in each.read_bytes() for each in await asyncio.to_thread(list, tmp_path.glob("*.db*")))

        await leader.operations.setup.changes.disconnect_prometheus("Ada")
        await leader.operations.setup.changes.remove_channel("Ada", "Webhook")
        await leader.sources.reload()
        assert not has_telemetry(await leader.operations.environments.environment(None))
        assert not leader.notifications.routing.channels


async def test_credentials_are_only_ever_sent_to_their_own_url(home, prometheus):
    settings = Settings(prometheus_token="of-the-environment")
    async with opened(home) as database:
        changes = SettingsEditor(database, settings)
        await changes.connect_prometheus("Ada", f"{prometheus.url}/old", "s3cret")
        await changes.connect_prometheus("Ada", f"{prometheus.url}/old/")
        with pytest.raises(NotSaved, match="answered with status 500") as refusal:
            await changes.connect_prometheus("Ada", f"{prometheus.url}/other")
        assert "private" not in str(refusal.value)
        assert SAVED_PROMETHEUS.find(await load_saved(database, settings)).token == "s3cret"
        await changes.connect_prometheus("Ada", f"{prometheus.url}/new")
        await changes.connect_prometheus("Ada", f"{prometheus.url}/old", test=False)
        assert not SAVED_PROMETHEUS.find(await load_saved(database, settings)).token
    assert [prometheus.credentials(path) for path in ("/old", "/other", "/new")] == [{"Bearer s3cret"}, {None}, {None}]


async def test_the_environment_takes_precedence(tmp_path, prometheus, receiver):
    async with opened(tmp_path) as database:
        await SettingsEditor(database, Settings()).connect_prometheus("Ada", prometheus.url, test=False)
        await SettingsEditor(database, Settings()).add_channel("Ada", receiver.webhook, test=False)
        settings = Settings(prometheus_url=prometheus.url, notify_urls=[receiver.webhook])
        saved = await load_saved(database, settings)
        assert (SAVED_PROMETHEUS.find(saved), SAVED_CHANNELS.find(saved)) == (None, None)
        with pytest.raises(NotSaved, match="IC_PROMETHEUS_URL"):
            await SettingsEditor(database, settings).connect_prometheus("Ada", prometheus.url)
        with pytest.raises(NotSaved, match="IC_NOTIFY_URLS"):
            await SettingsEditor(database, settings).add_channel("Ada", receiver.webhook)
    assert (prometheus.credentials(), receiver.posted("/")) == (set(), [])


@pytest.mark.usefixtures("processes")
async def test_each_step_reports_what_is_there(tmp_path, receiver):
    home, policy = sqlite_home(tmp_path), tmp_path / "policy.toml"
    policy.write_text(ask_first_policy().replace('"pause",', ""))
    async with commander(home, policy_file=policy) as serving:
        setup = serving.operations.setup
        async with serving.database.write() as unit:
            await unit.values.put("saved/notifications", {"encrypted": "damaged"})
        await serving.sources.reload()
        (problem,) = [row for row in await serving.operations.health() if row.state == "down"]
        assert "cannot be decrypted" in problem.detail
        assert (await build_setup_view(serving.operations)).notifications.state == "problem"
        await setup.changes.add_channel("Ada", receiver.webhook, "Team")
        await serving.sources.reload()
        assert [(each.channel, each.failure) for each in await setup.test_notifications("Ada", "")] == [("Team", "")]

        incident = await setup.test_alerts("Ada")
        async with serving.database.read() as unit:
            assert (await unit.incidents.get(incident)).status == "closed"
            assert not await unit.alerts.any_firing(incident)
        assert not (await ended(serving, incident)).of_kind("outcome.remembered")
        assert (
            await serving.operations.results.of(parse_reporting_period("7d", serving.database.now()))
        ).live.incidents == 0
        assert (await Pages(serving.operations, None).dashboard()).only_demo
        view = await build_setup_view(serving.operations)
        # Neither a test alert, nor a shared channel, nor a policy without a system finishes a step.
        assert (view.notifications.state, view.fixes.state, view.done) == ("done", "todo", 0)
        assert view.next_step == "alerts"
        assert view.fixes.configured[0].value == str(policy)


@pytest.mark.usefixtures("processes")
async def test_a_missing_file_of_queries_is_a_health_problem_and_leaves_the_saved_prometheus_on(tmp_path, prometheus):
    async with commander(sqlite_home(tmp_path), prometheus_queries=tmp_path / "missing.toml") as serving:
        await SettingsEditor(serving.database, Settings()).connect_prometheus("Ada", prometheus.url, test=False)
        await serving.sources.reload()
        (problem,) = [row for row in await serving.operations.health() if row.state == "down"]
        assert (problem.name, "missing.toml" in problem.detail) == ("Prometheus queries", True)
        assert [state.name for state in serving.sources.list_states() if "Prometheus" in state.name]
        assert await post(serving, ALERT)
