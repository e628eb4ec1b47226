"""After an upgrade, anybody can still start an alert, but only a known sender can end one or change the status page."""

import json
from datetime import UTC, datetime, timedelta

import pytest
import sqlalchemy as sa

from incident_commander.core.settings import Settings
from incident_commander.core.store.migrations import create_migration_engine, downgrade_schema, upgrade_schema
from incident_commander.web.views.reports.status.history import read_status
from incident_commander.web.views.setup.senders import build_senders_view
from tests.alerts.alarms import message
from tests.alerts.sources.sns_sender import SnsSender, envelope
from tests.core.access.team import team_in
from tests.web.api.served import CHECKOUT, webhook

from .test_known_senders import PATH, start

__all__ = ["start"]

KNOWN, MOVED = "10.0.0.7", "10.0.0.99"
KEY = {"Authorization": f"GenieKey {'k' * 36}"}
STATUS_FILE = 'title = "Shop"\nenvironments = ["production"]\n[components]\nCheckout = "checkout"\nSearch = "search"\n'
OUTAGE = {"id": "1", "name": "Errors", "service": "checkout", "severity": "high"}
PAST = "2020-01-01T00:00:00Z"
SNS = "/api/alerts/sns"
GENERIC = "/api/alerts/generic"
EVENT = {"routing_key": "k" * 32, "dedup_key": "one"}
TRIGGER = EVENT | {"event_action": "trigger", "payload": {"summary": "Down", "source": "db", "severity": "critical"}}


def later(**delta):
    return (datetime.now(UTC) + timedelta(**delta)).isoformat()


def build_listed_sender(address=KNOWN, endpoint=PATH, **fields):
    """Return an entry of the list that version 0.7 keeps."""
    sender = {"program": "Alertmanager", "address": address, "endpoint": endpoint, "accepted_at": PAST}
    return {f"Alertmanager {address} {endpoint}": sender | {"fingerprint": "", "has_own_proof": False} | fields}


def store_as_version_0_7(folder, senders, secret=None, revision="0025"):
    url = Settings(data_dir=folder).resolved_database_url()
    upgrade_schema(url)
    downgrade_schema(url, revision)
    engine = create_migration_engine(url)
    with engine.begin() as connection:
        connection.execute(sa.text("DELETE FROM named_values WHERE name IN ('known senders', 'saved/alert secret')"))
        for name, value in (("known senders", senders), ("saved/alert secret", secret)):
            if value:
                insert = sa.text("INSERT INTO named_values (name, document) VALUES (:name, :document)")
                connection.execute(insert, {"name": name, "document": json.dumps(value)})
    engine.dispose()
    upgrade_schema(url)


@pytest.fixture
async def upgraded(start, tmp_path):
    store_as_version_0_7(tmp_path, build_listed_sender())
    (tmp_path / "status.toml").write_text(STATUS_FILE)
    return await start(status_file=tmp_path / "status.toml")


async def list_alerts(worker):
    async with worker.operations.database.read() as unit:
        incidents = await unit.incidents.unfinished(practice=False)
        return [stored for incident in incidents for stored in await unit.alerts.stored_of_incident(incident.id)]


async def list_states(worker):
    return [(stored.alert.status, stored.alert.severity) for stored in await list_alerts(worker)]


async def read_public_states(worker):
    async with worker.operations.database.read() as unit:
        page = await read_status(unit, worker.operations.status_file, datetime.now(UTC))
    return [component.state for component in page.components]


@pytest.mark.parametrize(
    ("senders", "secret", "status"),
    [
        (build_listed_sender(), None, 200),
        (build_listed_sender(), {"seed": "1", "is_required": False}, 200),
        (build_listed_sender(), {"seed": "1", "is_required": True}, 401),
        (build_listed_sender(fingerprint="abc"), {"seed": "1", "is_required": False}, 401),
        (build_listed_sender(has_own_proof=True), None, 401),
        ({}, None, 401),
    ],
)
async def test_an_upgrade_stays_open_only_if_a_sender_had_no_secret(start, tmp_path, senders, secret, status):
    store_as_version_0_7(tmp_path, senders, secret)
    assert await (await start()).send(address=MOVED) == status


