"""Opsgenie's alert and heartbeat API, with requests in the form that its senders use."""

import base64
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from urllib.parse import quote

import httpx
import pytest

from incident_commander.alerts import Intake, intake
from incident_commander.alerts.opsgenie import heartbeats
from incident_commander.alerts.opsgenie.alerts import build_opsgenie_fields, read_alert
from incident_commander.core.settings import Settings
from incident_commander.web.api import ApiServices, build_api
from incident_commander.web.ui.hosting.proxy import BehindProxy
from tests.alerts.worlds import SetClock, Worlds
from tests.core.access.team import team_in
from tests.core.store.databases import opened
from tests.web.api.served import on_trusted_network

from ..acting import authenticator
from ..operations import MockedOperations
from ..served import assert_refused, client_of

pytestmark = pytest.mark.usefixtures("long_computation")

KEY = "5d0c1b9e-7a43-4f0e-9c55-2b8e6f1a7d30"
OWN, OTHER = {"Authorization": f"GenieKey {KEY}"}, {"Authorization": "GenieKey another-key"}
JAM = {
    "message": "The label printer is jammed",
    "alias": "printer-jam",
    "description": "No label for 10 minutes",
    "priority": "P1",
    "entity": "labeller",
    "source": "floor-watch",
    "tags": ["staging", "hall:2"],
    "details": {"queue": "labels", "summary": "a detail"},
    "responders": [{"type": "team", "name": "Packing"}],
}


@dataclass
class Sender:
    """A client with the key `OWN`, on a server whose clock the test moves."""

    client: httpx.AsyncClient
    intake: Intake
    clock: SetClock

    async def ask(self, path="", body=None, method="POST", headers=None):
        """Send a request about an alert, and return the status that is polled for it."""
        answer = await self.client.request(method, f"/v2/alerts{path}", json=body, headers=headers)
        assert (answer.status_code, answer.json()["result"]) == (202, "Request will be processed"), answer.text
        return await self.data(f"/v2/alerts/requests/{answer.json()['requestId']}", headers)

    async def data(self, path, headers=None):
        return (await self.client.get(path, headers=headers)).raise_for_status().json()["data"]

    async def incidents(self):
        return (await self.client.get("/api/incidents", headers={"Authorization": ""})).json()["incidents"]

    async def read(self, incident, part=""):
        return (await self.client.get(f"/api/incidents/{incident['id']}{part}", headers={"Authorization": ""})).json()

    async def firing_after(self, **duration):
        """Let time pass, and return the names of the firing alerts."""
        self.clock.at += timedelta(**duration)
        await self.intake.expire()
        alerts = [each["alert"] for one in await self.incidents() for each in (await self.read(one))["alerts"]]
        return [alert["name"] for alert in alerts if alert["status"] == "firing"]


@pytest.fixture
async def sender(tmp_path):
    async def respond(_):
        return None

    async with opened(tmp_path) as database:
        worlds = Worlds(SetClock(datetime.now(UTC)))
        taking = Intake(database, worlds, respond)
        app = build_api(
            ApiServices(
                taking, database, MockedOperations(database), authenticator(), permission=on_trusted_network(database)
            )
        )
        async with client_of(app) as client:
            client.headers.update(OWN)
            yield Sender(client, taking, worlds.live)


def assert_opsgenie_error(answer, status, field):
    error, body = assert_refused(answer, status, field), answer.json()
    assert error["problem"] in body["message"] == body["errors"][field]
    assert body["requestId"]
    assert body["took"] >= 0


def read(**fields):
    return read_alert({"message": "It is broken", "alias": "a", **fields}, "key", datetime.now(UTC), [])


async def test_an_alert_is_created_once_for_an_alias_and_closed(sender):
    created, again = await sender.ask("", JAM), await sender.ask("/", JAM)
    assert (created["success"], created["alias"], created["alertId"]) == (True, "printer-jam", again["alertId"])
    (incident,) = await sender.incidents()
    assert (incident["title"], incident["severity"]) == (
        "The label printer is jammed on labeller (staging)",
        "critical",
    )
    shown = await sender.data(f"/v2/alerts/{created['alertId']}")
    assert shown.items() >= (JAM | {"responders": [{"id": "Packing", **JAM["responders"][0]}]}).items()
    assert (shown["status"], shown["count"], shown["acknowledged"]) == ("open", 2, False)
    assert KEY not in str(await sender.read(incident))

    assert (await sender.ask("/printer-jam/close?identifierType=alias", {"source": "floor-watch"}))["isSuccess"]
    assert await sender.firing_after() == []
    assert (await sender.data(f"/v2/alerts/{created['alertId']}"))["status"] == "closed"
    late = await sender.ask("/printer-jam/message?identifierType=alias", {"message": "Late"}, "PUT")
    assert (late["success"], late["status"]) == (False, "There is no open alert with this alias")
    assert await sender.firing_after() == []


