"""The public status page and the postmortems, as visitors, responders and the command line get them."""

import asyncio
import json
from datetime import UTC, datetime, timedelta
from xml.etree.ElementTree import fromstring

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from typer.testing import CliRunner

from incident_commander.alerts.naming.identity import identify_from_labels
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.server.cli import build_command_line
from incident_commander.server.operating import retention
from incident_commander.web.api.reports import status_page
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.reports import public_incident
from incident_commander.web.views.reports.status.file import StatusFile, load_status_file
from incident_commander.web.views.reports.status.history import read_status
from tests.core.access.team import team_in
from tests.core.store import databases
from tests.fixes.agents.shop import causes
from tests.web.api.served import webhook

pytestmark = pytest.mark.usefixtures("long_computation")

FILE = """title = "Acme <Status> é"
environments = "Production"

[components]
"Checkout & <pay>" = ["secret-checkout", "secret-pay-*"]
Search = "SECRET-search"
"""
INTERNAL = "secret"
"""It is in every internal name and text of these tests."""


@pytest.fixture
async def team(tmp_path, monkeypatch):
    monkeypatch.setattr(status_page, "FRESH_SECONDS", 0)
    (tmp_path / "status.toml").write_text(FILE)
    async with team_in(tmp_path, anonymous="none", status_file=tmp_path / "status.toml") as team:
        yield team


async def opened(team, service="secret-checkout", severity="critical", env="production"):
    labels = {"alertname": f"Secret{service}", "service": service, "severity": severity, "env": env}
    answer = await team.visitor().post("/api/alerts/alertmanager", json=webhook(labels))
    return answer.json()["outcomes"][0]["incident_id"]


@pytest.mark.parametrize(
    ("labels", "is_shown"),
    [({}, True), ({"cluster": "eu-1"}, True), ({"cluster": "staging-eu"}, False), ({"namespace": "staging"}, False)],
)
async def test_an_alert_without_an_environment_counts_as_production_from_this_version_on(team, labels, is_shown):
    alert = webhook({"alertname": "Down", "service": "secret-checkout", "severity": "critical"} | labels)
    (outcome,) = (await team.visitor().post("/api/alerts/alertmanager", json=alert)).json()["outcomes"]
    async with team.commander.database.read() as unit:
        incident = await unit.incidents.get(outcome["incident_id"])
    status_file = team.commander.operations.status_file
    assert status_file.covers(incident) == is_shown
    stored_by_version_0_7 = incident.model_dump_json(exclude={"may_be_production"})
    assert not status_file.covers(type(incident).model_validate_json(stored_by_version_0_7))


async def do(team, incident, what, **body):
    return (await team.operator.post(f"/api/incidents/{incident}/{what}", json=body)).raise_for_status()


async def summary(team):
    return (await team.visitor().get("/status/status.json")).json()


async def changed(team, incident, **fields):
    async with team.commander.database.write() as unit:
        await unit.incidents.update((await unit.incidents.get(incident)).updated(fields))


async def postmortem(team, incident, **query):
    return await team.operator.get(f"/api/incidents/{incident}/postmortem/file", params=query)


async def test_nothing_is_public_by_default(tmp_path):
    async with team_in(tmp_path) as team:
        for path in ("/status", "/status/", "/status/feed.atom"):
            assert (await team.visitor().get(path)).status_code == 404


async def test_a_visitor_sees_the_state_but_nothing_internal(team):
    incident = await opened(team)
    await do(team, incident, "notes", text="Secret note")
    async with team.commander.database.write() as unit:
        found = causes(("secret-db", "disk_full", 0.9)).model_dump(mode="json")
        await record_manual_change(unit, incident, "diagnosis.made", "Secret Person", found)
    draft = (await postmortem(team, incident, audience="public", version=0)).text
    assert "The likely cause was one of our systems running out of storage." in draft
    await do(team, incident, "postmortem/public", markdown=draft)
    visitor, reference = team.visitor(), (await summary(team))["incidents"][0]["reference"]
    assert (await visitor.get(f"/api/incidents/{incident}/postmortem/file?audience=public")).status_code == 401
    page = (await visitor.get("/status", follow_redirects=True)).text
    assert (await visitor.head("/status/")).status_code == 200
    assert "Some services are disrupted" in page
    assert "Disruption of Checkout &amp; &lt;pay&gt;" in page
    for name in ("", "feed.atom", "status.json", f"postmortem-{reference}.html"):
        served = (await visitor.get(f"/status/{name}")).raise_for_status().text
        assert INTERNAL not in served.lower()
        assert incident not in served
        assert name == "status.json" or "<pay>" not in served
    feed = fromstring((await visitor.get("/status/feed.atom")).content)
    assert feed.findtext("{*}entry/{*}title") == "Investigating: Disruption of Checkout & <pay>"


