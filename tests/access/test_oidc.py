"""Single sign-on at a provider on 127.0.0.1 that issues signed ID tokens."""

import sys
from urllib.parse import parse_qsl, urlsplit

import httpx
import pytest

from ..running import ProcessGroup, free_port
from .team import URL, name_of, team_in

CLIENT = {"oidc_client_id": "commander", "oidc_client_secret": "of the client", "group_roles": {"sre": "approver"}}


@pytest.fixture(scope="module")
def issuer(tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("provider"), free_port()
    url, command = f"http://127.0.0.1:{port}", [sys.executable, "-m", "oidc_provider_mock", "--port", str(port)]
    provider = ProcessGroup(command, log=folder / "log")
    try:
        provider.wait_until(lambda: httpx.get(f"{url}/jwks").is_success, 60, "the provider")
        yield url
    finally:
        provider.stop()


@pytest.fixture
async def team(tmp_path, issuer):
    async with team_in(tmp_path, oidc_issuer=issuer, **CLIENT) as team:
        yield team


async def at_provider(client, subject, changed=None, **claims):
    """Sign in at the provider, and return the parameters with which it sends the browser back."""
    url = httpx.URL((await client.post("/api/session/oidc")).json()["url"])
    assert url.params["code_challenge_method"] == "S256"
    async with httpx.AsyncClient() as browser:
        await browser.put(url.join(f"/users/{subject}"), json={"email": "grace@example.com"} | claims)
        back = (await browser.post(url.copy_merge_params(changed or {}), data={"sub": subject})).headers["location"]
    assert back.startswith(f"{URL}/ops/account?")
    return dict(parse_qsl(urlsplit(back).query))


async def sign_on(client, subject, changed=None, **claims):
    answer = await at_provider(client, subject, changed, **claims)
    return (await client.post("/api/session/oidc/answer", json=answer)).status_code


async def test_groups_give_roles_and_the_name_stays_with_its_first_subject(team):
    client = team.visitor()
    assert await sign_on(client, "1", groups=["staff"]) == 403
    assert await sign_on(client, "1", groups=["sre"], email_verified=False) == 401
    assert await sign_on(client, "1", groups=["sre"]) == 204
    assert "approve" in (await client.get("/api/session")).json()["rights"]
    assert await sign_on(team.visitor(), "2", groups=["sre"], email_verified=True) == 403
    await sign_on(team.visitor(), "1", groups=[])
    assert "approve" not in (await client.get("/api/session")).json()["rights"]


async def test_only_a_verified_address_claims_an_invitation_and_none_a_password(team):
    await team.invitation("grace@example.com", "admin")
    assert await sign_on(team.visitor(), "1") == 403
    assert await sign_on(team.visitor(), "1", email_verified=True) == 204
    await team.member("admin", "grace@example.com")
    assert await sign_on(team.visitor(), "1", email_verified=True) == 403


async def test_an_answer_for_another_browser_or_with_another_nonce_signs_nobody_in(team):
    client, answer = team.visitor(), await at_provider(team.visitor(), "1", groups=["sre"])
    await client.post("/api/session/oidc")
    assert (await client.post("/api/session/oidc/answer", json=answer)).status_code == 401
    assert await sign_on(client, "1", {"nonce": "another"}, groups=["sre"]) == 401
    assert await name_of(client) == ""


async def test_a_provider_that_does_not_answer_as_one_is_named(tmp_path, issuer):
    async with team_in(tmp_path, oidc_issuer=f"{issuer}/no-such-realm", **CLIENT) as team:
        assert "IC_OIDC_" in (await team.visitor().post("/api/session/oidc")).json()["error"]["remedy"]
