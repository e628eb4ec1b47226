"""Acknowledge and resolve flow both ways with a PagerDuty on 127.0.0.1."""

import hmac
import json
from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from unittest.mock import AsyncMock, Mock
from uuid import uuid4

import httpx
import pytest
from apprise.plugins.pagerduty import PAGERDUTY_API_LOOKUP
from fastapi import FastAPI
from pydantic import SecretStr

from incident_commander.alerts import Intake, parse_alertmanager
from incident_commander.core.access.rights import Rights
from incident_commander.core.base import IncidentId
from incident_commander.core.incident import Incident
from incident_commander.core.store import Database
from incident_commander.core.story import StoryTeam
from incident_commander.core.story.team import build_team
from incident_commander.incidents.people.assignment import record_acknowledgement, withdraw_assignment
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.pagerduty import PagerDutyWebhooks
from incident_commander.incidents.stage_context import load_record
from incident_commander.oncall.channels import Message, create_channels
from incident_commander.oncall.channels.pagerduty import fetch_pagerduty_alert_keys
from incident_commander.oncall.decisions.watcher import Watcher
from incident_commander.oncall.delivery import attempts, pacing
from incident_commander.oncall.routes.directory import PagingAccount
from incident_commander.oncall.routes.routing import Routing
from incident_commander.web.api.pagerduty_webhook import build_pagerduty_webhook_router
from incident_commander.web.api.problems import map_errors

from ..alerts.worlds import Worlds
from ..core.store.databases import incident, opened
from ..telemetry.json_server import JsonServer, Reply, json_server
from ..web.api.served import assert_refused, client_of
from .outage import diagnosis
from .test_service import breaks, happened, notifying, until

ONE, KEY = IncidentId("inc-1"), "k" * 32
CHANNEL = f"pagerduty://{KEY}@token"
ANA = {"id": "PANA", "type": "user_reference", "summary": "Ana"}
INTEGRATION = {"id": "PINT", "type": "inbound_integration_reference", "summary": "Events API v2"}


class Linked:
    """An installation and its PagerDuty. Each step uses new services, as after a restart."""

    def __init__(self, database: Database, server: JsonServer) -> None:
        self.database, self.server = database, server
        self.manual = ManualControl(database, AsyncMock())
        self.routing = Routing(())

    async def look(self) -> None:
        watcher = Watcher(self.database, Routing(create_channels([CHANNEL], "")), "", lambda: None)
        await watcher.look()

    async def sent(self) -> list[str]:
        """All actions that PagerDuty received, once the outbox is empty."""
        await self.look()
        commits: list[object] = []
        unsubscribe = self.database.subscribe(commits.append)
        async with notifying(self.database, CHANNEL):
            while await self.has_waiting():
                await until(lambda: bool(commits))
                commits.clear()
        unsubscribe()
        assert {(each.body["routing_key"], each.body["dedup_key"]) for each in self.server.requests} == {(KEY, ONE)}
        return [each.body["event_action"] for each in self.server.requests]

    async def has_waiting(self) -> bool:
        async with self.database.read() as unit:
            return bool(await unit.outbox.waiting())

    async def incident(self) -> Incident:
        async with self.database.read() as unit:
            return await unit.incidents.get(ONE)

    async def post(self, body: bytes, secret: bytes = b"secret") -> httpx.Response:
        keys = partial(fetch_pagerduty_alert_keys, self.server.url, SecretStr("token"))
        webhooks = PagerDutyWebhooks(
            self.database, self.manual, [SecretStr(""), SecretStr("secret")], keys, self.routing
        )
        app = FastAPI()
        map_errors(app)
        app.include_router(build_pagerduty_webhook_router(Mock(pagerduty_webhooks=webhooks)))
        headers = {"X-PagerDuty-Signature": f"v1=00,v1={hmac.new(secret, body, 'sha256').hexdigest()}"}
        async with client_of(app) as client:
            return await client.post("/api/pagerduty/webhook", content=body, headers=headers)

    async def ignores(self, body: bytes) -> bool:
        before = await self.incident()
        return "ignored" in (await self.post(body)).json()["outcome"] and await self.incident() == before


def event(kind: str, agent: object = ANA, **data: object) -> bytes:
    fields = {"id": str(uuid4()), "event_type": f"incident.{kind}", "occurred_at": datetime.now(UTC).isoformat()}
    return json.dumps({"event": {**fields, "agent": agent, "data": {"id": "Q1", "incident_key": ONE, **data}}}).encode()


@pytest.fixture
async def linked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Linked]:
    with json_server() as server:
        server.answer = lambda _: Reply({"status": "success"}, 202)
        monkeypatch.setitem(PAGERDUTY_API_LOOKUP, "us", f"{server.url}/v2/enqueue")
        async with opened(tmp_path) as database:
            yield Linked(database, server)


