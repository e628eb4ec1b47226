"""Single sign-on at a provider on 127.0.0.1 that follows the standard strictly."""

from datetime import UTC, datetime, timedelta

import httpx
import pytest
from joserfc import jwk, jwt

from incident_commander.core.access.rechecks import SignOnRechecks
from tests import http_client

from .provider import provider_for
from .team import URL, name_of, team_in

CLIENT = {"oidc_client_id": "commander", "oidc_client_secret": "of-the-client", "group_roles": {"sre": "approver"}}


@pytest.fixture(scope="module")
def issuer(external_programs, tmp_path_factory):
    with provider_for(URL, tmp_path_factory.mktemp("provider")) as url:
        yield url


@pytest.fixture
async def team(tmp_path, issuer):
    async with team_in(tmp_path, oidc_issuer=issuer, **CLIENT) as team:
        yield team


async def at_provider(client, subject, changed=None, **claims):
    """Sign in at the provider, and return the parameters with which it sends the browser back."""
    url = httpx.URL((await client.post("/api/session/oidc")).json()["url"])
    assert url.params["code_challenge_method"] == "S256"
    async with httpx.AsyncClient(timeout=http_client.HUNG_AFTER_SECONDS) as browser:
        await browser.put(url.join("/person"), json={"sub": subject, "email": "grace@example.com"} | claims)
        url = url.copy_merge_params(changed or {})
        while not str(url).startswith(f"{URL}/ops/account?"):
            url = url.join((await browser.get(url)).headers["location"])
    return {name: url.params[name] for name in ("code", "state")}


async def sign_on(client, subject, changed=None, **claims):
    answer = await at_provider(client, subject, changed, **claims)
    return (await client.post("/api/session/oidc/answer", json=answer)).status_code


async def refusal(client, subject, **claims):
    answer = await client.post("/api/session/oidc/answer", json=await at_provider(client, subject, **claims))
    assert answer.is_client_error
    return answer.text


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
    await team.invitation("grace@example.com", "approver")
    assert await sign_on(team.visitor(), "1") == 403
    assert await sign_on(team.visitor(), "1", email_verified=True) == 204
    await team.member("approver", "grace@example.com")
    assert await sign_on(team.visitor(), "1", email_verified=True) == 403


async def test_an_answer_for_another_browser_or_with_another_nonce_signs_nobody_in(team):
    client, answer = team.visitor(), await at_provider(team.visitor(), "1", groups=["sre"])
    await client.post("/api/session/oidc")
    assert (await client.post("/api/session/oidc/answer", json=answer)).status_code == 401
    assert await sign_on(client, "1", {"nonce": "another"}, groups=["sre"]) == 401
    assert await name_of(client) == ""


async def test_claims_in_the_id_token_need_no_userinfo_and_outrank_it(team):
    shapes = {
        "entra": ({"groups": ["sre"]}, [503, {}]),
        "keycloak": ({"email_verified": True, "groups": ["sre"]}, [500, {}]),
        "okta": ({}, [200, {"sub": "okta", "email": "okta@example.com", "email_verified": False, "groups": ["sre"]}]),
        "other": ({"groups": "sre"}, [200, {"sub": "other", "email": "ada@example.com", "groups": []}]),
    }
    for name, (claims, userinfo) in shapes.items():
        client, address = team.visitor(), f"{name}@example.com"
        assert await sign_on(client, name, id_token={"email": address} | claims, userinfo=userinfo) == 204, name
        assert await name_of(client) == address


async def test_an_invitation_needs_no_userinfo_and_no_other_address_verifies_it(team):
    await team.invitation("grace@example.com", "admin")
    unverified = {"email": "grace@example.com"}
    assert await sign_on(team.visitor(), "1", id_token=unverified, email="ada@example.com", email_verified=True) == 403
    assert (
        await sign_on(team.visitor(), "1", id_token=unverified | {"email_verified": "true"}, userinfo=[503, {}]) == 204
    )


async def test_a_signed_userinfo_answer_counts_only_with_the_providers_key(tmp_path, issuer):
    claims = {"sub": "1", "iss": issuer, "aud": "signed", "email": "grace@example.com", "groups": ["sre"]}
    async with httpx.AsyncClient(timeout=http_client.HUNG_AFTER_SECONDS) as browser:
        kid = (await browser.get(f"{issuer}/jwks")).json()["keys"][0]["kid"]
    forged = jwt.encode({"alg": "RS256", "kid": kid}, claims, jwk.RSAKey.generate_key(2048))
    async with team_in(tmp_path, oidc_issuer=issuer, **CLIENT | {"oidc_client_id": "signed"}) as team:
        assert "bad_signature" in await refusal(team.visitor(), "1", userinfo=[200, forged])
        assert await sign_on(team.visitor(), "1", groups=["sre"]) == 204


