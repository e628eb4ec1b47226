"""A new installation needs a secret or an admin's token, and only the refusal of a known sender is reported."""

import asyncio
import contextlib
import hmac
import json
from collections import defaultdict
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock, Mock

import pytest
from typer.testing import CliRunner

from incident_commander.alerts import MAX_BODY_BYTES
from incident_commander.core.access.attempts import CLIENT_BURST
from incident_commander.core.access.rules import load_access_rules
from incident_commander.core.access.senders import DOCTOR_AGENT
from incident_commander.server.cli import build_command_line
from incident_commander.server.operating.saved_settings import read_alert_access, warn_of_open_intake
from incident_commander.web.api.alerts.body import MAX_OWN_BYTES
from incident_commander.web.setup import known_senders
from incident_commander.web.views.setup.checklist import build_setup_view
from incident_commander.web.views.setup.senders import build_senders_view
from tests.core.access.team import team_in
from tests.web.api.acting import TOKEN
from tests.web.api.served import CHECKOUT, webhook

PATH, ALERT, SECRET = "/api/alerts/alertmanager", webhook(CHECKOUT), "s" * 24
EVENT = {"routing_key": "k" * 32, "event_action": "resolve", "dedup_key": "one"}
OPEN = {"alert_access": "anybody"}
CLOSED = {"alert_secrets": {"default": SECRET}}


class Worker:
    def __init__(self, team, clock):
        self.team, self.clock, self.operations = team, clock, team.commander.operations
        self.setup, self.senders = self.operations.setup, self.operations.setup.senders
        self.operations.database.now = lambda: datetime.now(UTC) + timedelta(seconds=clock.ahead)
        notifications = self.operations.notifications
        self.notices = notifications.warn_admins = AsyncMock(wraps=notifications.warn_admins)

    async def send(self, secret="", address="10.0.0.7", path=PATH, body=ALERT, **headers):
        headers = {"User-Agent": "Alertmanager/0.28", "Authorization": f"Bearer {secret}"} | headers
        return (await self.team.visitor(address, **headers).post(path, content=json.dumps(body))).status_code

    async def is_down_after(self, seconds):
        self.clock.ahead += seconds
        await self.senders.sync()
        rows = (await self.team.operator.get("/health")).json()["dependencies"]
        return any((row["name"], row["state"]) == ("alert senders", "down") for row in rows)


@pytest.fixture
async def start(tmp_path):
    clock = Mock(ahead=0)
    async with contextlib.AsyncExitStack() as stack:

        async def start_worker(**settings):
            return Worker(
                await stack.enter_async_context(team_in(tmp_path, **{"alert_access": None} | settings)), clock
            )

        yield start_worker


async def test_a_new_installation_refuses_every_route_of_a_sender_without_credentials(start):
    worker = await start()
    routes = [name.split() for name, rule in load_access_rules().items() if rule.needs == "sender"]
    assert len(routes) > 15
    for method, route in routes:
        path = route.format_map(defaultdict(lambda: "x", source="generic", action="close", switch="enable"))
        path = path.replace("close", "priority") if method == "PUT" else path
        answer = await worker.team.visitor("127.0.0.1").request(method, path, json={})
        assert answer.status_code == 401, (method, path)
        assert "incident-commander alerts secret" in answer.json()["error"]["remedy"]


async def test_a_new_installation_accepts_an_admins_token_and_the_secret_that_the_command_prints(start, tmp_path):
    worker = await start()
    accounts = worker.team.commander.permission.identity.accounts
    await worker.team.member("admin", "Grace")
    tokens = [await accounts.create_token("Grace", "Alerts", [scope], 1) for scope in ("administer", "read")]
    assert [await worker.send(token) for token in (TOKEN, *tokens)] == [200, 200, 401]
    command = CliRunner().invoke, build_command_line(["alerts"]), ["alerts", "secret"]
    printed = await asyncio.to_thread(*command, env={"IC_DATA_DIR": str(tmp_path)})
    assert await worker.send(printed.stdout.strip()) == 200
    assert printed.stdout.strip() == await worker.setup.provide_alert_secret("Ada")


async def test_an_outdated_secret_locks_nobody_out_but_the_operator_token_cannot_be_guessed(start):
    worker = await start()
    assert {await worker.send("outdated", "127.0.0.1") for _ in range(3 * CLIENT_BURST)} == {401}
    assert await worker.send(TOKEN, "127.0.0.1") == 200
    statuses = []
    for guess in range(3 * CLIENT_BURST):
        await worker.send(f"guess {guess}", "127.0.0.1")
        statuses.append(await worker.send(TOKEN, "127.0.0.1"))
    assert 401 in statuses
    assert (await worker.team.operator.get("/api/people")).status_code == 200


