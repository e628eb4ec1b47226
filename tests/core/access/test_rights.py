"""Every route and every event handler, called by name as each role and as nobody."""

import re
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import reflex as rx
from reflex_base.event import Event
from reflex_base.registry import RegistrationContext
from reflex_base.utils.form import FORM_DATA_ENTRIES_KEY
from starlette.requests import HTTPConnection
from starlette.routing import Route

from incident_commander.core.access.rules import load_access_rules
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.release import RELEASE
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.web.api.guards.gate import rule_of
from incident_commander.web.ui import app, reflex_internals, services
from incident_commander.web.ui.gate import EventGate
from incident_commander.web.ui.ops.incident import commands
from incident_commander.web.ui.reflex_internals import format_handler_name
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.web.api.test_operators import address
from tests.web.views.pages.test_risks import filling_disk, pages_with

from ...web.views.pages.written_fixes import offer_fix, write_fix
from .team import team_in

assert app, "importing the pages defines every handler"

VIEWER = {"nothing", "account", "browse", "read", "practise"}
MAY = {
    "": {"nothing"},
    "viewer": VIEWER,
    "responder": VIEWER | {"respond"},
    "approver": VIEWER | {"respond", "approve"},
    "admin": VIEWER | {"respond", "approve", "administer"},
}
COMMANDS = re.findall(r'"([\w-]+)"', "".join(re.findall(r"case (.*):", Path(commands.__file__).read_text())))


def routes(api):
    documented = {(method.upper(), path) for path, methods in api.openapi()["paths"].items() for method in methods}
    plain = {(method, each.path) for each in api.routes if isinstance(each, Route) for method in each.methods}
    return sorted(documented | plain, key=lambda route: (route == ("DELETE", "/api/session"), route))


def handlers():
    """Each handler's event and form, by its name in the table. `setvar` has no row, so that nobody may call it."""
    registered = RegistrationContext.get().event_handlers
    found = {format_handler_name(event): (event, {"turn": "on"}) for event in registered if "tests___" not in event}
    command, _ = found.pop("PeopleState.command")
    change, _ = found.pop("SetupState.change_senders")
    for do in ("require", "known", "anybody", "mark", "revoke", "forget"):
        found[f"SetupState.change_senders {do}"] = (change, {"do": do})
    return found | {f"PeopleState.command {do}": (command, {"do": do}) for do in COMMANDS}


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path, anonymous="none", teams={"Shop": ["Checkout", "cart"]}) as team:
        services.provide_access(team.commander.permission)
        yield team
        services.provide_access(None)


@pytest.fixture
def passes(monkeypatch):
    """Whether the gate lets an event through that comes over a client's websocket."""

    async def passes(client, name, **fields):
        headers = [(key.lower(), value) for key, value in client.build_request("GET", "/").headers.raw]
        monkeypatch.setattr(
            reflex_internals,
            "get_socket_handshake",
            lambda _: HTTPConnection({"type": "websocket", "headers": headers}),
        )
        event, form = handlers()[name]
        verdicts = set()
        # A button sends a mapping, and a submitted form a list of entries.
        for encoded in (form | fields, {FORM_DATA_ENTRIES_KEY: [list(entry) for entry in (form | fields).items()]}):
            sent = Event(name=event, payload={"form": encoded})
            verdicts.add(await EventGate().preprocess(None, rx.State(_reflex_internal_init=True), sent) is None)
        (verdict,) = verdicts
        return verdict

    return passes


async def test_a_timer_does_not_run_for_nobody_on_a_socket_whose_session_has_ended(team, monkeypatch):
    client = await team.member("admin")
    headers = [(key.lower(), value) for key, value in client.build_request("GET", "/").headers.raw]
    socket = HTTPConnection({"type": "websocket", "headers": headers})
    monkeypatch.setattr(reflex_internals, "get_socket_handshake", lambda _: socket)
    tick = Event(name=handlers()["AskState.look"][0], payload={})  # This timer needs no right.

    assert await EventGate().preprocess(None, rx.State(_reflex_internal_init=True), tick) is None
    (await client.delete("/api/session")).raise_for_status()
    assert await EventGate().preprocess(None, rx.State(_reflex_internal_init=True), tick) is not None