async def test_only_real_outages_of_what_the_file_lists_are_shown(team):
    await opened(team, env="staging")
    await opened(team, "secret-pay-1", "low")
    await changed(team, await opened(team, "secret-search", env="Production"), practice_run="run-1")
    assert (await summary(team))["incidents"] == []


@pytest.mark.parametrize(
    ("pattern", "labels", "is_shown"),
    [
        ("prod", {"env": "prod"}, True),
        ("Live", {"env": "live"}, True),
        ("prd*", {"env": "prd"}, True),
        ("eu-?", {"env": "prod", "cluster": "EU-1"}, True),
        ("shop", {"namespace": "shop"}, True),
        ("*", {}, True),
        ("prod", {}, False),
        ("*prod*", {"env": "staging", "cluster": "prod-eu"}, False),
        ("dev*", {"env": "prod", "namespace": "devices"}, False),
    ],
)
def test_environments_match_as_in_a_route_but_staging_stays_private(pattern, labels, is_shown):
    about = identify_from_labels(labels)
    place = {"environment": about.environment, "namespace": about.namespace, "scope": dict(about.scope)}
    incident = databases.incident().updated({"severity": "critical", "services": ("shop",), **place})
    assert StatusFile(title="Acme", environments=pattern, components={"Shop": "shop"}).covers(incident) == is_shown


async def test_false_alarms_and_merged_incidents_disappear(team):
    first = await opened(team, "secret-search", "high")
    assert (await summary(team))["state"] == "degraded"
    other = await opened(team, "secret-search", env="staging")
    await changed(team, other, environment="production")
    assert len((await summary(team))["incidents"]) == 2
    await do(team, first, "merge", incident_id=other, reason="the same")
    (left,) = (await team.operator.get("/api/incidents?status=open")).json()["incidents"]
    assert len((await summary(team))["incidents"]) == 1
    await do(team, left["id"], "close", reason="a test", closure="false_alarm")
    status = await summary(team)
    assert (status["state"], status["incidents"]) == ("operational", [])


async def test_the_first_day_has_no_percentage_and_overlapping_incidents_share_a_card(team):
    first, second = await opened(team), await opened(team, "secret-pay-1", env="staging")
    await changed(team, second, environment="production")
    for closing, card in ((None, "Investigating"), (first, "Investigating"), (second, "Resolved")):
        if closing:
            await do(team, closing, "close", reason="fixed", closure="fixed_by_hand")
        page = (await team.visitor().get("/status/")).text
        feed = fromstring((await team.visitor().get("/status/feed.atom")).content)
        assert (page.count("Disruption of Checkout"), "incident-free" in page) == (1, False)
        assert [each.text.split(":")[0] for each in feed.findall("{*}entry/{*}title")] == [card]
    status = await summary(team)
    assert (len(status["incidents"]), status["components"][0]["share_without_incident"]) == (2, None)


async def test_days_before_the_ledger_have_no_data_and_an_incident_counts_on_each_of_its_days(team):
    await opened(team)
    now = datetime.now(UTC).replace(hour=6, minute=0, second=0, microsecond=0) + timedelta(3)
    async with team.commander.database.read() as unit:
        checkout, search = (
            await read_status(unit, load_status_file(team.commander.settings.status_file), now)
        ).components
    assert [(day.state, day.seconds) for day in checkout.days[-2:]] == [("disrupted", 86400), ("disrupted", 6 * 3600)]
    assert (checkout.share_without_incident, search.share_without_incident) == (pytest.approx(0, abs=1e-9), 1)
    assert len(search.days) == 90
    assert {day.state for day in search.days[:-5]} == {"unknown"}
    assert {day.state for day in search.days[-4:]} == {"operational"}


