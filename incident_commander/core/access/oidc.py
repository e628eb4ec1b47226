"""Implements single sign-on with OpenID Connect, using the authorisation code flow with PKCE, state and nonce."""

import contextlib
import hmac
import logging
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from urllib.parse import urlsplit

import httpx2
from authlib.common.errors import AuthlibBaseError
from authlib.integrations.httpx_client import AsyncOAuth2Client
from authlib.integrations.starlette_client import OAuth
from authlib.oauth2.claims import ClaimsOption
from joserfc.errors import JoseError

from ..settings import BadSettings, Settings
from ..store.repositories.accounts import Account
from ..utilities.http import RoutingTransport, describe_http_failure
from .authenticator import Unauthenticated
from .bind import is_loopback
from .holders import MAX_CONFIRMATION_AGE
from .overview import build_account_url
from .refresh_tokens import RefreshToken

TIMEOUT_SECONDS = 10
MAX_LISTED_NAMES = 20
"""The maximum number of claim or group names that an error message lists."""

_Claims = Mapping[str, object]
_FAILURES = (httpx2.HTTPError, AuthlibBaseError, JoseError, KeyError, TypeError, ValueError, RuntimeError)
_REPEATED_CLAIMS = ("iss", "sub", "aud", "auth_time", "nonce")
"""The claims that are compared with those of the first ID token (OpenID Connect Core, section 12.2)."""
_REMEDIES = {
    "invalid_client": "check IC_OIDC_CLIENT_ID and IC_OIDC_CLIENT_SECRET",
    "'iss'": "set IC_OIDC_ISSUER to the issuer in the provider's discovery document",
    "expired_token": "check the clock of this server",
    "issued in the future": "check the clock of this server",
}
"""The advice to show for a provider's error, keyed by text that occurs in the error's message."""

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class SignOn:
    """The result of a successful sign-in at the identity provider.

    Attributes:
        verified: Whether the provider has verified the name.
        groups_known: False if the groups could not be read. This is not the same as having no groups.
        note: A description of what the provider omitted, which is shown if access is denied. May be empty.
        refresh_token: The token with which the provider can be asked again later, if it gave a lasting one.
    """

    account: Account
    verified: bool
    groups_known: bool
    note: str
    refresh_token: RefreshToken | None


@dataclass(frozen=True, slots=True)
class Renewal:
    """The provider's answer to a refresh token.

    Attributes:
        token: The token to use next time. It is None if the provider has refused, as it does for a disabled user.
        groups: The person's groups. It is None if the provider did not confirm them, as during an outage.
    """

    token: RefreshToken | None
    groups: tuple[str, ...] | None = None