async def test_an_upgrade_from_before_senders_were_listed_stays_open_if_it_has_alerts(start, tmp_path):
    async with team_in(tmp_path) as team:
        await team.incident("checkout")
    store_as_version_0_7(tmp_path, {}, revision="0024")
    assert await (await start()).send(address=MOVED) == 200


async def test_a_sender_that_has_moved_starts_alerts_and_ends_them_once_it_is_marked_as_known(upgraded):
    resolved = webhook(CHECKOUT, status="resolved")
    assert await upgraded.send(address=MOVED) == 200
    await upgraded.senders.sync()
    assert await upgraded.send(address=MOVED, body=resolved) == 401
    assert await list_states(upgraded) == [("firing", "critical")]
    assert await read_public_states(upgraded) == ["operational", "operational"]

    assert not await upgraded.is_down_after(10)
    assert f"Alertmanager at {MOVED}" in upgraded.notices.call_args.args[2]
    (row,) = (row for row in build_senders_view(upgraded.setup).rows if row.is_unverified)
    assert "resolutions, heartbeats and changes are refused" in row.detail
    await upgraded.senders.mark_as_known("Ada", row.key)
    assert upgraded.senders.build_health_rows() == ()
    assert await upgraded.send(address=MOVED) == 200
    assert await read_public_states(upgraded) == ["disrupted", "operational"]
    assert await upgraded.send(address=MOVED, body=resolved) == 200
    assert await list_states(upgraded) == [("resolved", "critical")]


@pytest.mark.parametrize(
    ("path", "firing", "method", "action", "body"),
    [
        (PATH, webhook(CHECKOUT), "POST", "", webhook(CHECKOUT, status="resolved")),
        ("/api/v2/alerts", [{"labels": CHECKOUT}], "POST", "", [{"labels": CHECKOUT, "endsAt": PAST}]),
        ("/api/v1/alerts", [{"labels": CHECKOUT}], "POST", "", [{"labels": CHECKOUT, "endsAt": PAST}]),
        (GENERIC, OUTAGE, "POST", "", OUTAGE | {"status": "resolved"}),
        ("/v2/enqueue", TRIGGER, "POST", "", EVENT | {"event_action": "resolve"}),
        ("/v2/enqueue", TRIGGER, "POST", "", EVENT | {"event_action": "acknowledge"}),
        ("/v2/alerts", {"message": "Down", "alias": "a"}, "POST", "/a/close?identifierType=alias", {}),
        ("/v2/alerts", {"message": "Down", "alias": "a"}, "POST", "/a/acknowledge?identifierType=alias", {}),
        ("/v2/heartbeats", {"name": "job"}, "POST", "/job/disable", {}),
        ("/v2/heartbeats", {"name": "job"}, "PATCH", "/job", {"interval": 999}),
        ("/v2/heartbeats", {"name": "job"}, "GET", "/job/ping", {}),
        ("/v2/heartbeats", {"name": "job"}, "DELETE", "/job", {}),
        (PATH, webhook({"alertname": "Watchdog"}), "POST", "", webhook({"alertname": "Watchdog"})),
        (PATH, webhook(CHECKOUT), "POST", "/v2/change/enqueue", EVENT | {"payload": {"summary": "4.2 is live"}}),
    ],
)
async def test_only_a_known_sender_can_end_or_answer_an_alert(upgraded, path, firing, method, action, body):
    assert await upgraded.send(path=path, body=firing) < 300
    before, url = await list_states(upgraded), action if action.startswith("/v2/") else path + action
    for address, agent in ((MOVED, "Alertmanager/0.28"), (KNOWN, "curl/8"), ("127.0.0.1", "Alertmanager/0.28")):
        stranger = upgraded.team.visitor(address, **{"User-Agent": agent})
        answer = await stranger.request(method, url, json=body)
        assert answer.status_code == 401, answer.text
    assert await list_states(upgraded) == before
    known = upgraded.team.visitor(KNOWN, **{"User-Agent": "Alertmanager/0.29"})
    assert (await known.request(method, url, json=body)).is_success


async def test_a_job_that_has_moved_pings_with_the_key_of_its_heartbeat(upgraded):
    ping = {"path": "/v2/heartbeats/job/ping", **KEY}
    assert [await upgraded.send(address=address, **ping) for address in (MOVED, KNOWN, MOVED)] == [401, 202, 202]