async def test_the_role_and_the_revocation_of_an_account_apply_in_pagerduty(linked: Linked) -> None:
    await breaks(linked.database, ONE)
    await linked.routing.replace_accounts([PagingAccount("Ana", Rights(), is_revoked=True)])
    assert await linked.ignores(event("acknowledged"))
    await linked.routing.replace_accounts([PagingAccount("Ana", Rights.of(["viewer"], {}))])
    assert await linked.ignores(event("resolved"))
    assert not await linked.ignores(event("acknowledged"))


async def test_a_person_who_acknowledges_here_and_in_pagerduty_is_in_the_team_once(linked: Linked) -> None:
    await breaks(linked.database, ONE)
    await linked.routing.replace_accounts([PagingAccount("ana", Rights.of(["responder"], {}))])
    await linked.post(event("acknowledged"))
    assert (await linked.incident()).taken_by == "ana"
    await record_acknowledgement(linked.database, ONE, "ana", "ana")
    record = await load_record(linked.database, ONE)
    assert build_team(record) == StoryTeam(lead="ana")
    assert [taken.actor for taken in record.of_kind("incident.taken")] == ["Ana (PagerDuty PANA)"]


async def test_taking_acknowledges_once_and_an_incident_that_comes_back_pages_again(linked: Linked) -> None:
    await breaks(linked.database, ONE)
    await linked.look()
    await record_acknowledgement(linked.database, ONE, "Ben", "Ben")
    assert await linked.sent() == ["trigger", "acknowledge"]
    assert await linked.ignores(event("acknowledged", INTEGRATION))
    await linked.manual.close(ONE, "Ben", "done")
    await linked.look()
    reopened = await linked.manual.reopen(ONE, "Ben", "it is back")
    async with linked.database.write() as unit:
        await unit.incidents.update(reopened.updated({"status": "escalated"}))
        await unit.ledger.append(
            happened(ONE, "diagnosis.made", diagnosis().model_dump(mode="json")).updated({"key": "again"})
        )
    await linked.look()
    assert await linked.ignores(event("resolved", INTEGRATION))
    await linked.manual.close(ONE, "Ben", "done")
    assert await linked.sent() == ["trigger", "acknowledge", "resolve", "trigger", "resolve"]


async def test_a_medium_incident_that_needed_nobody_is_resolved(linked: Linked) -> None:
    async with linked.database.write() as unit:
        await unit.incidents.add(incident(severity="medium", opened_at=datetime.now(UTC) - timedelta(hours=1)))
    await linked.look()
    await linked.manual.close(ONE, "Ben", "noise")
    assert await linked.sent() == ["trigger", "resolve"]


@pytest.mark.parametrize(("closed", "then"), [(True, ["resolve"]), (False, ["trigger", "acknowledge"])])
async def test_a_failed_trigger_is_repeated_before_an_acknowledgement_and_never_after_a_resolve(
    linked: Linked, monkeypatch: pytest.MonkeyPatch, closed: bool, then: list[str]
) -> None:
    monkeypatch.setattr(pacing, "PAUSE", timedelta(seconds=0.1))
    monkeypatch.setattr(attempts, "FIRST_RETRY", timedelta(seconds=300 if closed else 0.1))
    linked.server.answer = lambda _: Reply(status=500 if len(linked.server.requests) == 1 else 202)
    await breaks(linked.database, ONE)
    await record_acknowledgement(linked.database, ONE, "Ben", "Ben")
    await linked.look()
    if closed:
        await linked.manual.close(ONE, "Ben", "done")
    assert await linked.sent() == ["trigger", *then]


async def test_a_person_in_pagerduty_takes_releases_and_closes(linked: Linked) -> None:
    await breaks(linked.database, ONE)
    acknowledged, timed_out, resolved = event("acknowledged"), event("unacknowledged", None), event("resolved")
    await linked.post(acknowledged)
    assert (await linked.incident()).taken_by == "Ana (PagerDuty PANA)"
    assert await linked.sent() == ["trigger"]
    await linked.post(timed_out)
    assert (await linked.incident()).taken_by == ""
    assert await linked.ignores(acknowledged)
    await linked.post(resolved)
    async with linked.database.read() as unit:
        (closing,) = await unit.ledger.newest_of(ONE, ["incident.status_changed"], 5)
    assert (closing.actor, closing.payload["to"]) == ("Ana (PagerDuty PANA)", "closed")