class OidcProvider:
    """The configured OpenID Connect provider. Raises BadSettings if its settings are incomplete.

    The provider redirects people to the account page, which forwards the response to the API. The session cookie is
    therefore set by a request from that page. Browsers require this when the pages and the API are on different sites.
    """

    def __init__(self, settings: Settings) -> None:
        issuer, secret = urlsplit(settings.oidc_issuer), settings.oidc_client_secret
        if issuer.scheme != "https" and not (issuer.scheme == "http" and is_loopback(issuer.hostname or "")):
            raise BadSettings("IC_OIDC_ISSUER is not an https address; copy the issuer from your provider")
        if not settings.oidc_client_id or "openid" not in settings.oidc_scopes.split():
            raise BadSettings("IC_OIDC_ISSUER needs IC_OIDC_CLIENT_ID, and IC_OIDC_SCOPES must include openid")
        self._settings = settings
        self._client = OAuth().register(
            "provider",
            client_id=settings.oidc_client_id,
            client_secret=secret.get_secret_value() if secret else None,
            server_metadata_url=f"{settings.oidc_issuer.rstrip('/')}/.well-known/openid-configuration",
            client_kwargs={"scope": settings.oidc_scopes, "code_challenge_method": "S256", "timeout": TIMEOUT_SECONDS},
        )
        # Authlib closes its client after each request, so concurrent sign-ins cannot share a transport.
        self._client.client_cls = lambda *login, **options: AsyncOAuth2Client(
            *login, **options, transport=RoutingTransport(httpx2)
        )

    async def begin(self, *, asks_again: bool = False) -> tuple[str, str]:
        """Return the provider's sign-in URL, and the secrets that the browser must store until `finish` is called.

        Raises Unauthenticated if the sign-in cannot be started.
        """
        prompt = {"prompt": "login"} if asks_again else {}
        with _as_refusal():
            begun = await self._client.create_authorization_url(build_account_url(self._settings), **prompt)
        return begun["url"], ".".join((begun["state"], begun["nonce"], begun["code_verifier"]))

    async def finish(self, code: str, state: str, secrets: str) -> SignOn:
        """Exchange the authorisation code for the identity of the person who signed in. Raises Unauthenticated."""
        parts, settings = secrets.split("."), self._settings
        if len(parts) != 3 or not all(parts) or not hmac.compare_digest(parts[0].encode(), state.encode()):
            raise Unauthenticated("state", "this sign-in began in another browser, or too long ago", "sign in again")
        issuer = settings.oidc_issuer.rstrip("/")
        expected: dict[str, ClaimsOption] = {
            "iss": {"essential": True, "values": [issuer, f"{issuer}/"]},
            "aud": {"essential": True, "value": settings.oidc_client_id},
        }
        with _as_refusal():
            token = await self._client.fetch_access_token(
                build_account_url(settings), code=code, code_verifier=parts[2]
            )
            claims = await self._client.parse_id_token(token, parts[1], claims_options=expected)
        if claims is None:
            raise Unauthenticated("code", "the provider gave no ID token", "allow the scope openid for this client")
        more, failure = await self._user_info(token, claims)
        name, verified = self._name(claims, more, failure)
        groups = (dict(more) | claims).get(settings.oidc_groups_claim)
        named = _parse_groups(groups)
        return SignOn(
            Account(name=name, subject=f"{issuer} {claims['sub']}", groups=named),
            verified,
            groups_known=groups is not None or not failure,
            note=failure or self._about_groups(claims, named),
            refresh_token=_find_refresh_token(token, claims),
        )

    async def renew(self, token: RefreshToken) -> Renewal:
        """Ask the provider whether a person may still sign in, and for their groups. A failure is logged."""
        if str(token.claims["iss"]).rstrip("/") != self._settings.oidc_issuer.rstrip("/"):
            return Renewal(token)  # Another provider must not get it.
        try:
            answer = await self._client.fetch_access_token(grant_type="refresh_token", refresh_token=token.secret)
            token = token.updated({"secret": answer.get("refresh_token") or token.secret})
            return Renewal(token, await self._read_renewed_groups(answer, token.claims))
        except _FAILURES as error:
            if isinstance(error, AuthlibBaseError) and error.error == "invalid_grant":
                return Renewal(None)
            _log.warning("reason=<%s> | a sign-in could not be renewed at the provider", _cause(error))
            return Renewal(token)

    async def _read_renewed_groups(self, answer: _Claims, first_claims: _Claims) -> tuple[str, ...] | None:
        """Return the groups after a refresh, or None if they are unknown. The answer need not have an ID token."""
        if not self._settings.group_roles:
            return ()
        claims = await self._client.parse_refreshed_id_token(answer, first_claims)
        more, failure = await self._user_info(answer, claims or first_claims)
        groups = (dict(more) | dict(claims or {})).get(self._settings.oidc_groups_claim)
        return None if groups is None and (failure or not (claims or more)) else _parse_groups(groups)

    async def _user_info(self, token: _Claims, claims: _Claims) -> tuple[_Claims, str]:
        """Fetch the claims from the UserInfo endpoint if the ID token lacks a required claim.

        Return the claims and an error message, which is empty on success.

        If a provider strictly follows section 5.4 of OpenID Connect Core, its ID token omits the claims that scopes
        request. Those claims are available only from the UserInfo endpoint.
        """
        settings = self._settings
        needed = [settings.oidc_name_claim]
        needed += ["email_verified"] if settings.oidc_name_claim == "email" else []
        needed += [settings.oidc_groups_claim] if settings.group_roles else []
        if all(name in claims for name in needed) or not self._client.server_metadata.get("userinfo_endpoint"):
            return {}, ""
        try:
            # Authlib compares the subject with that of these claims, and verifies a signed answer.
            return await self._client.userinfo(token={**token, "userinfo": claims}), ""
        except _FAILURES as error:
            failure = f"the provider's UserInfo endpoint gave no usable answer ({_cause(error)})"
            _log.warning(failure)
            return {}, failure

    def _name(self, claims: _Claims, more: _Claims, failure: str) -> tuple[str, bool]:
        """Return the person's name and whether it is verified.

        An email address counts as verified only if the same response that contains the address also marks it as
        verified.
        """
        claim = self._settings.oidc_name_claim
        sources = [each for each in (claims, more) if isinstance(each.get(claim), str) and each[claim]]
        if not sources and failure:
            raise Unauthenticated("code", failure, "try again, or have the provider put the claims into the ID token")
        if not sources:
            sent = ", ".join(sorted({*claims, *more})[:MAX_LISTED_NAMES])
            problem = f"the provider sent no claim {claim}, only {sent}"
            raise Unauthenticated("code", problem, "add its scope to IC_OIDC_SCOPES, or set IC_OIDC_NAME_CLAIM")
        name = str(sources[0][claim])
        if claim != "email":
            return name, True
        # Cognito writes booleans as text.
        verified = [str(each.get("email_verified")).lower() for each in sources if each[claim] == name]
        if verified[0] == "false":
            problem = f"the provider has not verified the email address {name}"
            raise Unauthenticated("code", problem, "verify it there, or set IC_OIDC_NAME_CLAIM")
        return name, "true" in verified

    def _about_groups(self, claims: _Claims, groups: tuple[str, ...]) -> str:
        """Explain why the person's groups grant no role.

        Return an empty string if the groups grant a role or are not used.
        """
        claim, roles = self._settings.oidc_groups_claim, self._settings.group_roles
        if not roles or roles.keys() & {"*", *groups}:
            return ""
        if groups:
            return f"IC_GROUP_ROLES has none of their groups: {', '.join(groups[:MAX_LISTED_NAMES])}"
        # Entra ID refers to Microsoft Graph instead of listing more than 200 groups.
        if isinstance(elsewhere := claims.get("_claim_names"), dict) and claim in elsewhere:
            return "they have too many groups for a token, so have the provider send only those of this application"
        return f"the provider sent no groups in the claim {claim}, so check IC_OIDC_SCOPES and IC_OIDC_GROUPS_CLAIM"


