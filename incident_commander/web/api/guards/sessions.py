"""Routes to sign in and out. A session is a cookie that scripts cannot read."""

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from fastapi import Request, Response
from pydantic import Field

from incident_commander.core.access import Operator
from incident_commander.core.access.identity import (
    SHORT_SESSION,
    Identity,
    find_client_address,
    get_session_cookie_name,
)
from incident_commander.core.access.phone_codes import redeem_phone_code
from incident_commander.core.access.rights import RIGHTS, Forbidden, Right
from incident_commander.core.access.sign_in_links import redeem_sign_in_code
from incident_commander.core.base import Value
from incident_commander.core.store.repositories.accounts import Account

from ..alerts.body import JsonBodyRouter
from ..operators import GUARDED, Acting
from ..problems import Problem, Refused

if TYPE_CHECKING:
    from incident_commander.core.access.oidc import OidcProvider

AT_THE_PROVIDER = timedelta(minutes=10)


class SignIn(Value):
    """The sign-in credentials: either a user's name and password, or any name together with the operator token."""

    name: str
    password: str = Field(default="", repr=False)
    token: str = Field(default="", repr=False)
    remember: bool = False


class InvitationSecret(Value):
    """The secret in an invitation's link."""

    invitation: str = Field(repr=False)


class Invited(Value):
    """The name of the account that an invitation is for."""

    name: str


class Acceptance(InvitationSecret):
    """The secret in an invitation's link, and the password that the person has chosen."""

    password: str = Field(repr=False)


class PhoneCode(Value):
    """The account's name and the code, both from the link in a QR code."""

    name: str = Field(max_length=256)
    code: str = Field(max_length=256, repr=False)


class SignInCode(Value):
    """The code in a link that `up` or `sign-in` has printed."""

    code: str = Field(max_length=256, repr=False)


class ProviderAnswer(Value):
    """The parameters that the identity provider sent when it redirected the user back."""

    code: str = Field(max_length=8192, repr=False)
    state: str = Field(max_length=256)
    remember: bool = False


class AtProvider(Value):
    """The URL of the identity provider's sign-in page."""

    url: str


class Caller(Value):
    """The caller's name and rights.

    The name is empty if nobody is signed in. Each right maps to the list of services that it applies to. A null value
    means all services.
    """

    name: str
    rights: dict[Right, tuple[str, ...] | None]


