"""Whichever way a secret comes in, neither the data folder nor a backup has it in plain text."""

import asyncio
import base64
import sqlite3
from collections import defaultdict
from contextlib import closing
from datetime import UTC, datetime, timedelta
from zipfile import ZipFile

import pytest
from cryptography.fernet import Fernet
from dbos._serialization import DefaultSerializer

from incident_commander.core.event import INSTALLATION
from incident_commander.core.fixes.execution import Execution
from incident_commander.core.fixes.plan import Action
from incident_commander.core.privacy.encrypted_fields import decrypt_document
from incident_commander.core.store.manual_changes import load_real_record, record_manual_change
from incident_commander.core.story.team import build_team
from incident_commander.incidents.workflows.encryption import EncryptingSerializer
from incident_commander.oncall.silences import is_silenced
from incident_commander.server.operating.backup.writing import write_backup
from incident_commander.server.operating.remasking import encrypt_earlier_rows
from tests.web.api.served import webhook

from ..access.team import team_in
from .test_stored_text import read_stored_bytes

DSN = "postgres://app:Zq7wintergreen@db/shop"
CALL = "+1 555 0100,,48151623#"
PARAMETER = "Zq7parameter"
"""Neither of the last two can be recognised as a secret."""
ROUTES = """
[people.ana]
notify = "json://ana:{channel}@127.0.0.1:9/ana"
[people.ben]
notify = "json://127.0.0.1:9/ben"
[schedules.primary]
ical = "http://127.0.0.1:9/{calendar}/basic.ics"
[[routes]]
notify = "ana"
"""


class Secrets(defaultdict):
    """A different password for each way in."""

    def __init__(self):
        super().__init__(lambda: f"zq7planted{len(self):03}x")

    def text(self, way):
        return f"use password={self[way]} there"

    def url(self, way):
        return f"https://app:{self[way]}@db.example.com/shop"


def in_an_hour():
    return (datetime.now(UTC) + timedelta(hours=1)).isoformat()


def build_execution(secret):
    action = Action(name="restore_setting", target="billing", arguments={"previous": f"password={secret}"})
    return Execution(
        key="inc-1/1", action=action, resource="ssm:/billing", undoes=None, begun_at=datetime.now(UTC),
        start={"value": PARAMETER}, goal={"value": PARAMETER + "2"}, outcome="under_way", receipt=None,
    )  # fmt: skip


async def send(team, path, body, method="POST"):
    answer = await team.operator.request(method, path, json=body)
    assert answer.is_success, (path, answer.text)
    return answer.json()


async def fire(team, **labels):
    alert = webhook({"alertname": "Down", "service": "billing", "severity": "critical"} | labels)
    return (await send(team, "/api/alerts/alertmanager", alert))["outcomes"][0]["incident_id"]


async def plant_in_settings(team, secrets):
    text, url = secrets.text, secrets.url
    routes = ROUTES.format(channel=secrets["channel"], calendar=secrets["calendar"])
    revision = (await team.operator.get("/api/on-call/routes")).json()["revision"]
    await send(team, "/api/on-call/routes/import", {"toml": routes, "revision": revision, "confirm": True})
    settings = f'[settings]\nloki_url = "http://127.0.0.1:9"\nloki_token = "{secrets["configuration"]}"'
    await send(team, "/api/configuration", {"text": settings})
    period = {"person": "ben", "starts_at": datetime.now(UTC).isoformat(), "ends_at": in_an_hour()}
    await send(team, "/api/on-call/overrides", period | {"schedule": "primary", "reason": text("override")})
    await send(team, "/api/on-call/absences", period | {"reason": text("absence")})
    matchers = [f'dsn="{url("matcher")}"', f'dsn=~".*{secrets["pattern"]}.*"']
    silence = {"alert": text("silenced name"), "matchers": matchers, "reason": text("silence's reason")}
    ended = await send(team, "/api/silences", silence | {"ends_at": in_an_hour()})
    await send(team, "/api/silences", silence | {"ends_at": in_an_hour()})
    await send(team, f"/api/silences/{ended['id']}", None, "DELETE")
    await send(team, "/api/kill-switch", {"on": False, "reason": text("kill switch")}, "PUT")
    await send(team, "/api/trust/restart", {"level": "advise", "reason": text("trust")}, "PUT")
    admin = await team.member("admin")
    token = await admin.post("/api/account/tokens", json={"label": text("token's label"), "scopes": ["read"]})
    token.raise_for_status()