def _parse_groups(claim: object) -> tuple[str, ...]:
    if isinstance(claim, list):
        return tuple(map(str, claim))
    return (str(claim),) if claim else ()


def _find_refresh_token(answer: _Claims, claims: _Claims) -> RefreshToken | None:
    """Return the refresh token of a sign-in, unless it expires so soon that its refusal would mean nothing.

    Without the scope offline_access, Keycloak's lasts for 30 minutes.
    """
    life_seconds = answer.get("refresh_expires_in")
    is_brief = isinstance(life_seconds, int) and 0 < life_seconds < MAX_CONFIRMATION_AGE.total_seconds()
    if is_brief or not answer.get("refresh_token"):
        return None
    repeated = {name: claims[name] for name in _REPEATED_CLAIMS if name in claims}
    return RefreshToken.model_validate({"secret": answer["refresh_token"], "claims": repeated})


@contextlib.contextmanager
def _as_refusal() -> Iterator[None]:
    try:
        yield
    except _FAILURES as error:
        usual = "try again, or check the IC_OIDC_ settings"
        remedy = next((remedy for words, remedy in _REMEDIES.items() if words in str(error)), usual)
        raise Unauthenticated("code", f"the sign-in at the provider failed ({_cause(error)})", remedy) from error


def _cause(error: Exception) -> str:
    if isinstance(error, httpx2.HTTPStatusError):
        return f"HTTP {error.response.status_code} from {error.request.url}"
    return describe_http_failure(error, f"{type(error).__name__}: {str(error)[:200]}".removesuffix(": "))