async def test_a_trusted_network_needs_no_secret_until_it_is_required_and_then_on_every_worker(start):
    first = await start()
    await first.senders.secret.set_access("Ada", "anybody")
    second = await start()
    secret = await first.setup.provide_alert_secret("Ada")
    assert await second.setup.provide_alert_secret("Ben") == secret
    large = {"body": ALERT | {"padding": "x" * MAX_OWN_BYTES}, "X-Signature-256": "another tool's"}
    assert [await first.send(), await first.send("wrong"), await first.send(**large)] == [200] * 3
    signature = hmac.new(secret.encode(), json.dumps(ALERT).encode(), "sha256").hexdigest()
    await first.send(address="10.0.0.8", **{"X-Signature-256": signature})
    await first.senders.sync()
    listed = {row.name: row.lacks_secret for row in build_senders_view(first.setup).rows}
    assert listed == {"Alertmanager at 10.0.0.7": True, "Alertmanager at 10.0.0.8": False}

    await first.senders.secret.set_access("Ada", "secret")
    await second.senders.sync()
    for worker in (first, second, await start()):
        assert [await worker.send(), await worker.send(secret)] == [401, 200]
    assert await read_alert_access(first.setup.settings) == "secret"
    assert await warn_of_open_intake(first.setup.settings.model_copy(update={"public_url": "https://ic.test"})) == ()
    await first.senders.secret.revoke("Ada")
    renewed = await first.setup.provide_alert_secret("Ada")
    assert [await first.send(sent) for sent in ("", secret, renewed)] == [401, 401, 200]


async def test_the_variable_requires_secrets_and_an_earlier_one_works_until_it_is_revoked(start, tmp_path):
    secret = await (await start()).setup.provide_alert_secret("Ada")
    closed = await start(**CLOSED)
    assert [await closed.send(sent) for sent in ("", SECRET, secret)] == [401, 200, 200]
    await closed.senders.secret.revoke("Ada")
    assert await closed.setup.provide_alert_secret("Ada") == ""
    assert await (await start(browser_editing="off")).setup.provide_alert_secret("Ada") == ""
    assert await closed.send(secret, address="10.0.0.99") == 401
    assert await closed.is_down_after(10)  # It is recognised by its secret, although its address is new.
    assert not any(secret.encode() in file.read_bytes() for file in tmp_path.rglob("*") if file.is_file())


@pytest.mark.parametrize(
    ("path", "body", "settings"),
    [
        (PATH, ALERT, CLOSED),
        ("/v2/alerts", {"message": "Down"}, CLOSED),
        ("/v2/enqueue", EVENT, {"pagerduty_routing_keys": ["x" * 32]}),
    ],
)
async def test_a_sender_that_a_restart_shuts_out_is_reported(start, path, body, settings):
    before = await start(**OPEN)
    assert await before.send(path=path, body=body) < 300
    await before.senders.close()
    after = await start(**settings)
    assert await after.send(path=path, body=body) in (400, 401)
    assert await after.is_down_after(10)
    assert f"Alertmanager at 10.0.0.7 ({path})" in after.notices.call_args.args[2]
    view = await build_setup_view(after.operations)
    assert (view.alerts.state, view.senders.state) == ("problem", "problem")
    assert "10.0.0.7" not in view.model_dump_json()

    await after.senders.forget("Ada", after.senders.list_senders()[0].key)
    await after.send(path=path, body=body)
    assert not await after.is_down_after(10)


async def test_workers_share_the_hourly_limit_and_the_end_of_a_refusal(start):
    first, second = await start(**CLOSED), await start(**CLOSED)
    await first.send(SECRET)
    await first.send()  # as a client does that waits to be asked for its password
    assert not await first.is_down_after(-60)
    first.clock.ahead = 0
    await second.send(SECRET)
    assert not await second.is_down_after(10)
    for worker, seconds, notices in ((first, 10, 1), (second, 1800, 1), (second, 1801, 2)):
        await worker.send()
        assert await worker.is_down_after(seconds)
        assert first.notices.call_count + second.notices.call_count == notices
    assert await first.is_down_after(7200)
    assert first.notices.call_count == 1
    await second.send(SECRET)
    assert [await second.is_down_after(0), await first.is_down_after(0)] == [False, False]


async def test_strangers_page_nobody_and_are_not_stored(start):
    worker = await start(**CLOSED, pagerduty_routing_keys=["x" * 32])
    lost = worker.team.commander.lost_alerts.report = Mock()
    await worker.send(SECRET)
    await worker.send(SECRET, "10.0.0.1", **{"X-Forwarded-For": "10.0.0.8:5000"})
    await worker.send(SECRET, **{"User-Agent": DOCTOR_AGENT})
    assert await worker.send(**{"User-Agent": DOCTOR_AGENT}) == 401
    assert await worker.send("wrong", "192.0.2.1", **{"X-Forwarded-For": "10.0.0.7"}) == 401
    assert await worker.send("", "10.0.0.1", **{"X-Forwarded-For": "10.0.0.8, 192.0.2.1"}) == 401
    assert await worker.send(path="/integrations/v1/webhook/unknown/") == 403
    assert await worker.send(path="/v2/enqueue", body="x" * MAX_BODY_BYTES) == 413
    assert not await worker.is_down_after(10)
    assert (worker.notices.called, lost.called) == (False, False)
    assert [sender.address for sender in worker.senders.list_senders()] == ["10.0.0.7", "10.0.0.8 via 10.0.0.1"]


async def test_an_open_server_remembers_a_limited_number_of_senders(start, monkeypatch):
    monkeypatch.setattr(known_senders, "MAX_SENDERS", 2)
    worker = await start(**OPEN)
    await worker.send(await worker.setup.provide_alert_secret("Ada"))
    for number in range(5):
        await worker.send(address=f"192.0.2.{number}")
        await worker.senders.sync()
    assert [sender.address for sender in worker.senders.list_senders()] == ["10.0.0.7", "192.0.2.3", "192.0.2.4"]
