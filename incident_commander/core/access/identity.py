"""Identifies the sender of a request from a token, a session cookie, or a header set by a trusted proxy."""

import logging
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from sqlalchemy.exc import SQLAlchemyError
from starlette.requests import HTTPConnection

from ..base import Digest
from ..settings import BadSettings, Settings
from ..store import Database, DatabaseClosed
from ..store.repositories.accounts import Account
from .accounts import (
    MAX_CREDENTIALS_PER_KIND,
    PREFIXES,
    PROXY_SUBJECT,
    UNCONFIRMED_ADMINS,
    Accounts,
    BadAccount,
    issue_credential,
    list_unexpired_credentials,
    record_access_change,
)
from .attempts import CLIENT_BURST, CLIENT_SECONDS, ClientLimit, TooManyAttempts
from .authenticator import Authenticator, Operator, Unauthenticated
from .passwords import is_password
from .rights import BadRole, Forbidden, parse_roles
from .token import TokenUnusable, hash_token
from .visitors import build_visitor

log = logging.getLogger(__name__)

NAME_HEADER = "Incident-Commander-Operator"
SHORT_SESSION = timedelta(hours=12)
"""The lifetime of a session without "Stay signed in". Such a session also ends when the browser is closed."""


class Identity:
    """Identifies the senders of requests.

    Rights are reloaded for each request, so a revocation takes effect immediately in every worker.
    """

    def __init__(self, settings: Settings, database: Database, operator_token: Authenticator) -> None:
        self.settings = settings
        self.accounts = build_accounts(settings, database)
        self.operator_token = operator_token
        self.nobody = build_visitor(settings)
        self._database = database
        self._guesses = ClientLimit(CLIENT_BURST, CLIENT_SECONDS)

    async def of(self, request: HTTPConnection) -> Operator:
        """Return the operator who sent the request or opened the websocket, or `nobody` if there is no valid session.

        Raises:
            Unauthenticated, TooManyAttempts, TokenUnusable: A token was sent but was not accepted.
            Forbidden: The proxy identified a person who has no access.
        """
        scheme, _, token = request.headers.get("authorization", "").partition(" ")
        token = token.strip() if scheme.lower() == "bearer" else ""
        if token.startswith(PREFIXES["token"]):
            found = await self._by_secret(token, "token")
            if found is None:
                raise Unauthenticated("token", "this token is unknown, revoked or expired", "create a new one")
            return found
        if token and NAME_HEADER in request.headers:
            return self._by_operator_token(token, _header(request, NAME_HEADER), request)
        # Proxies may add a bearer token of their own, so the cookie and their header come before one without a name.
        secret = request.cookies.get(get_session_cookie_name(request))
        if found := (secret and await self._by_secret(secret, "session")) or await self._by_proxy(request):
            return found
        if token:
            reads = request.scope.get("method") == "GET"  # which the ledger does not record
            return self._by_operator_token(token, "operator" if reads else "", request)
        return self.nobody

    async def or_nobody(self, request: HTTPConnection) -> Operator:
        """Identify the sender as `of` does, but return the anonymous visitor instead of raising an error."""
        try:
            return await self.of(request)
        except Unauthenticated, TooManyAttempts, Forbidden, BadAccount:
            return self.nobody
        except (TokenUnusable, SQLAlchemyError, DatabaseClosed) as error:
            log.warning("a credential could not be checked: %s", type(error).__name__)
            return self.nobody

    async def find_reader(self, request: HTTPConnection) -> Operator:
        """Identify the sender of a request that visitors may make too.

        An outdated operator token counts as a wrong attempt, so it is checked only if it would reveal more.
        """
        token = request.headers.get("authorization", "").partition(" ")[2].strip()
        is_personal = not token or token.startswith(PREFIXES["token"]) or self._has_personal_credential(request)
        hides_something = self.nobody.log_access is not None or self.settings.find_file("hosts") is not None
        return await self.or_nobody(request) if is_personal or hides_something else self.nobody

    async def has_admin_token(self, request: HTTPConnection) -> bool:
        """Return whether a sender's Authorization header has the operator token, or an API token that administers."""
        token = request.headers.get("authorization", "").partition(" ")[2].strip()
        if token.startswith(PREFIXES["token"]):
            return await self.accounts.may_send_alerts(token)
        try:
            return bool(token) and self.operator_token.is_sent_by_operator(token, find_client_address(request))
        except TokenUnusable as error:  # A sender that needs no token must not be refused because of this.
            log.warning("the operator token cannot be used: %s", error)
            return False

    async def by_password(self, name: str, password: str, client: str) -> Account:
        """Return the account with this name and password. Raises Unauthenticated or TooManyAttempts."""
        # Counted before the slow hash, or many requests at once would all be tried.
        if wait := self._guesses.take(client):
            raise TooManyAttempts(wait)
        async with self._database.read() as unit:
            account = await unit.accounts.get(name.strip())
        if not await is_password(password, account.password_hash if account else "") or account is None:
            raise Unauthenticated("password", "the name or the password is wrong", "an admin can reset your password")
        self._guesses.give_back(client)
        return account

    async def begin_session(
        self, who: Account | Operator, life: timedelta, client: str, since: datetime | None = None
    ) -> str:
        """Start a session for an account or for a holder of the operator token, and return the session secret.

        `life` counts from `since`, the time at which the person proved who they are. It defaults to now.
        """
        proof = who.proof if isinstance(who, Operator) else None
        async with self._database.write() as unit:
            if proof is None:
                if await unit.accounts.get(who.name) != who:
                    raise Unauthenticated("name", "the account was changed just now", "sign in again")
                oldest = (await list_unexpired_credentials(unit, who.name, "session"))[MAX_CREDENTIALS_PER_KIND - 1 :]
                await unit.accounts.remove(*(each.digest for each in oldest))
            await record_access_change(
                unit, who.name, who.name, "signed in" + (" with the operator token" if proof else ""), client
            )
            label = f"Signed in from {client}"
            return await issue_credential(unit, "session", who.name, life, since, label=label, operator_token=proof)

    async def prolong_session(self, who: Operator) -> timedelta:
        """Make the caller's session last for IC_SESSION_HOURS from its start, and return the time that is left.

        Raises:
            BadAccount: The caller has no session, because a proxy signs them in.
        """
        async with self._database.write() as unit:
            now = datetime.now(UTC)
            session = await unit.accounts.credential(who.proof, now)
            if session is None or session.kind != "session":
                raise BadAccount("you have no session here, because a proxy signs you in")
            until = max(session.expires_at, session.created_at + timedelta(hours=self.settings.session_hours))
            if until != session.expires_at:
                await unit.accounts.remove(session.digest)
                await unit.accounts.add(session.updated({"expires_at": until}))
                await record_access_change(unit, who.name, who.name, "chose to stay signed in", session.label)
        return until - now

    async def end_session(self, request: HTTPConnection) -> None:
        """End the session that the request's cookie identifies, if there is one."""
        secret = request.cookies.get(get_session_cookie_name(request))
        if secret and await self._by_secret(secret, "session"):
            async with self._database.write() as unit:
                await unit.accounts.remove(hash_token(secret))

    def _has_personal_credential(self, request: HTTPConnection) -> bool:
        return get_session_cookie_name(request) in request.cookies or self.settings.proxy_user_header in request.headers

    def _by_operator_token(self, token: str, name: str, request: HTTPConnection) -> Operator:
        try:
            return replace(self.operator_token.authenticate(token, name, find_client_address(request)), uses_token=True)
        except Unauthenticated as error:
            if error.field != "operator":
                raise
            raise Unauthenticated(error.field, str(error), f"{error.remedy} in the header {NAME_HEADER}") from error

    async def _by_secret(self, secret: str, kind: str) -> Operator | None:
        async with self._database.read() as unit:
            found = await unit.accounts.credential(hash_token(secret), datetime.now(UTC))
            if found is None or found.kind != kind:
                return None
            account = await unit.accounts.get(found.name)
            is_admin = account is not None and self.accounts.rights_of(account).has("administer")
            is_unconfirmed = is_admin and await unit.values.has(UNCONFIRMED_ADMINS.of(found.name.lower()))
        if found.operator_token:
            operator = Operator(found.name, found.operator_token, signed_in_at=found.created_at)
            return operator if self.operator_token.holds(operator) else None
        if account is None or account.revoked:
            return None
        if self.accounts.needs_sign_in(account):
            if kind == "token":
                raise Unauthenticated("token", "the roles of this token's owner have lapsed", "they must sign in again")
            return None
        person = self._person(account, found.digest)
        if kind != "token":
            return replace(person, signed_in_at=found.created_at, is_unconfirmed=is_unconfirmed)
        if "read" not in found.scopes and self.nobody.log_access is not None:
            person = replace(person, log_access=self.nobody.log_access)
        rights = person.rights.only(found.scopes) | self.nobody.rights
        return replace(person, rights=rights, has_account=False, uses_token=True)

    async def _by_proxy(self, request: HTTPConnection) -> Operator | None:
        settings = self.settings
        # Two values mean that the proxy has appended its header to one of the visitor's.
        if len(request.headers.getlist(settings.proxy_user_header)) != 1:
            return None
        name = _header(request, settings.proxy_user_header)
        if not name or not settings.trusts_proxy(request.scope.get("peer", "")):
            return None
        groups = tuple(group.strip() for group in _header(request, settings.proxy_groups_header).split(","))
        account = await self.accounts.admit(Account(name=name, subject=PROXY_SUBJECT, groups=groups), verified=True)
        return self._person(account, Digest(""))

    def _person(self, account: Account, proof: Digest) -> Operator:
        own = self.accounts.rights_of(account)
        return Operator(account.name, proof, own | self.nobody.rights, has_account=True, log_access=own.within("read"))