async def plant_as_sender(team, secrets):
    text, url = secrets.text, secrets.url
    await fire(team, service="mail", dsn=url("label"), alertname=text("alert's name"))
    await fire(team, service="monitoring", alertname="Watchdog", dsn=url("watchdog"))
    await send(team, "/api/alerts/generic", {"name": "Slow", "service": "search", "description": text("generic")})
    payload = {"summary": text("event"), "source": url("source"), "severity": "critical"}
    event = {"routing_key": "0" * 32, "payload": payload | {"custom_details": {"dsn": url("details")}}}
    await send(team, "/v2/enqueue", event | {"event_action": "trigger", "dedup_key": url("dedup key")})
    await send(team, "/v2/change/enqueue", event | {"links": [{"href": url("change")}]})
    await send(team, "/v2/alerts", {"message": text("message"), "alias": "one", "note": text("sender's note")})
    await send(team, "/v2/alerts/one/notes?identifierType=alias", {"note": text("later note")})
    heartbeat = {"description": text("heartbeat"), "alertMessage": text("heartbeat's message"), "interval": 5}
    await send(team, "/v2/heartbeats", heartbeat | {"name": "nightly", "alertTags": [url("heartbeat's tag")]})


async def plant_in_incident(team, secrets):
    text = secrets.text
    declared = {"title": text("title"), "service": "shop", "severity": "high", "description": text("description")}
    await send(team, "/api/incidents", declared)
    other, incident = await fire(team, service="other", env="other"), await fire(team)
    at = f"/api/incidents/{incident}"
    for path, body in (
        ("call", {"link": f"https://meet.example.com/j/1?pwd={secrets['call']}"}),
        ("call", {"link": f"+1 555 0100,,{secrets['dial-in']}#"}),
        ("notes", {"text": f"@ana {text('note')}"}),
        ("updates", {"text": text("update")}),
        ("roles", {"person": "ana", "role": f"password={secrets['role']}"}),
        ("action-items", {"text": text("follow-up")}),
        ("edit", {"title": text("new title")}),
        ("responders", {"name": "ana", "message": text("request")}),
        ("take", {"reason": text("acknowledgement")}),
        ("hand-over", {"to": "ana", "reason": text("handover")}),
        ("release", {"reason": text("release")}),
        ("merge", {"incident_id": other, "reason": text("merge")}),
        ("silence", {"ends_at": in_an_hour(), "reason": text("incident's silence")}),
        ("close", {"reason": text("closing")}),
        ("reopen", {"reason": text("reopening")}),
    ):
        await send(team, f"{at}/{path}", body)
        await team.commander.notifications.watcher.look()
    await send(team, "/api/reports/executive", {"markdown": text("report")})
    await send(team, "/api/trial-mode", {"days": 1, "reason": text("trial mode")}, "PUT")
    execution = build_execution(secrets["argument"])
    secrets["parameter"] = PARAMETER
    async with team.commander.database.write() as unit:
        await unit.executions.begin(execution)
        request = {"action": execution.action.model_dump(mode="json")}
        await record_manual_change(unit, other, "action.requested", "response", request)


async def test_no_secret_is_stored_in_plain_text(tmp_path):
    secrets, folder = Secrets(), tmp_path / "data"
    async with team_in(folder) as team:
        await plant_in_settings(team, secrets)
        await plant_as_sender(team, secrets)
        await plant_in_incident(team, secrets)
        assert (await team.commander.database.verify_ledger()).valid
        await asyncio.to_thread(write_backup, team.commander.settings, tmp_path / "backup.zip")
        stored = read_stored_bytes(folder)  # The write-ahead log still has the rows that were replaced.
    with ZipFile(tmp_path / "backup.zip") as backup:
        stored += b"".join(map(backup.read, backup.namelist()))
    assert b"billing" in stored
    assert [way for way, secret in secrets.items() if secret.lower().encode() in stored.lower()] == []


