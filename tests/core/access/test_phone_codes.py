"""A signed-in browser signs in a phone with a code that works once."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest
from starlette.requests import HTTPConnection

from incident_commander.core.access import phone_codes
from incident_commander.core.access.accounts import BadAccount

from .team import name_of, team_in
from .test_accounts import with_token


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        yield team


async def code_of(team, client):
    headers = [(key.lower(), value) for key, value in client.build_request("GET", "/").headers.raw]
    who = await team.commander.permission.identity.of(HTTPConnection({"type": "http", "headers": headers}))
    return (await phone_codes.create_code(team.commander.database, who))[0]


async def scan(phone, code, name="Grace"):
    return (await phone.post("/api/session/phone", json={"name": name, "code": code})).status_code


async def test_a_code_works_once_and_gives_the_rights_and_the_lifetime_of_the_browser(team):
    browser, phones = await team.member("approver:checkout"), (team.visitor(), team.visitor())
    code = await code_of(team, browser)
    async with team.commander.database.read() as unit:
        stored = [await unit.values.get(name) for name in await unit.values.names("phone-code/")]
    assert (len(stored), code in str(stored)) == (1, False)
    assert await name_of(team.visitor(Cookie=f"ic_session_8000={code}")) == ""
    assert await scan(phones[0], code[:-1]) == await scan(phones[0], code, "Alan") == 401

    statuses = await asyncio.gather(*(scan(phone, code) for phone in phones))
    assert sorted(statuses) == [204, 401]
    phone = phones[statuses.index(204)]
    assert (await phone.get("/api/session")).json() == (await browser.get("/api/session")).json()
    async with team.commander.database.read() as unit:
        one, other = await unit.accounts.credentials("Grace", datetime.now(UTC))
        events = await unit.ledger.recent("access.changed", 10)
    assert (one.created_at, one.expires_at) == (other.created_at, other.expires_at)
    assert {"phone sign-in code created", "phone sign-in code used"} < {each.payload["change"] for each in events}
    assert code not in str(events)


async def test_a_code_ends_when_it_is_replaced_when_it_expires_and_with_its_session(team, monkeypatch):
    browser = await team.member("viewer")
    replaced, _ = await code_of(team, browser), await code_of(team, browser)
    assert await scan(team.visitor(), replaced) == 401
    with monkeypatch.context() as patch:
        patch.setattr(phone_codes, "CODE_LIFE", timedelta())
        assert await scan(team.visitor(), await code_of(team, browser)) == 401
    code = await code_of(team, browser)
    await browser.delete("/api/session")
    assert await scan(team.visitor(), code) == 401


async def test_a_token_cannot_create_a_code(team):
    for client in (team.operator, await with_token(team, await team.member("admin"), "administer")):
        with pytest.raises(BadAccount, match="only a browser"):
            await code_of(team, client)