async def test_the_time_of_archived_incidents_is_not_counted_as_free_of_incidents(team):
    await do(team, await opened(team), "close", reason="fixed", closure="fixed_by_hand")
    labels = {"alertname": "Secretsecret-checkout", "service": "secret-checkout", "env": "production"}
    await team.visitor().post(
        "/api/alerts/alertmanager", json=webhook(labels | {"severity": "critical"}, status="resolved")
    )
    settings, database, before = team.commander.settings, team.commander.database, datetime.now(UTC)
    assert await retention.archive_incidents(settings, database, before)
    async with database.read() as unit:
        status = await read_status(unit, load_status_file(settings.status_file), before)
    assert (status.incidents, status.components[0].share_without_incident) == ((), None)


async def test_an_archived_outage_stays_unknown_however_many_incidents_are_archived_after_it(tmp_path, monkeypatch):
    monkeypatch.setattr(retention, "REST_FACTOR", 0)
    (tmp_path / "status.toml").write_text(FILE)
    now, short = datetime.now(UTC), [f"inc-{number}" for number in range(100)]

    async def record_events(names, days_ago, **state):
        database.now = lambda: now - timedelta(days_ago)
        async with database.write() as unit:
            for name in names:
                if await unit.incidents.find(name) is None:
                    await unit.incidents.add(databases.incident(name, **state))
                await unit.ledger.append(databases.new_event(f"{name}/{days_ago}", incident_id=name))

    async def count_known_days():
        async with database.read() as unit:
            status = await read_status(unit, load_status_file(tmp_path / "status.toml"), now)
        return sum(day.state != "unknown" for day in status.components[0].days)

    async with databases.opened(tmp_path) as database:
        await record_events(["long outage"], 30, status="closed", ended_at=now - timedelta(10))
        await record_events(short, 25, status="closed", ended_at=now - timedelta(25))
        await record_events(["open"], 20)
        await record_events(["long outage"], 10)
        await record_events(["open"], 2)
        assert await count_known_days() == 31
        await retention.archive_incidents(Settings(data_dir=tmp_path), database, datetime.now(UTC))
        assert await count_known_days() == 3


async def test_a_reopened_incident_has_two_spans_and_its_reports_say_that_it_is_open(team, monkeypatch):
    incident = await opened(team)
    assert "This incident is still open" in (await postmortem(team, incident)).text
    await do(team, incident, "close", reason="fixed", closure="fixed_by_hand")
    await do(team, incident, "postmortem/public", markdown="# Sorry\n\n<script>x</script>")
    (shown,) = (await summary(team))["incidents"]
    page = f"/status/postmortem-{shown['reference']}.html"
    assert "still open" not in (await team.visitor().get(page)).text + (await postmortem(team, incident)).text
    monkeypatch.setattr(public_incident, "_UNDONE_WITHIN", timedelta())
    await do(team, incident, "reopen", reason="again")
    (shown,) = (await summary(team))["incidents"]
    assert [update["step"] for update in shown["updates"]] == ["investigating", "resolved", "recurred"]
    assert [span["end"] is None for span in shown["spans"]] == [False, True]
    served = (await team.visitor().get(page)).text
    assert "still open" in served
    assert "<script>" not in served


async def test_a_close_that_is_undone_at_once_leaves_no_trace(team):
    incident = await opened(team)
    before = (await summary(team))["incidents"]
    await do(team, incident, "close", reason="a test", closure="false_alarm")
    await do(team, incident, "reopen", reason="it was closed by mistake")
    assert (await summary(team))["incidents"] == before