async def test_late_foreign_and_unsigned_events_change_nothing(linked: Linked) -> None:
    await breaks(linked.database, ONE)
    resolved = event("resolved")
    await linked.manual.close(ONE, "Ben", "done")
    await linked.manual.reopen(ONE, "Ben", "it is back")
    timed_out = event("unacknowledged", None)
    await record_acknowledgement(linked.database, ONE, "Ben", "Ben")
    merged = event("resolved", resolve_reason={"type": "merge_resolve_reason"})
    for body in (resolved, timed_out, merged, event("annotated"), event("resolved", incident_key="other")):
        assert await linked.ignores(body)
    for secret in (b"", b"wrong"):
        assert_refused(await linked.post(event("resolved"), secret), 401, "X-PagerDuty-Signature")
    for body in (b"{", b'{"messages": []}', event("resolved", id=None)):
        assert_refused(await linked.post(body), 422, "body")


async def test_an_event_without_a_key_is_matched_by_its_alerts(linked: Linked) -> None:
    await breaks(linked.database, ONE)
    body = event("acknowledged", incident_key=None)
    linked.server.answer = lambda _: Reply(status=500)
    assert (await linked.post(body)).status_code == 503
    linked.server.answer = lambda _: Reply({"alerts": [{"alert_key": "other"}, {"alert_key": ONE}]})
    assert (await linked.post(body)).json() == {"outcome": "took inc-1"}
    request = linked.server.requests[-1]
    assert (request.path, request.headers["authorization"]) == ("/incidents/Q1/alerts", "Token token=token")


@pytest.mark.parametrize(
    ("kind", "agent", "status", "holder"),
    [
        ("reassigned", ANA, "triggered", ""),
        ("escalated", None, "triggered", ""),
        ("delegated", ANA, "triggered", ""),
        ("reassigned", ANA, "acknowledged", "Ben (PagerDuty PBEN)"),
    ],
)
async def test_an_incident_that_is_passed_on_leaves_its_holder(linked: Linked, kind, agent, status, holder) -> None:
    await breaks(linked.database, ONE)
    await linked.post(event("acknowledged"))
    await linked.post(event(kind, agent, status=status, assignees=[ANA | {"id": "PBEN", "summary": "Ben"}]))
    assert (await linked.incident()).taken_by == holder


@pytest.mark.parametrize(("order", "is_open"), [("01", True), ("10", True), ("012", False), ("021", False)])
async def test_reopening_counts_in_whichever_order_the_events_arrive(linked: Linked, order: str, is_open: bool) -> None:
    alert = parse_alertmanager({"alerts": [{"status": "firing", "labels": {"alertname": "Errors"}}]}, datetime.now(UTC))
    (outcome,) = (await Intake(linked.database, Worlds(), AsyncMock()).accept(alert.alerts)).outcomes
    events = [event(kind, incident_key=outcome.incident_id) for kind in ("resolved", "reopened", "resolved")]
    for number in order:
        await linked.post(events[int(number)])
    async with linked.database.read() as unit:
        assert ((await unit.incidents.get(outcome.incident_id)).ended_at is None) == is_open


async def test_a_typed_reason_is_not_mistaken_for_a_change_in_pagerduty(linked: Linked) -> None:
    await breaks(linked.database, ONE)
    await linked.look()
    late = event("unacknowledged")
    await record_acknowledgement(linked.database, ONE, "Ben", "Ben", "acknowledged in PagerDuty")
    assert await linked.sent() == ["trigger", "acknowledge"]
    assert await linked.ignores(late)


@pytest.mark.parametrize("acknowledged_there", [False, True])
async def test_an_acknowledgement_that_is_withdrawn_here_pages_there_again_once(
    linked: Linked, acknowledged_there: bool
) -> None:
    await breaks(linked.database, ONE)
    await linked.look()
    if acknowledged_there:
        await linked.post(event("acknowledged"))
    else:
        await record_acknowledgement(linked.database, ONE, "Ben", "Ben")
    before = await linked.sent()
    await withdraw_assignment(linked.database, ONE, "Ben", "I cannot reach my laptop")
    assert await linked.sent() == await linked.sent() == [*before, "resolve", "trigger"]
    await record_acknowledgement(linked.database, ONE, "Cy", "Cy")
    assert await linked.sent() == [*before, "resolve", "trigger", "acknowledge"]


async def test_an_acknowledgement_that_times_out_there_is_left_to_pagerduty(linked: Linked) -> None:
    await breaks(linked.database, ONE)
    await linked.look()
    await linked.post(event("acknowledged"))
    await linked.look()
    await linked.post(event("unacknowledged", None))
    assert await linked.sent() == ["trigger"]


async def test_a_url_cannot_replace_the_key_or_the_action(linked: Linked) -> None:
    (channel,) = create_channels([f"{CHANNEL}?dedup=shared&action=resolve"], "")
    page = Message("Down", "Checkout is down", "critical", urgent=True, key=ONE)
    for message in (page, replace(page, acknowledging=True), replace(page, ending=True)):
        assert await channel.send(message) == ""
    sent = [(request.body["event_action"], request.body["dedup_key"]) for request in linked.server.requests]
    assert sent == [("trigger", ONE), ("acknowledge", ONE), ("resolve", ONE)]