async def test_the_id_of_a_closed_alert_does_not_close_the_next_one_with_its_alias(sender):
    first = (await sender.ask("", JAM))["alertId"]
    await sender.ask(f"/{first}/close")
    assert (await sender.ask(f"/{first}/close"))["status"] == "Alert is already closed"
    second = (await sender.ask("", JAM))["alertId"]
    assert not (await sender.ask(f"/{first}/close"))["success"]
    tiny = (await sender.data(f"/v2/alerts/{second}"))["tinyId"]
    assert (await sender.ask(f"/{tiny}/close?identifierType=tiny"))["alertId"] == second
    assert await sender.firing_after() == []


async def test_an_alias_may_contain_anything_and_may_be_missing(sender):
    odd = ("db-1/var/log", "a/notes", "50% of ü?#+ b\nc", "%2F", "/v2/enqueue", "x" * 600, "requests/7")
    for alias in odd:
        await sender.ask("", {"message": "Full", "alias": alias})
        assert (await sender.data(f"/v2/alerts/{quote(alias, '')}?identifierType=alias"))["status"] == "open"
        assert (await sender.ask(f"/{quote(alias, '')}/close?identifierType=alias"))["success"], alias
    await sender.ask("", {"message": "Full", "alias": odd[0]})
    assert (await sender.ask(f"/{odd[0]}/close?identifierType=alias"))["success"]
    one, two = [(await sender.ask("", {"message": "No alias"}))["alertId"] for _ in range(2)]
    assert one != two
    await sender.ask(f"/{one}/close?identifierType=alias")
    assert await sender.firing_after() == ["No alias"]


async def test_updates_notes_and_acknowledgements_reach_the_incident(sender):
    path = "/" + (await sender.ask("", JAM | {"priority": "P4"}))["alertId"]
    for field, value in {"message": "It burns", "description": "Smoke", "priority": "P2"}.items():
        await sender.ask(f"{path}/{field}", {field: value}, "PUT")
    await sender.ask(f"{path}/tags", {"tags": ["fire"]})
    await sender.ask(f"{path}/details", {"details": {"heat": "high"}})
    await sender.ask(f"{path}/notes", {"note": "On my way", "user": "Ines"})
    for user in ("Ines", "Omar"):
        assert (await sender.ask(f"{path}/acknowledge", {"user": user}))["status"] == "Acknowledged"
    shown = await sender.data(f"/v2/alerts{path}")
    assert [shown[field] for field in ("message", "description", "priority")] == ["It burns", "Smoke", "P2"]
    assert (shown["tags"], shown["details"]) == ([*JAM["tags"], "fire"], JAM["details"] | {"heat": "high"})
    (incident,) = await sender.incidents()
    assert (incident["severity"], incident["taken_by"], shown["acknowledged"]) == ("high", "Ines (Opsgenie API)", True)
    (note,) = [
        each for each in (await sender.read(incident, "/timeline"))["events"] if each["kind"] == "incident.noted"
    ]
    assert (note["actor"], note["payload"]) == ("Ines (Opsgenie API)", {"text": "On my way"})


async def test_a_key_reaches_only_its_own_alerts(sender):
    request = (await sender.client.post("/v2/alerts", json=JAM)).json()["requestId"]
    shown = await sender.data("/v2/alerts/printer-jam?identifierType=alias")
    assert_opsgenie_error(await sender.client.get(f"/v2/alerts/requests/{request}", headers=OTHER), 404, "requestId")
    for kind, name in {"id": shown["id"], "tiny": shown["tinyId"], "alias": "printer-jam"}.items():
        answer = await sender.client.get(f"/v2/alerts/{name}?identifierType={kind}", headers=OTHER)
        assert_opsgenie_error(answer, 404, "identifier")
        for action in ("close", "acknowledge", "notes"):
            status = await sender.ask(f"/{name}/{action}?identifierType={kind}", {"note": "x"}, headers=OTHER)
            assert (status["success"], status["alertId"]) == (False, "")

    # The other key's alert joins the incident, and its acknowledgement must not stop the first one's page.
    await sender.ask("", JAM, headers=OTHER)
    status = await sender.ask("/printer-jam/acknowledge?identifierType=alias", headers=OTHER)
    assert "stored as a note" in status["status"]
    assert [incident["taken_by"] or None for incident in await sender.incidents()] == [None]
    await sender.ask("/printer-jam/close?identifierType=alias", headers=OTHER)
    assert (await sender.data(f"/v2/alerts/{shown['id']}"))["status"] == "open"


