"""Invitations, passwords, sessions, personal tokens, revocation, and the header of a trusted proxy."""

import asyncio
from datetime import timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st
from typer.testing import CliRunner

from incident_commander.core.access import accounts
from incident_commander.core.access.attempts import CLIENT_BURST
from incident_commander.core.access.rights import ROLES, BadRole, Forbidden, Rights, parse_roles
from incident_commander.core.store.repositories.accounts import Account
from incident_commander.server.cli import build_command_line
from tests.web.api.acting import TOKEN

from .team import PASSWORD, name_of, team_in

pytestmark = pytest.mark.usefixtures("long_computation")

GRACE = {"name": " gRACE", "password": PASSWORD}
STOP = {"on": True, "reason": "stop"}


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        yield team


async def with_token(team, owner, *scopes):
    created = await owner.post("/api/account/tokens", json={"label": "a script", "scopes": scopes})
    return team.visitor(Authorization=f"Bearer {created.json()['token']}")


async def test_an_invitation_works_once_until_it_expires_and_is_no_session(team, monkeypatch):
    async def accept(invitation, password=PASSWORD):
        body = {"invitation": invitation, "password": password}
        return (await team.visitor().post("/api/session/invitation", json=body)).status_code

    invitation = await team.invitation("Grace", "admin")
    assert await name_of(team.visitor(Cookie=f"ic_session_8000={invitation}")) == ""
    assert (await team.visitor().post("/api/session", json={"name": "Grace"})).status_code == 401
    assert await accept(invitation, "too short") == 422
    assert sorted(await asyncio.gather(accept(invitation), accept(invitation))) == [204, 401]
    monkeypatch.setattr(accounts, "INVITATION_LIFE", timedelta())
    assert await accept(await team.invitation("Alan", "viewer")) == 401


async def test_checking_an_invitation_returns_its_account_until_it_is_used(team):
    visitor, body = team.visitor(), {"invitation": await team.invitation("Grace", "viewer")}
    assert (await visitor.post("/api/session/invitation/check", json=body)).json() == {"name": "Grace"}
    assert (await visitor.post("/api/session/invitation", json=body | {"password": PASSWORD})).status_code == 204
    used = await team.visitor().post("/api/session/invitation/check", json=body)
    assert used.status_code == 401
    assert "already been used" in used.json()["error"]["problem"]


async def test_a_session_is_a_secure_cookie_that_signing_out_ends(team):
    await team.member("viewer")
    client = team.visitor(url="https://127.0.0.1")
    cookie, *attributes = (
        (await client.post("/api/session", json=GRACE | {"remember": True})).headers["set-cookie"].split("; ")
    )
    assert set(attributes) == {"Path=/", "HttpOnly", "Secure", "SameSite=Lax", "Max-Age=2592000"}
    copy = team.visitor(url="https://127.0.0.1", Cookie=cookie)
    assert await name_of(copy) == "Grace"
    await client.delete("/api/session")
    assert await name_of(copy) == ""


async def test_no_secret_is_stored_and_the_ledger_has_every_change(team, tmp_path):
    client = await team.member("viewer")
    program = await with_token(team, client, "read")
    stored = b"".join(path.read_bytes() for path in tmp_path.glob("*.db*"))
    assert b"$argon2id$" in stored
    for secret in (PASSWORD, client.cookies["ic_session_8000"], program.headers["authorization"].split()[1]):
        assert secret.encode() not in stored
    async with team.commander.database.read() as unit:
        changes = {each.payload["change"] for each in await unit.ledger.recent("access.changed", 10)}
    assert changes == {"invited", "accepted the invitation", "signed in", "token created"}


async def test_a_token_has_its_scopes_and_never_more_than_its_owner(team):
    owner = await team.member("responder")
    reader, responder = await with_token(team, owner, "read"), await with_token(team, owner, "respond")
    assert (await owner.post("/api/account/tokens", json={"label": "x", "scopes": ["approve"]})).status_code == 422
    assert (await reader.post("/api/account/tokens", json={"label": "x", "scopes": ["respond"]})).status_code == 403
    assert (await reader.put("/api/kill-switch", json=STOP)).status_code == 403
    claimed = {"Incident-Commander-Operator": "Somebody else"}
    assert (await responder.put("/api/kill-switch", json=STOP, headers=claimed)).json()["by"] == "Grace"
    await team.operator.put("/api/people/grace/roles", json={"roles": ["viewer"]})
    assert (await responder.put("/api/kill-switch", json=STOP)).status_code == 403
    newest = f"/api/account/credentials/{(await owner.get('/api/account/credentials')).json()[0]['id']}"
    assert (await (await team.member("admin", "Alan")).delete(newest)).status_code == 422
    await owner.delete(newest)
    assert [(await each.get("/api/session")).status_code for each in (responder, reader)] == [401, 200]


async def test_revoking_ends_password_sessions_and_tokens_for_good(team):
    await team.member("admin", "Alan")
    owner = await team.member("admin")
    program = await with_token(team, owner, "respond")
    assert (await team.operator.delete("/api/people/Grace")).json()["status"] == "revoked"
    assert (await team.visitor().post("/api/session", json=GRACE)).status_code == 401
    await team.member("admin")
    assert [(await each.put("/api/kill-switch", json=STOP)).status_code for each in (owner, program)] == [401, 401]