async def test_a_refusal_names_its_cause(team):
    grace = {"email": "grace@example.com"}
    causes = {
        "sub does not match": {"userinfo": [200, grace | {"sub": "2", "groups": ["sre"]}]},
        "UserInfo endpoint gave no usable answer (HTTP 503": {"userinfo": [503, {}]},
        "UserInfo endpoint gave no usable answer (TypeError": {"userinfo": [200, [1]]},
        "no role here; the provider's UserInfo endpoint": {"id_token": grace, "userinfo": [401, {}]},
        "sent no claim email, only aud, ": {"userinfo": [200, {"sub": "1"}]},
        "has not verified the email address": {"email_verified": False},
        "no groups in the claim groups": {},
        "none of their groups: /sre": {"groups": ["/sre"]},
        "too many groups": {"id_token": {"_claim_names": {"groups": "src1"}}},
    }
    for cause, person in causes.items():
        assert cause in await refusal(team.visitor(), "1", **person)


async def test_groups_that_cannot_be_read_are_neither_trusted_nor_erased(team):
    client, thin = team.visitor(), {"email": "grace@example.com"}
    assert await sign_on(client, "1", groups=["sre"]) == 204
    assert "could not be confirmed" in await refusal(team.visitor(), "1", id_token=thin, userinfo=[503, {}])
    assert "approve" in (await client.get("/api/session")).json()["rights"]


async def test_a_wrong_client_secret_is_named(tmp_path, issuer):
    async with team_in(tmp_path, oidc_issuer=issuer, **CLIENT | {"oidc_client_secret": "old"}) as team:
        assert "IC_OIDC_CLIENT_SECRET" in await refusal(team.visitor(), "1")


async def test_a_provider_that_does_not_answer_as_one_is_named(tmp_path, issuer):
    async with team_in(tmp_path, oidc_issuer=f"{issuer}/no-such-realm", **CLIENT) as team:
        assert "IC_OIDC_" in (await team.visitor().post("/api/session/oidc")).json()["error"]["remedy"]


@pytest.fixture
async def renewing(tmp_path, issuer):
    async with team_in(tmp_path, oidc_issuer=issuer, **CLIENT | {"oidc_client_id": "renewing"}) as team:
        yield team


async def recheck_after(team, hours, **person):
    """Make the last confirmation older, change Grace at the provider, and let the server ask about her."""
    settings, accounts = team.commander.settings, team.commander.permission.identity.accounts
    async with accounts.database.write() as unit:
        (account,) = await unit.accounts.all()
        await unit.accounts.put(account.updated({"confirmed_at": datetime.now(UTC) - timedelta(hours=hours)}))
    async with httpx.AsyncClient(timeout=http_client.HUNG_AFTER_SECONDS) as browser:
        await browser.put(f"{settings.oidc_issuer}/person", json={"sub": "1", "email": "grace@example.com"} | person)
    await SignOnRechecks(settings, accounts).recheck()


async def may_approve(client):
    return "approve" in (await client.get("/api/session")).json()["rights"]


async def test_a_refresh_token_keeps_the_groups_up_to_date_and_survives_an_outage(renewing):
    client = renewing.visitor()
    assert await sign_on(client, "1", groups=["sre"]) == 204
    for hours, person, expected in (
        (25, {"groups": ["sre"]}, True),
        (2, {"down": True}, True),
        (2, {"userinfo": [503, {}]}, True),
        (25, {"down": True}, False),
        (25, {"groups": ["sre"]}, True),
        (2, {"groups": ["staff"]}, False),
    ):
        await recheck_after(renewing, hours, **person)
        assert await may_approve(client) == expected, (hours, person)


async def test_somebody_whom_the_provider_disables_loses_even_their_own_roles_until_they_sign_in(renewing):
    await renewing.invitation("grace@example.com", "admin")
    client = renewing.visitor()
    assert await sign_on(client, "1", email_verified=True) == 204
    token = (await client.post("/api/account/tokens", json={"label": "a script", "scopes": ["read"]})).json()["token"]
    script = renewing.visitor(Authorization=f"Bearer {token}")
    await recheck_after(renewing, 2, disabled=True)
    assert (await name_of(client), (await script.get("/api/session")).status_code) == ("", 401)
    assert await sign_on(client, "1", email_verified=True) == 204
    assert await name_of(script) == "grace@example.com"