async def test_a_request_that_starts_one_alert_and_ends_another_still_starts_it(upgraded):
    await upgraded.send()
    alerts = webhook(CHECKOUT, status="resolved")["alerts"] + webhook(CHECKOUT | {"service": "search"})["alerts"]
    answer = (await upgraded.team.visitor(MOVED).post(PATH, json={"alerts": alerts})).json()
    assert [outcome["became"] for outcome in answer["outcomes"]] == ["refused", "opened"]
    assert (answer["accepted"], len(answer["rejected"])) == (1, 1)
    await upgraded.is_down_after(10)
    assert upgraded.notices.called


async def test_a_stranger_can_prolong_an_alert_but_not_shorten_or_weaken_it(upgraded):
    for address, minutes in ((KNOWN, 5), (MOVED, 0.1), (MOVED, 10), (MOVED, 0.1)):
        alert = {"labels": CHECKOUT, "endsAt": later(minutes=minutes)}
        assert await upgraded.send(address=address, path="/api/v2/alerts", body=[alert]) == 200
    (stored,) = await list_alerts(upgraded)
    assert stored.alert.ends_at > datetime.now(UTC) + timedelta(minutes=6)

    await upgraded.send(path=GENERIC, body=OUTAGE)
    await upgraded.send(address=MOVED, path=GENERIC, body=OUTAGE | {"severity": "low", "expires_after": 1})
    await upgraded.send(path="/v2/alerts", body={"message": "Down", "alias": "a", "priority": "P2"})
    lowering = "/v2/alerts/a/priority?identifierType=alias"
    await upgraded.team.visitor(MOVED).put(lowering, json={"priority": "P5"})
    alerts = [stored.alert for stored in await list_alerts(upgraded)]
    assert sorted(alert.severity for alert in alerts) == ["critical", "high", "high"]
    assert not any(alert.expires_after_seconds for alert in alerts)


async def test_a_stranger_does_not_change_what_the_status_page_says_about_a_real_outage(upgraded):
    await upgraded.send(path=GENERIC, body=OUTAGE)
    worse = OUTAGE | {"severity": "critical"}
    for body in (worse, worse | {"id": "2"}, worse | {"id": "3", "service": "search"}):
        assert await upgraded.send(address=MOVED, path=GENERIC, body=body) == 200
    assert await list_states(upgraded) == [("firing", "critical")] * 3
    assert await read_public_states(upgraded) == ["degraded", "operational"]
    await upgraded.send(path=GENERIC, body=worse)
    assert await read_public_states(upgraded) == ["disrupted", "operational"]


async def test_a_stranger_cannot_keep_an_outage_off_the_status_page_by_reporting_it_first(upgraded):
    for body in (OUTAGE, OUTAGE | {"id": "2", "severity": "critical"}):
        await upgraded.send(address=MOVED, path=GENERIC, body=body)
    await upgraded.send(path=GENERIC, body=OUTAGE)
    assert await read_public_states(upgraded) == ["degraded", "operational"]


async def test_strangers_do_not_displace_a_known_sender(upgraded, monkeypatch):
    monkeypatch.setattr("incident_commander.web.setup.known_senders.MAX_SENDERS", 2)
    for number in range(5):
        await upgraded.send(address=f"192.0.2.{number}")
        await upgraded.senders.sync()
    assert [sender.address for sender in upgraded.senders.list_senders()] == [KNOWN, "192.0.2.3", "192.0.2.4"]


async def test_sns_is_known_by_the_account_of_its_topic_and_not_by_its_address(start, tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.server.composition.api.SnsOverHttps", SnsSender)

    async def send(worker, state, address, **fields):
        return await worker.send(address=address, path=SNS, body=envelope(message(state=state, at=later()), **fields))

    before = await start(alert_access="anybody")
    assert await send(before, "ALARM", KNOWN) == 200
    store_as_version_0_7(tmp_path, build_listed_sender(endpoint=SNS))
    after = await start()
    assert await send(after, "OK", KNOWN, TopicArn="arn:aws:sns:eu-west-1:999999999999:alarms") == 401
    assert await send(after, "OK", MOVED) == 200
    assert [status for status, _ in await list_states(after)] == ["resolved"]