def build_sessions_router(identity: Identity) -> JsonBodyRouter:
    """Create the routes under `/api/session`."""
    router, provider = JsonBodyRouter(tags=["people"], responses={**GUARDED, 409: {"model": Problem}}), None
    if identity.settings.oidc_issuer:
        from incident_commander.core.access.oidc import OidcProvider  # authlib loads slowly

        provider = OidcProvider(identity.settings)

    longest = timedelta(hours=identity.settings.session_hours)

    async def begun(request: Request, who: Account | Operator, remember: bool = False) -> Response:
        life = longest if remember else min(longest, SHORT_SESSION)
        await identity.end_session(request)
        secret = await identity.begin_session(who, life, find_client_address(request))
        return _with_session(request, secret, life if remember else None)

    @router.get("/api/session", summary="Who you are, and your rights")
    async def caller(request: Request) -> Caller:
        who = await identity.of(request)
        held = filter(who.rights.has_somewhere, RIGHTS)
        return Caller(name=who.name, rights={right: who.rights.within(right) for right in held})

    @router.post("/api/session", status_code=204, summary="Sign in")
    async def sign_in(request: Request, asked: SignIn) -> Response:
        client = find_client_address(request)
        if asked.token:
            operator = identity.operator_token.authenticate(asked.token.strip(), asked.name, client)
            return await begun(request, operator, asked.remember)
        return await begun(request, await identity.by_password(asked.name, asked.password, client), asked.remember)

    @router.post("/api/session/remember", status_code=204, summary="Stay signed in on this device")
    async def remember(request: Request, operator: Acting) -> Response:
        """The session then lasts for `IC_SESSION_HOURS`, counted from the sign-in."""
        left = await identity.prolong_session(operator)
        return _with_session(request, request.cookies[get_session_cookie_name(request)], left)

    @router.delete("/api/session", status_code=204, summary="Sign out")
    async def sign_out(request: Request, response: Response) -> None:
        await identity.end_session(request)
        _set_cookie(request, response, get_session_cookie_name(request), "", timedelta())

    @router.post("/api/session/invitation/check", summary="Check an invitation")
    async def check_invitation(asked: InvitationSecret) -> Invited:
        return Invited(name=(await identity.accounts.require_invited_account(asked.invitation)).name)

    @router.post("/api/session/invitation", status_code=204, summary="Accept an invitation")
    async def accept(request: Request, asked: Acceptance) -> Response:
        return await begun(request, await identity.accounts.accept(asked.invitation, asked.password))

    @router.post("/api/session/link", status_code=204, summary="Sign in with a link from the server")
    async def by_link(request: Request, asked: SignInCode) -> Response:
        name = await redeem_sign_in_code(identity.accounts.database, asked.code, identity.operator_token.made_at())
        return await begun(request, identity.operator_token.admit(name))

    @router.post("/api/session/phone", status_code=204, summary="Sign in with a QR code")
    async def by_code(request: Request, asked: PhoneCode) -> Response:
        account, origin = await redeem_phone_code(
            identity.accounts.database, asked.name, asked.code, find_client_address(request)
        )
        since, life = origin.created_at, min(longest, origin.expires_at - origin.created_at)
        await identity.end_session(request)
        secret = await identity.begin_session(account, life, find_client_address(request), since)
        return _with_session(request, secret, since + life - datetime.now(UTC))

    @router.post("/api/session/oidc", summary="Begin a single sign-on")
    async def to_provider(request: Request, response: Response, again: bool = False) -> AtProvider:
        """With `again`, the provider is asked to check the person's credentials even if they are signed in there."""
        url, secrets = await _require_provider(provider).begin(asks_again=again)
        _set_cookie(request, response, f"{get_session_cookie_name(request)}_oidc", secrets, AT_THE_PROVIDER)
        return AtProvider(url=url)

    @router.post("/api/session/oidc/answer", status_code=204, summary="Finish a single sign-on")
    async def from_provider(request: Request, asked: ProviderAnswer) -> Response:
        cookie = f"{get_session_cookie_name(request)}_oidc"
        person = await _require_provider(provider).finish(asked.code, asked.state, request.cookies.get(cookie, ""))
        try:
            account = await identity.accounts.admit(
                person.account,
                verified=person.verified,
                groups_known=person.groups_known,
                refresh_token=person.refresh_token,
            )
        except Forbidden as error:
            raise Forbidden("; ".join(filter(None, (str(error), person.note)))) from error
        response = await begun(request, account, asked.remember)
        _set_cookie(request, response, cookie, "", timedelta())
        return response

    return router


def _require_provider(provider: OidcProvider | None) -> OidcProvider:
    if provider is None:
        raise Refused(409, "request", "", "single sign-on is not set up", "set IC_OIDC_ISSUER, or use a password")
    return provider


def _with_session(request: Request, secret: str, life: timedelta | None) -> Response:
    response = Response(status_code=204)
    _set_cookie(request, response, get_session_cookie_name(request), secret, life)
    return response


def _set_cookie(request: Request, response: Response, name: str, value: str, life: timedelta | None) -> None:
    """Set a cookie. If `life` is None, the cookie lasts until the browser is closed."""
    page = urlsplit(request.headers.get("origin", ""))
    secure = "https" in (page.scheme, request.scope["scheme"])
    attributes = [f"{name}={value}", "Path=/", "HttpOnly"]
    if request.headers.get("sec-fetch-site") == "cross-site":  # pages hosted apart, as by `reflex deploy`
        attributes += ["Secure", "SameSite=None", "Partitioned"]
    else:
        attributes += ["Secure", "SameSite=Lax"] if secure else ["SameSite=Lax"]
    if life is not None:
        attributes.append(f"Max-Age={life.total_seconds():.0f}")
    response.headers.append("Set-Cookie", "; ".join(attributes))
