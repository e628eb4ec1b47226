"""Signs people in at an OpenID Connect provider: the authorisation code flow with PKCE, state and nonce."""

import contextlib
import hmac
from collections.abc import Iterator
from urllib.parse import urlsplit

import httpx2
from authlib.common.errors import AuthlibBaseError
from authlib.integrations.starlette_client import OAuth
from joserfc.errors import JoseError
from joserfc.jwt import ClaimsOption

from ..domain.settings import BadSettings, Settings
from ..store.accounts import Account
from .authenticator import Unauthenticated
from .bind import is_loopback
from .overview import account_url

TIMEOUT_SECONDS = 10


class Provider:
    """The configured provider. Raises BadSettings if its settings are incomplete.

    It sends people back to the account page, which passes the answer on to the API. So the session's cookie is set in
    the context of the pages, as browsers demand when pages and API are on different sites.
    """

    def __init__(self, settings: Settings) -> None:
        issuer, secret = urlsplit(settings.oidc_issuer), settings.oidc_client_secret
        if issuer.scheme != "https" and not (issuer.scheme == "http" and is_loopback(issuer.hostname or "")):
            raise BadSettings("IC_OIDC_ISSUER is not an https address; copy the issuer from your provider")
        if not settings.oidc_client_id or "openid" not in settings.oidc_scopes.split():
            raise BadSettings("IC_OIDC_ISSUER needs IC_OIDC_CLIENT_ID, and openid among IC_OIDC_SCOPES")
        self._settings = settings
        self._client = OAuth().register(
            "provider",
            client_id=settings.oidc_client_id,
            client_secret=secret.get_secret_value() if secret else None,
            server_metadata_url=f"{settings.oidc_issuer.rstrip('/')}/.well-known/openid-configuration",
            client_kwargs={"scope": settings.oidc_scopes, "code_challenge_method": "S256", "timeout": TIMEOUT_SECONDS},
        )

    async def begin(self) -> tuple[str, str]:
        """Where to send the person, and the secrets that their browser keeps for `finish`. Raises Unauthenticated."""
        with _as_refusal():
            begun = await self._client.create_authorization_url(account_url(self._settings))
        return begun["url"], ".".join((begun["state"], begun["nonce"], begun["code_verifier"]))

    async def finish(self, code: str, state: str, secrets: str) -> tuple[Account, bool]:
        """Who has signed in, and whether the provider has verified their name. Raises Unauthenticated."""
        parts, settings = secrets.split("."), self._settings
        if len(parts) != 3 or not all(parts) or not hmac.compare_digest(parts[0].encode(), state.encode()):
            raise Unauthenticated("state", "this sign-in began in another browser, or too long ago", "sign in again")
        issuer = settings.oidc_issuer.rstrip("/")
        expected: dict[str, ClaimsOption] = {
            "iss": {"essential": True, "values": [issuer, f"{issuer}/"]},
            "aud": {"essential": True, "value": settings.oidc_client_id},
        }
        with _as_refusal():
            token = await self._client.fetch_access_token(account_url(settings), code=code, code_verifier=parts[2])
            claims = await self._client.parse_id_token(token, parts[1], claims_options=expected)
        if claims is None:
            raise Unauthenticated("code", "the provider gave no ID token", "allow the scope openid for this client")
        name, groups = claims.get(settings.oidc_name_claim), claims.get(settings.oidc_groups_claim) or []
        # Cognito writes booleans as text.
        verified = str(claims.get("email_verified")).lower() if settings.oidc_name_claim == "email" else "true"
        if not isinstance(name, str) or verified == "false":
            problem = f"the provider gave no verified {settings.oidc_name_claim}"
            raise Unauthenticated("code", problem, "verify it there, or set IC_OIDC_NAME_CLAIM")
        named = tuple(map(str, groups if isinstance(groups, list) else [groups]))
        return Account(name=name, subject=f"{issuer} {claims['sub']}", groups=named), verified == "true"


@contextlib.contextmanager
def _as_refusal() -> Iterator[None]:
    try:
        yield
    except (httpx2.HTTPError, AuthlibBaseError, JoseError, KeyError, ValueError, RuntimeError) as error:
        problem = f"the sign-in at the provider failed ({type(error).__name__}: {str(error)[:200]})"
        raise Unauthenticated("code", problem, "try again, or check the IC_OIDC_ settings") from error