async def test_every_version_can_be_read_again_and_a_withdrawn_one_is_not_public(team):
    incident = await opened(team)
    await do(team, incident, "close", reason="fixed", closure="fixed_by_hand")
    page = f"/status/postmortem-{(await summary(team))['incidents'][0]['reference']}.html"
    assert (await team.visitor().get(page)).status_code == 404
    for revision, (markdown, status) in enumerate((("# One", 200), ("# Two", 200), ("", 404))):
        await do(team, incident, "postmortem/public", markdown=markdown, revision=revision)
        assert (await team.visitor().get(page)).status_code == status
    late = await team.operator.post(
        f"/api/incidents/{incident}/postmortem/public", json={"markdown": "x", "revision": 1}
    )
    assert late.status_code == 409
    assert (await postmortem(team, incident, audience="public", version=1)).text == "# One"
    assert (await postmortem(team, incident, audience="public", version=4)).status_code == 409
    assert (await postmortem(team, incident, version=1)).status_code == 409
    address = PageAddress.of(f"/ops/incidents/{incident}", {"tab": "postmortem", "audience": "public", "version": "2"})
    tab = (await Pages(team.commander.operations, None).page(address)).postmortem
    assert (tab.source, tab.number, tab.revision) == ("# Two", 2, 3)


@pytest.mark.usefixtures("processes")
async def test_the_commands_write_what_the_server_serves(team, tmp_path, monkeypatch):
    async def report(*arguments):
        return await asyncio.to_thread(
            CliRunner().invoke, build_command_line(["report"]), ["report", *map(str, arguments)]
        )

    monkeypatch.setenv("IC_DATA_DIR", str(tmp_path))
    monkeypatch.setenv("IC_STATUS_FILE", str(tmp_path / "status.toml"))
    incident, site = await opened(team), tmp_path / "site"
    await report("postmortem", incident, "--out", tmp_path / "a.PDF")
    assert (tmp_path / "a.PDF").read_bytes() == (await postmortem(team, incident, format="pdf")).content
    assert (await report("postmortem", "unknown")).exit_code == 2
    for markdown, pages in (("# Sorry", 1), ("", 0)):
        await do(team, incident, "postmortem/public", markdown=markdown)
        assert (await report("status-page", site)).exit_code == 0
        assert len(list(site.glob("postmortem-*"))) == pages
    assert json.loads((site / "status.json").read_text())["incidents"] == (await summary(team))["incidents"]
    (site / "status.json").unlink()
    assert "is not a status page" in (await report("status-page", site)).output


async def test_without_the_database_the_page_says_that_it_does_not_know(team):
    await team.commander.database.close()
    answer = await team.visitor().get("/status/")
    assert (answer.status_code, answer.text) == (503, "The status is not known at the moment. Try again soon.\n")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_the_file_is_read_as_editors_save_it(tmp_path, encoding):
    (tmp_path / "a").write_text(FILE)
    (tmp_path / "b").write_text(FILE, encoding, newline="\r\n")
    assert load_status_file(tmp_path / "a") == load_status_file(tmp_path / "b")


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("environments", "environment", ":2: environment: unknown key; do you mean 'environments'"),
        ('environments = "Production"', "", "environments: it is missing"),
        ('"SECRET-search"', "[]", ":6: components.Search"),
        ("\n\n", '\nseverities = ["urgent"]\n', ":3: severities.0: 'urgent': Input should be 'critical'"),
        ('"Production"', "Production", "line 2"),
    ],
)
def test_a_mistake_in_the_file_is_named_with_its_line(tmp_path, old, new, said):
    (tmp_path / "a").write_text(FILE.replace(old, new))
    with pytest.raises(BadSettings, match=said):
        load_status_file(tmp_path / "a")


@settings(max_examples=60, derandomize=True, deadline=None)
@given(place=st.integers(0, len(FILE)), length=st.integers(0, 20), junk=st.binary(max_size=4))
def test_a_damaged_file_is_read_or_refused(tmp_path_factory, place, length, junk):
    file = tmp_path_factory.getbasetemp() / "damaged.toml"
    file.write_bytes(FILE.encode()[:place] + junk + FILE.encode()[place + length :])
    try:
        components = load_status_file(file).components
    except BadSettings as error:
        components = str(file) in str(error)
    assert components