async def test_the_table_has_a_row_for_every_route_and_handler_and_no_other(team):
    served = routes(team.commander.api)
    assert [route for route in served if rule_of(*route) is None] == []
    named = {name for name in handlers() if not name.endswith(".setvar")}
    assert named - load_access_rules().keys() == set()
    of_reflex = {"GET /ping", "GET /_health"}
    assert load_access_rules().keys() - named - set(map(" ".join, served)) == {"POST /api/alerts/{source}", *of_reflex}


@pytest.mark.usefixtures("long_computation")
@pytest.mark.parametrize("role", MAY)
async def test_every_route_and_handler_as_each_role(team, passes, role):
    client = await team.member(role) if role else team.visitor()
    for name in handlers():
        assert await passes(client, name) == (
            name in load_access_rules() and load_access_rules()[name].needs in MAY[role]
        ), name
    for method, path in routes(team.commander.api):
        status = (await client.request(method, address(path), json={"on": True})).status_code
        needs = rule_of(method, path).needs
        if needs in ("signature", "link"):
            assert status >= 400, path
        elif needs in MAY[role] or needs == "sender":
            assert status not in (401, 403, 500), (method, path)
        else:
            assert status == (403 if role else 401), (method, path)


async def test_only_an_admin_of_all_services_resets_the_agents(team, passes):
    for name, role in (("Ada", "admin"), ("Bob", "admin:checkout"), ("Cy", "approver")):
        assert await passes(await team.member(role, name), "ResetState.reset_agents") == (role == "admin")


async def test_a_route_without_a_row_is_refused_even_to_an_admin(team):
    team.commander.api.get("/api/new")(lambda: "secret")
    assert (await team.operator.get("/api/new")).status_code == 403


async def test_a_role_for_a_team_holds_only_for_its_services(team, passes):
    own, cart, other = [await team.incident(service) for service in ("checkout", "cart", "billing")]
    client = await team.member("Responder: @shop")
    for incident, allowed in ((own, True), (other, False), ("unknown", False)):
        at = f"/api/incidents/{incident}"
        for answer in (await client.get(at), await client.post(f"{at}/notes", json={"text": "looking"})):
            assert answer.status_code == (200 if allowed else 403)
        assert await passes(client, "PeopleState.command note", incident=incident) == allowed
        assert (
            await passes(client, "PeopleState.command merge", incident=cart, other=f"/ops/incidents/{incident}")
            == allowed
        )
    assert (await client.post(f"/api/incidents/{own}/merge", json={"incident_id": other})).status_code == 403
    assert (await client.post(f"/api/incidents/{own}/alerts/0a/move", json={"to": other})).status_code == 403
    listed = (await client.get("/api/incidents")).json()
    assert ({each["id"] for each in listed["incidents"]}, listed["total"]) == ({own, cart}, 2)
    assert (await client.get("/api/memory")).status_code == 403

    pages, within = Pages(team.commander.operations, None), ("cart", "checkout")
    for shown in (await pages.bar(within), await pages.page(PageAddress("list", within=within))):
        assert "cart" in shown.model_dump_json()
        assert "billing" not in shown.model_dump_json()
    assert "billing" not in (await pages.page(PageAddress("incident", other, "now", within=within))).model_dump_json()


async def test_an_approver_of_a_service_allows_only_actions_on_it(team, passes):
    incident, client = await team.incident("checkout"), await team.member("approver:checkout")
    own, other = (
        Plan(
            action=load_catalogue().action("restart", target, {}),
            addresses=None,
            undo=None,
            reversible=True,
            checks=(),
            rationale="",
        )
        for target in ("checkout", "billing")
    )
    async with team.commander.database.write() as unit:
        await record_manual_change(
            unit,
            incident,
            "plans.proposed",
            "resolution",
            {"plans": [each.model_dump(mode="json") for each in (own, other)]},
        )
    for fields, allowed in (
        ({"plan": own.digest}, True),
        ({"target": "checkout"}, True),
        ({"plan": other.digest}, False),
        ({"plan": other.digest, "target": "checkout"}, False),
        ({"plan": own.digest, "target": "billing"}, False),
        ({"plan": own.digest, "scope": "class", "class": "on"}, False),
        ({}, False),
    ):
        assert await passes(client, "ControlState.approve", incident=incident, **fields) == allowed, fields
        for route in ("approval", "orders"):
            answer = await client.post(f"/api/incidents/{incident}/{route}", json=fields)
            assert (answer.status_code != 403) == allowed, fields


