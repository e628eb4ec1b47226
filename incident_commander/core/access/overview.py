"""Describes accounts and credentials for the API, the account page and the command line. Hashes are never included."""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Literal

from ..base import UtcDatetime, Value
from ..settings import Settings
from ..store.repositories.accounts import Account
from .accounts import Accounts
from .authenticator import Operator
from .bind import is_loopback
from .origins import parse_url_host
from .rights import Rights, parse_roles

ACCOUNT_PATH = "/ops/account"
CHECKLIST_TAB = "checklist"
CHECKLIST_PATH = f"{ACCOUNT_PATH}?tab={CHECKLIST_TAB}"
Status = Literal["invited", "password", "single sign-on", "revoked"]


class Person(Value):
    """An account with its directly assigned roles and the roles that it inherits from its groups."""

    name: str
    status: Status
    roles: tuple[str, ...]
    group_roles: tuple[str, ...]


class OwnCredential(Value):
    """A session or an API token. `current` is true for the session that made the request."""

    id: str
    kind: str
    label: str
    scopes: tuple[str, ...]
    created_at: UtcDatetime
    expires_at: UtcDatetime
    current: bool


def build_account_url(settings: Settings, invitation: str = "") -> str:
    """Return the URL of the account page.

    If an invitation's secret is given, it is placed in the URL fragment, which browsers do not send to the server.
    """
    return settings.resolved_public_url() + ACCOUNT_PATH + (f"#invitation={invitation}" if invitation else "")


def build_sign_in_url(settings: Settings, code: str) -> str:
    """Return a sign-in link. Its code is in the fragment, so that no proxy's log contains it."""
    return f"{build_account_url(settings)}#sign-in={code}"


def warn_of_local_link(settings: Settings) -> str:
    """Return a warning if an invitation's link opens only on the server, or else an empty string."""
    if not is_loopback(parse_url_host(settings.resolved_public_url())):
        return ""
    return (
        "A link to this address opens only on the server itself. To invite somebody on another device, set "
        "IC_PUBLIC_URL to an address that they can reach, and invite them again."
    )


def warn_of_limited_roles(settings: Settings, roles: Sequence[str]) -> str:
    """Return a warning if the roles are limited to specific services but the person can still read all services.

    This is the case when anonymous visitors can read all services. Otherwise, return an empty string.
    """
    if settings.anonymous != "viewer":
        return ""
    if Rights.of(parse_roles(",".join(roles), settings.teams), settings.teams).has("read"):
        return ""
    return (
        "This person can still see all services, because everybody can read without signing in. "
        "To prevent that, remove IC_ANONYMOUS=viewer and restart the server."
    )


async def describe_accounts(accounts: Accounts) -> list[Person]:
    """Return all accounts, including revoked ones."""
    async with accounts.database.read() as unit:
        return [describe_account(accounts, account) for account in await unit.accounts.all()]


def describe_account(accounts: Accounts, account: Account) -> Person:
    """Return the status and roles of one account."""
    way: Status = "single sign-on" if account.subject else "password" if account.password_hash else "invited"
    inherited = tuple(role for role in accounts.roles_of(account) if role not in account.roles)
    return Person(
        name=account.name, status="revoked" if account.revoked else way, roles=account.roles, group_roles=inherited
    )


async def list_own_credentials(accounts: Accounts, operator: Operator) -> list[OwnCredential]:
    """Return the sessions and tokens of the operator's account."""
    async with accounts.database.read() as unit:
        found = await unit.accounts.credentials(operator.name, datetime.now(UTC))
    shown = set(OwnCredential.model_fields)
    return [
        OwnCredential(id=each.id, current=each.digest == operator.proof, **each.model_dump(include=shown))
        for each in found
    ]