async def test_a_secret_is_taken_in_each_way_that_opsgenie_takes_a_key_and_under_any_host_name(tmp_path):
    basic = [{"Authorization": f"Basic {base64.b64encode(each.encode()).decode()}"} for each in (KEY, f"::{KEY}")]
    async with team_in(tmp_path, alert_secrets={"opsgenie": KEY}, anonymous="none") as team:
        client, path = team.visitor(Host="pager.example.com"), "/v2/alerts/printer-jam?identifierType=alias"
        assert (await client.post(f"/jsm/ops/integration/v2/alerts?apiKey={KEY}", json=JAM)).status_code == 202
        for headers in (OWN, *basic):
            assert (await client.get(path, headers=headers)).json()["data"]["message"] == JAM["message"]
        for method, asked in (("POST", "/v2/alerts"), ("GET", path), ("GET", "/v2/heartbeats/backup/ping")):
            assert_opsgenie_error(await client.request(method, asked, headers=OTHER), 401, "Authorization")
        assert (await client.get("/api/incidents", headers=OWN)).status_code in (401, 403)


async def test_mistakes_and_routes_that_are_not_served_are_answered_in_opsgenies_format(sender, monkeypatch):
    for method, path, body, status, field in (
        ("POST", "/v2/alerts", {"alias": "a"}, 422, "message"),
        ("POST", "/v2/alerts", None, 400, "body"),
        ("POST", "/v2/alerts/a/notes", {}, 422, "note"),
        ("POST", "/v2/alerts/a/close?identifierType=name", {}, 422, "identifierType"),
        ("POST", "/v2/heartbeats", {"name": "a", "interval": 0}, 422, "interval"),
        ("POST", "/v2/alerts/a/snooze", {}, 404, "request"),
        ("GET", "/v2/alerts/a/logs", None, 404, "request"),
        ("GET", "/v2/alerts", None, 405, "request"),
        ("DELETE", "/v2/alerts/a", None, 405, "request"),
        ("GET", "/v2/schedules/ops/on-calls", None, 404, "request"),
        ("POST", "/v1/json/cloudwatch", {}, 404, "request"),
    ):
        assert_opsgenie_error(await sender.client.request(method, path, json=body), status, field)
    from_a_page = await sender.client.get("/v2/heartbeats/a/ping", headers={"Sec-Fetch-Site": "cross-site"})
    assert_opsgenie_error(from_a_page, 403, "Sec-Fetch-Site")
    monkeypatch.setattr(intake, "MAX_WAITING", 0)
    overloaded = await sender.client.post("/v2/alerts", json={"message": "Slow", "priority": "P3"})
    assert_opsgenie_error(overloaded, 503, "request")
    assert overloaded.headers["Retry-After"]


@pytest.mark.parametrize(
    ("fields", "service", "severity"),
    [
        ({}, None, "high"),
        ({"priority": "P5", "details": {"severity": "critical"}}, None, "low"),
        ({"priority": "soon", "tags": ["severity:page", "service:cart"], "entity": "eu-1"}, "cart", "critical"),
        ({"entity": "db-3.example.com"}, None, "high"),
        ({"entity": "load:host=hall-2"}, None, "high"),
        ({"entity": "load:nil"}, None, "high"),
        ({"entity": "errors:host=hall-2,service=cart"}, "cart", "high"),
        ({"entity": "eu/shop", "details": {"alertname": "Slow", "job": "cart"}}, "cart", "high"),
        ({"alias": 7, "tags": ["service:cart", ""], "responders": [{"type": "team", "name": ""}]}, "cart", "high"),
    ],
)
def test_service_and_severity_come_from_priority_details_tags_and_entity(fields, service, severity):
    alert = read(**fields)
    assert (alert.service, alert.severity) == (service, severity)
    assert read(**build_opsgenie_fields(alert)).annotations == alert.annotations