async def test_a_responder_of_a_service_silences_only_it_and_stops_actions_but_cannot_allow_them(team, passes):
    client, soon = await team.member("responder:checkout"), (datetime.now(UTC) + timedelta(hours=1)).isoformat()
    for service, status in (("checkout", 200), ("billing", 403), ("", 403)):
        asked = {"service": service, "alert": "Down", "ends_at": soon, "reason": "work"}
        assert (await client.post("/api/silences", json=asked)).status_code == status
        silence = (await team.operator.post("/api/silences", json=asked)).json()["id"]
        ends = await passes(client, "PeopleState.command end-silence", silence=silence, service="checkout")
        assert (ends, (await client.delete(f"/api/silences/{silence}")).status_code) == (status == 200, status)
    assert (await client.put("/api/kill-switch", json={"on": True, "reason": "stop"})).json()["by"] == "Grace"
    assert (await client.put("/api/kill-switch", json={"on": False, "reason": "go"})).status_code == 403
    assert not await passes(client, "ControlState.throw_kill_switch", turn="off")


async def test_the_public_reads_only_what_was_made_public(tmp_path):
    async with team_in(tmp_path, anonymous="public") as team:
        at = f"/api/incidents/{await team.incident('checkout')}"
        for public, status in ((True, 200), (False, 401)):
            await team.operator.post(f"{at}/edit", json={"public": public})
            assert (await team.visitor().get(at)).status_code == status
            assert (await team.visitor().get("/api/incidents")).status_code == 401
        hidden = (await team.visitor().get("/health")).json()
        assert (hidden["dependencies"], hidden["version"], hidden["commit"]) == ([], None, None)
        shown = (await team.operator.get("/health")).json()
        assert shown["dependencies"]
        assert (shown["version"], shown["commit"]) == (RELEASE.version, RELEASE.commit)


async def test_a_responder_for_a_team_lists_the_silences_of_its_services(team):
    client = await team.member("responder:@shop")
    asked = {"reason": "maintenance", "ends_at": (datetime.now(UTC) + timedelta(hours=1)).isoformat()}
    for who, service in ((client, "Checkout"), (team.operator, "billing")):
        (await who.post("/api/silences", json=asked | {"service": service})).raise_for_status()
    for who, services_listed in ((client, {"Checkout"}), (team.operator, {"Checkout", "billing"})):
        listed = (await who.get("/api/silences")).raise_for_status().json()["silences"]
        assert {each["service"] for each in listed} == services_listed


async def test_a_team_handles_only_the_risks_of_its_services_on_the_page(team, passes):
    await pages_with(team, filling_disk("cart", 30), filling_disk("billing", 30))
    client = await team.member("responder:@shop")
    allowed = [await passes(client, "RiskState.command", risk=f"risk-{name}") for name in ("cart", "billing", "none")]
    assert allowed == [True, False, False]
    assert not await passes(client, "RiskState.switch")


async def test_a_limited_role_lists_the_approval_requests_of_its_own_services(team):
    own, other = [await team.incident(service) for service in ("checkout", "billing")]
    for incident in (own, other):
        await offer_fix(team.commander.database, *write_fix(incident, "rm /var/lib/app/secret-lock"))
    for client, incidents in ((await team.member("approver:checkout"), {own}), (team.operator, {own, other})):
        answer = await client.get("/api/approvals")
        assert {request["incident_id"] for request in answer.json()["approvals"]} == incidents
        assert other in incidents or "secret-lock" not in answer.text
