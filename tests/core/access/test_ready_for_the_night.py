"""An invited person can stay signed in, and is told who can approve a fix if they cannot."""

from datetime import UTC, datetime, timedelta

import pytest
from starlette.requests import HTTPConnection

from incident_commander.core.fixes.plan import Plan
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.policy.policy import DenyAll, FilePolicy
from incident_commander.incidents.fixing.approvers import describe_approvers
from incident_commander.web.views.setup.readiness import check_account_readiness

from .team import name_of, team_in
from .test_accounts import with_token
from .test_phone_codes import code_of, scan

ROUTES = 'people.ana = { notify = "json://ana.example", account = "Ana" }\n[[routes]]\nnotify = "ana"'
SESSION_HOURS = 100
RESTART = Plan(
    action=load_catalogue().action("restart", "checkout", {}),
    addresses=None,
    undo=None,
    reversible=True,
    checks=(),
    rationale="",
)


@pytest.fixture
async def team(tmp_path):
    (tmp_path / "routes.toml").write_text(ROUTES)
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml", session_hours=SESSION_HOURS) as team:
        yield team


async def sessions_of(team, name):
    async with team.commander.database.read() as unit:
        return await unit.accounts.credentials(name, datetime.now(UTC))


async def checklist_of(team, client, policy=None):
    identity = team.commander.permission.identity
    headers = [(key.lower(), value) for key, value in client.build_request("GET", "/").headers.raw]
    who = await identity.of(HTTPConnection({"type": "http", "headers": headers}))
    return await check_account_readiness(identity, policy or DenyAll(), who)


async def waiting_for_approval(team, *named_by_policy):
    incident = await team.incident("checkout")
    decided = {"decision": "needs_approval", "rule": "ask", "reason": "Ask first.", "approvers": list(named_by_policy)}
    expires_at = (datetime.now(UTC) + timedelta(hours=1)).isoformat()
    async with team.commander.database.write() as unit:
        for kind, payload in (
            ("plans.proposed", {"plans": [RESTART.model_dump(mode="json")]}),
            ("authorisation.decided", {"plan": RESTART.digest, "authorisation": decided}),
            ("approval.requested", {"plan": RESTART.digest, "expires_at": expires_at}),
        ):
            await record_manual_change(unit, incident, kind, "resolution", payload)
        await unit.incidents.update((await unit.incidents.get(incident)).updated({"status": "awaiting_approval"}))
    return incident


async def card_of(team, client, incident):
    link = team.commander.notifications.links.link(incident, "ana", datetime.now(UTC))
    return (await client.get(link)).raise_for_status().text


async def test_an_invited_person_stays_signed_in_for_the_session_hours_and_no_longer(team):
    ana = await team.member("responder", "Ana")
    assert not (await checklist_of(team, ana)).stays_signed_in
    for _ in range(2):
        answer = await ana.post("/api/session/remember")
        (session,) = await sessions_of(team, "Ana")
        assert session.expires_at - session.created_at == timedelta(hours=SESSION_HOURS)
    assert int(answer.headers["set-cookie"].partition("Max-Age=")[2]) > timedelta(hours=12).total_seconds()
    assert (await name_of(ana), (await checklist_of(team, ana)).stays_signed_in) == ("Ana", True)

    phone = team.visitor()
    assert await scan(phone, await code_of(team, ana), "Ana") == 204
    (await phone.post("/api/session/remember")).raise_for_status()
    assert [each.expires_at for each in await sessions_of(team, "Ana")] == [session.expires_at] * 2
    assert (await (await with_token(team, ana, "read")).post("/api/session/remember")).status_code == 403


async def test_the_checklist_says_whether_a_person_may_approve_and_else_who_can(team):
    ana, ben = await team.member("responder", "Ana"), await team.member("approver:checkout", "Ben")
    assert "Nobody with an account can approve" in (await checklist_of(team, ana)).approval
    await team.member("admin", "Cy")
    dora = await team.member("responder:checkout", "Dora")
    assert (await checklist_of(team, ana)).approval == "You cannot approve fixes. Ask Cy."
    assert (await checklist_of(team, dora)).approval == "You cannot approve fixes. Ask Ben or Cy."
    assert (await checklist_of(team, ben)).approval == "You can approve fixes for checkout."
    rule = {"id": "ask", "decision": "needs_approval", "actions": ["restart"]}
    only_cy = FilePolicy.model_validate({"name": "shop", "approvers": ["Cy"], "rules": [rule]})
    assert (await checklist_of(team, ben, only_cy)).approval == "You cannot approve fixes. Ask Cy."


@pytest.mark.parametrize(("named", "advice"), [((), "Ask Ben or Cy."), (("Cy", "Dora"), "Ask Cy.")])
async def test_the_card_and_the_api_name_the_approvers_only_to_those_who_are_signed_in(team, named, advice):
    ana, ben = await team.member("responder", "Ana"), await team.member("approver:checkout", "Ben")
    cy = await team.member("admin", "Cy")
    await team.member("approver:billing", "Dora")
    incident = await waiting_for_approval(team, *named)
    route, answer = f"/api/incidents/{incident}/approval", {"plan": RESTART.digest, "answer": "approved"}

    refused = await ana.post(route, json=answer)
    assert (refused.status_code, refused.json()["error"]["problem"].endswith(advice)) == (403, True)
    assert f"You cannot approve this fix. {advice}" in await card_of(team, ana, incident)
    assert ("Review fix" in await card_of(team, ben, incident)) == (not named)
    assert "cannot approve" not in await card_of(team, cy, incident)

    signed_out = await card_of(team, team.visitor(), incident)
    assert "You cannot approve this fix. Sign in to see who can." in signed_out
    assert ("Ask " in signed_out, "Sign in to approve" in signed_out) == (False, False)
    assert "Cy" not in (await team.visitor().post(route, json=answer)).text


async def test_somebody_who_may_not_read_the_incident_learns_no_names(tmp_path):
    async with team_in(tmp_path, anonymous="none") as team:
        outsider = await team.member("approver:billing", "Dora")
        await team.member("admin", "Cy")
        route = f"/api/incidents/{await waiting_for_approval(team)}/approval"
        refused = await outsider.post(route, json={"plan": RESTART.digest, "answer": "approved"})
        assert (refused.status_code, "Cy" in refused.text) == (403, False)


def test_a_long_list_of_approvers_is_shortened():
    assert describe_approvers(list("ABCDEFG")) == "Ask A, B, C, D, E or another approver."