async def store_what_is_needed_again(team):
    await send(team, "/api/silences", {"matchers": [f'dsn="{DSN}"'], "ends_at": in_an_hour(), "reason": "rotating"})
    incident = await fire(team, dsn=DSN)
    await send(team, f"/api/incidents/{incident}/call", {"link": CALL})
    async with team.commander.database.write() as unit:
        await unit.executions.begin(build_execution("Zq7argument"))
    return incident


async def read_what_is_needed_again(team, incident):
    async with team.commander.database.read() as unit:
        silenced = await is_silenced(unit, incident, datetime.now(UTC))
        execution = await unit.executions.find("inc-1/1")
        call = build_team(await load_real_record(unit, incident)).call
    (await team.operator.get(f"/api/incidents/{incident}")).raise_for_status()
    return silenced, call, execution.start


async def test_encrypted_values_still_do_their_work(tmp_path):
    async with team_in(tmp_path) as team:
        incident = await store_what_is_needed_again(team)
        assert await read_what_is_needed_again(team, incident) == (True, CALL, {"value": PARAMETER})


async def test_without_the_key_a_silence_matches_nothing_and_nothing_fails(tmp_path, monkeypatch):
    async with team_in(tmp_path) as team:
        # A negative matcher would match every alert if only its value were lost.
        silence = {"service": "bill*", "matchers": ['dsn!="a"'], "ends_at": in_an_hour(), "reason": "rotating"}
        await send(team, "/api/silences", silence)
        incident = await store_what_is_needed_again(team)
        await send(team, f"/api/incidents/{incident}/take", {})
    async with team_in(tmp_path) as team:
        monkeypatch.setattr(team.commander.database.access.key, "cipher", Fernet(Fernet.generate_key()))
        assert await read_what_is_needed_again(team, incident) == (False, "[encrypted]", {"state": "[encrypted]"})
        assert len((await team.operator.get("/api/silences")).json()["silences"]) == 2
        await team.commander.notifications.watcher.look()
        assert not team.commander.notifications.watcher.failing
        async with team.commander.database.read() as unit:
            assert len(await unit.ledger.of_incidents([INSTALLATION], ["silence.set"])) == 2


async def test_the_rows_of_an_earlier_version_are_encrypted_at_the_upgrade(tmp_path):
    async with team_in(tmp_path) as team:
        database = team.commander.database
        incident = await store_what_is_needed_again(team)
        with closing(sqlite3.connect(database.file, autocommit=True)) as connection:

            def count_plain_rows():
                rows = "SELECT document FROM executions UNION ALL SELECT document FROM named_values"
                return connection.execute(f"SELECT count(*) FROM ({rows}) WHERE instr(document, 'Zq7')").fetchone()[0]

            connection.create_function("decrypt", 1, lambda document: decrypt_document(document, database.cipher))
            for table in ("executions", "named_values"):
                connection.execute(f"UPDATE {table} SET document = decrypt(document)")
            assert count_plain_rows() == 2
            await encrypt_earlier_rows(database)
            assert count_plain_rows() == 0
        assert await read_what_is_needed_again(team, incident) == (True, CALL, {"value": PARAMETER})


@pytest.mark.parametrize("value", [PARAMETER, {"environment": PARAMETER}])
def test_the_workflow_engine_encrypts_its_records_and_reads_those_of_earlier_versions(value):
    cipher = Fernet(Fernet.generate_key())
    serializer = EncryptingSerializer(lambda: cipher)
    stored = serializer.serialize(value)
    assert PARAMETER.encode() not in base64.urlsafe_b64decode(stored)
    assert serializer.deserialize(stored) == serializer.deserialize(DefaultSerializer().serialize(value)) == value