async def test_a_new_password_needs_the_old_one_and_ends_other_sessions(team):
    here, elsewhere = await team.member("viewer"), team.visitor()
    await elsewhere.post("/api/session", json=GRACE)
    for old, status, other in (("wrong", 401, "Grace"), (PASSWORD, 204, "")):
        changed = await here.put("/api/account/password", json={"old": old, "new": "un caf\u00e9 au lait"})
        assert (changed.status_code, await name_of(here), await name_of(elsewhere)) == (status, "Grace", other)
    assert (await elsewhere.post("/api/session", json=GRACE | {"password": "un cafe\u0301 au lait"})).status_code == 204


async def test_guessing_is_limited_and_locks_nobody_else_out(team):
    signed_in, guesser = await team.member("responder"), team.visitor()
    guesses = (guesser.post("/api/session", json=GRACE | {"password": "guess"}) for _ in range(3 * CLIENT_BURST))
    assert [each.status_code for each in await asyncio.gather(*guesses)].count(401) == CLIENT_BURST
    assert (await signed_in.put("/api/kill-switch", json=STOP)).status_code == 200
    behind_the_same_proxy = team.visitor(**{"X-Forwarded-For": "192.0.2.7"})
    assert (await behind_the_same_proxy.post("/api/session", json=GRACE)).status_code == 204


async def test_an_operator_session_survives_a_restart_but_not_a_change_of_the_token(tmp_path):
    async with team_in(tmp_path) as team:
        cookie = (await team.visitor().post("/api/session", json={"name": "Ada", "token": TOKEN})).headers["set-cookie"]
    for token, name in ((TOKEN, "Ada"), (TOKEN + "-changed", "")):
        async with team_in(tmp_path, operator_token=token) as team:
            assert await name_of(team.visitor(Cookie=cookie.partition(";")[0])) == name


async def test_the_header_counts_only_from_a_trusted_proxy(tmp_path):
    settings = {"proxy_user_header": "User", "proxy_groups_header": "Groups", "group_roles": {"sre": "responder"}}
    async with team_in(tmp_path, **settings) as team:
        named = {"User": "grace", "Groups": "staff, sre", "Authorization": "Bearer of-the-proxy"}
        assert (await team.visitor(**named).put("/api/kill-switch", json=STOP)).json()["by"] == "grace"
        direct = team.visitor("192.0.2.7", **named, **{"X-Forwarded-For": "127.0.0.1"})
        assert (await direct.put("/api/kill-switch", json=STOP)).status_code == 401
        assert (await team.visitor(User="grace").put("/api/kill-switch", json=STOP)).status_code == 403
        await team.operator.delete("/api/people/grace")
        assert (await team.visitor(**named).put("/api/kill-switch", json=STOP)).status_code == 403


async def test_the_command_manages_people(team, tmp_path):
    async def people(line, exit_code=0):
        run = (CliRunner().invoke, build_command_line(["people"]), f"people {line}")
        result = await asyncio.to_thread(*run, env={"IC_DATA_DIR": str(tmp_path), "IC_ANONYMOUS": "viewer"})
        assert result.exit_code == exit_code, result.output
        return result.output

    assert "/ops/account#invitation=" in await people("invite Grace viewer")
    assert "can still see all services" in await people("roles grace responder:checkout")
    assert "can still see all services" in await people("invite Grace responder:checkout")
    invited = await people("invite Grace viewer --reset")
    assert (invited.count("Warning"), "opens only on the server itself" in invited) == (1, True)
    assert "is not a role" in await people("roles grace boss", exit_code=2)
    await people("roles grace viewer Approver:checkout")
    assert await people("list") == "Grace\tinvited\tviewer, approver:checkout\n"
    assert "no longer has access" in await people("revoke grace")


@given(st.lists(st.sampled_from([*ROLES, ":", ",", " ", "@", "shop", "Admin"]) | st.text(max_size=2)).map("".join))
def test_accepted_roles_survive_a_round_trip_and_a_scope_never_widens(written):
    teams = {"shop": ["cart"]}
    try:
        roles = parse_roles(written, teams)
    except BadRole:
        return
    assert parse_roles(", ".join(roles), teams) == roles
    assert Rights.of(roles, teams).has("read") == any(role in ROLES for role in roles)


async def test_another_address_at_the_provider_leads_to_the_same_account_and_its_revocation(team):
    people = accounts.Accounts(team.commander.database, group_roles={"sre": ("approver",)})
    known = Account(name="rex@example.com", subject="https://id.example 42", groups=("sre",))
    renamed = known.updated({"name": "rex.new@example.com"})
    await people.admit(known, verified=True)
    assert (await people.admit(renamed, verified=True)).name == "rex@example.com"
    await people.revoke("rex@example.com", "admin")
    with pytest.raises(Forbidden, match="was revoked"):
        await people.admit(renamed, verified=True)


async def test_setting_roles_warns_of_those_that_groups_still_grant(team, tmp_path):
    people = accounts.Accounts(team.commander.database, group_roles={"sre": ("approver",)})
    await people.admit(Account(name="dee", subject="https://id.example 7", groups=("sre",)), verified=True)
    run = (CliRunner().invoke, build_command_line(["people"]), "people roles dee viewer")
    result = await asyncio.to_thread(*run, env={"IC_DATA_DIR": str(tmp_path), "IC_GROUP_ROLES": '{"sre": "approver"}'})
    assert "dee is also approver through their groups" in result.output