@pytest.mark.parametrize(
    ("firing", "resolved", "before"),
    [("Alerts Firing:\n", "Alerts Resolved:\n", ""), ("**Firing**\n", "\n\n**Resolved**\n", "\nValue: A=3\n")],
    ids=["Alertmanager", "Grafana"],
)
def test_a_group_has_the_worst_severity_of_the_firing_alerts_in_its_description(firing, resolved, before):
    def listed(severity):
        labels = f" - alertname = Slow\n - service = cart\n - severity = {severity}\n"
        return f"{before}Labels:\n{labels}Annotations:\nSource: http://rules.example.com\n"

    alert = read(description=f"\n{firing}{listed('info')}{listed('error')}{resolved}{listed('critical')}")
    assert (alert.name, alert.service, alert.severity) == ("Slow", "cart", "high")


def test_a_problem_of_zabbix_has_its_host_and_link_and_notifies_even_if_not_classified():
    sent = {"source": "Zabbix", "priority": "P5", "details": {"Problem": "https://zabbix.example.com/events/9"}}
    for level, severity in {"Not classified": "high", "Information": "low"}.items():
        alert = read(**sent, description=f"Problem name: Fan\r\nHost: rack-9\r\nSeverity: {level}\r\n")
        assert (alert.labels["host"], alert.severity) == ("rack-9", severity)
        assert alert.generator_url == sent["details"]["Problem"]


async def test_the_api_is_served_under_a_sub_path(served):
    proxied = BehindProxy(served.app, Settings(public_url="https://ops.example.com/pager"))
    async with client_of(proxied) as client:
        await client.post("/pager/v2/alerts", json=JAM | {"alias": "hall/logs"}, headers=OWN)
        answer = await client.get("/pager/v2/alerts/hall%2Flogs?identifierType=alias", headers=OWN)
    assert answer.json()["data"]["alias"] == "hall/logs"


async def test_a_message_that_mentions_a_heartbeat_is_an_ordinary_alert(sender):
    await sender.ask("", {"message": "Dead man's switch of the backup has expired"})
    await sender.ask("", {"message": "[FIRING:1] Watchdog", "details": {"alertname": "Watchdog"}})
    assert await sender.firing_after() == ["Dead man's switch of the backup has expired"]


async def test_a_missed_heartbeat_pages_and_a_ping_by_any_method_resolves_it(sender):
    path, stopped = "/v2/heartbeats/db%2Fbackup", ["Heartbeat db/backup has stopped"]
    added = {"name": "db/backup", "interval": 2, "intervalUnit": "hours", "alertTags": ["service:ledger"]}
    assert (await sender.client.post("/v2/heartbeats", json=added)).status_code == 201
    for method in ("GET", "POST", "PUT", "PATCH", "HEAD"):
        assert await sender.firing_after(hours=2) == []
        await sender.client.get(f"{path}/ping", headers=OTHER)
        assert await sender.firing_after(minutes=2) == stopped
        assert (await sender.data(path))["expired"]
        assert (await sender.client.request(method, f"{path}/ping", content="any body")).status_code == 202
        await sender.client.delete(path, headers=OTHER)
    assert {(each["severity"], *each["services"]) for each in await sender.incidents()} == {("high", "ledger")}
    assert await sender.data("/v2/heartbeats", OTHER) == {"heartbeats": []}

    await sender.client.post(f"{path}/disable")
    assert await sender.firing_after(days=3) == []
    await sender.client.post(f"{path}/enable")
    await sender.client.patch(path, json={"interval": 5})
    assert await sender.firing_after(hours=4) == []
    assert await sender.firing_after(hours=2) == stopped
    await sender.client.delete(path)
    assert await sender.firing_after(days=3) == []


async def test_a_heartbeat_that_was_only_pinged_pages_too(sender, monkeypatch):
    pong = (await sender.client.get("/v2/heartbeats/once/ping")).json()
    assert (pong["result"], "no interval" in pong["notes"][0]) == ("PONG - Heartbeat received", True)
    for _ in range(2):  # the first outage does not lengthen the learned interval
        for _ in range(3):
            await sender.client.get("/v2/heartbeats/often/ping")
            assert await sender.firing_after(minutes=6) == []
        assert await sender.firing_after(minutes=14) == ["Heartbeat often has stopped"]
    assert "Heartbeat once has stopped" not in await sender.firing_after(hours=23)
    assert "Heartbeat once has stopped" in await sender.firing_after(hours=1)
    monkeypatch.setattr(heartbeats, "MAX_HEARTBEATS", 2)
    assert_opsgenie_error(await sender.client.get("/v2/heartbeats/third/ping"), 422, "name")