def build_accounts(settings: Settings, database: Database) -> Accounts:
    """Return an `Accounts` object that uses the configured teams and group roles."""
    return Accounts(database, settings.teams, load_group_roles(settings))


def load_group_roles(settings: Settings) -> dict[str, tuple[str, ...]]:
    """Return the configured roles of each group. Raises BadSettings if a role is invalid."""
    try:
        return {group: parse_roles(roles, settings.teams) for group, roles in settings.group_roles.items()}
    except BadRole as error:
        raise BadSettings(f"IC_GROUP_ROLES: {error}") from error


def get_session_cookie_name(request: HTTPConnection) -> str:
    """Return the name of the session cookie.

    The name includes the port, because browsers share cookies between all ports of a host.
    """
    port = request.headers.get("host", "").rpartition(":")[2]
    return f"ic_session_{port}" if port.isdecimal() else "ic_session"


def find_client_address(request: HTTPConnection) -> str:
    """Return the client's IP address, taking trusted proxies into account."""
    return request.client.host if request.client else ""


def _header(request: HTTPConnection, name: str) -> str:
    """Return the last value of a header, decoded as UTF-8. Starlette decodes headers as Latin-1."""
    try:
        return "".join(request.headers.getlist(name)[-1:]).encode("latin-1").decode()
    except UnicodeError as error:
        raise Unauthenticated(name, "this is not UTF-8", "send the name in UTF-8") from error
