"""Manages accounts: invitations, roles, passwords, sessions and tokens. Changes are recorded in the ledger."""

import logging
import secrets
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from sqlalchemy.exc import SQLAlchemyError

from ..event import INSTALLATION, NewEvent
from ..privacy.redaction import redact_secrets
from ..store import Database, Unit
from ..store.encrypted import EncryptedValues
from ..store.keys import KeyFamily, PresenceMarker
from ..store.repositories.accounts import Account, Credential
from ..store.repositories.personal_channels import expire_devices, put_encrypted_channels
from ..texts.wording import join_with_and
from .authenticator import MAX_NAME_LENGTH, Operator, Unauthenticated
from .holders import list_account_roles, list_approvers, list_confirmed_roles, list_holders
from .passwords import hash_password
from .refresh_tokens import RefreshToken, store_refresh_token
from .rights import RIGHTS, Forbidden, Rights, Teams, parse_roles
from .token import hash_token

PREFIXES = {"session": "ics_", "token": "icp_", "invitation": "ici_"}
"""The prefix of each kind of secret. It lets people and secret scanners recognise the secret."""
PROXY_SUBJECT = "proxy"
"""The subject of everybody whom a proxy signs in, because it reports only a name."""
INVITATION_LIFE = timedelta(days=7)
RECONFIRM_AFTER = timedelta(hours=1)
"""The age at which an account's confirmation is renewed. It leaves most of a day for an outage of the provider."""
MAX_TOKEN_DAYS = 366
MAX_CREDENTIALS_PER_KIND = 50
"""The per-account limit on tokens and, separately, on sessions. At the limit, a new token is rejected and a new session
replaces the oldest one.
"""
UNCONFIRMED_ADMINS = KeyFamily("unconfirmed admin:{}", PresenceMarker)
"""Marks the accounts, by their name in lower case, that got the admin role from somebody without a fresh sign-in.

Their own sign-ins never count as fresh. Otherwise, a stolen session could invite an admin and accept the invitation.
"""

log = logging.getLogger(__name__)


class BadAccount(ValueError):
    """Raised when a change to an account is invalid. The message gives the reason."""


class NameTaken(BadAccount):
    """Raised when an invitation would replace an account, and no reset was asked for."""


@dataclass(frozen=True, slots=True)
class Accounts:
    """The accounts of an installation. Methods raise BadAccount, BadRole or BadPassword for invalid arguments."""

    database: Database
    teams: Teams = field(default_factory=dict)
    group_roles: dict[str, tuple[str, ...]] = field(default_factory=dict)

    def roles_of(self, account: Account) -> tuple[str, ...]:
        """Return the account's own roles together with the roles of its groups."""
        return list_account_roles(account, self.group_roles)

    def rights_of(self, account: Account) -> Rights:
        """Return the rights with which the account's owner may act now."""
        return Rights.of(list_confirmed_roles(account, self.group_roles, datetime.now(UTC)), self.teams)

    def needs_sign_in(self, account: Account) -> bool:
        """Return whether all of the account's roles have lapsed until the next single sign-on."""
        has_none = not list_confirmed_roles(account, self.group_roles, datetime.now(UTC))
        return has_none and bool(self.roles_of(account))

    def select_known_groups(self, groups: Iterable[str]) -> tuple[str, ...]:
        """Return those of the groups that have a role."""
        return tuple(sorted(self.group_roles.keys() & set(groups)))

    async def approvers(self, service: str, named_by_policy: Sequence[str], *, is_written: bool = False) -> list[str]:
        """Return the names of those who can approve an action on a service now. See `list_approvers`."""
        async with self.database.read(urgent=True) as unit:
            accounts = await unit.accounts.all()
        return list_approvers(accounts, service, named_by_policy, self.teams, self.group_roles, is_written=is_written)

    async def invite(
        self,
        name: str,
        roles: str,
        by: str,
        *,
        resets: bool = False,
        is_confirmed: bool = True,
        on_server: bool = False,
    ) -> str:
        """Create an account, or give a revoked one back, and return the invitation secret.

        Args:
            resets: Whether an existing account may be replaced. Its password, sessions and tokens are then deleted,
                and its push devices expire.
            is_confirmed: Whether `by` has a fresh sign-in or works on the server.
            on_server: Whether `by` uses the server's command line. Only that can reset the last admin's password,
                because it still works if the link is lost.

        Raises:
            NameTaken: An account has this name in any letter case, and `resets` is false.
        """
        account = Account(name=_line("name", name), roles=parse_roles(roles, self.teams))
        async with self.database.write() as unit:
            accounts = await unit.accounts.all()
            namesakes = (other for other in accounts if other.name.casefold() == account.name.casefold())
            if stored := await unit.accounts.get(account.name) or next(namesakes, None):
                if not (resets or stored.revoked or is_renewable(stored, account.name, account.roles)):
                    raise NameTaken(f"This name is taken. Choose another one, or reset the account of {stored.name}")
                account = account.updated({"name": stored.name, "past_revocations": stored.revocations})
                if not (on_server and self.rights_of(account).has("administer")):
                    self.require_remaining_admin(accounts, [account])
            await self._replace(unit, account)
            await self._note_confirmation(unit, account, is_confirmed=is_confirmed)
            await record_access_change(unit, by, account.name, "invited", ", ".join(account.roles))
            return await issue_credential(unit, "invitation", account.name, INVITATION_LIFE)

    async def require_invited_account(self, invitation: str) -> Account:
        """Return the account that an invitation is for. Raises Unauthenticated if the invitation is not valid."""
        async with self.database.read() as unit:
            return await _require_invited_account(unit, invitation)

    async def accept(self, invitation: str, password: str) -> Account:
        """Set the password of an invited person. Raises Unauthenticated if the invitation is not valid."""
        await self.require_invited_account(invitation)
        hashed = await hash_password(password)
        async with self.database.write() as unit:
            account = (await _require_invited_account(unit, invitation)).updated({"password_hash": hashed})
            await self._replace(unit, account)
            await record_access_change(unit, account.name, account.name, "accepted the invitation")
        return account

    async def admit(
        self, known: Account, *, verified: bool, groups_known: bool = True, refresh_token: RefreshToken | None = None
    ) -> Account:
        """Return the account of a person whom the identity provider or the proxy has authenticated.

        The account is created if it does not exist.

        Args:
            known: The name, subject and groups that the provider or proxy reported.
            verified: Whether the name was verified. Only a verified name may claim an invitation.
            groups_known: False if the provider failed to report the groups. The person's stored groups then remain in
                the database, but are not used to grant access.
            refresh_token: The token with which the provider can be asked again. Without one, any earlier one is kept.

        Raises:
            Forbidden: The person has no role, their access was revoked, or the name belongs to another account.
        """
        groups = self.select_known_groups(known.groups)
        known = known.updated({"name": _line("name", known.name), "groups": groups})
        async with self.database.read() as unit:
            stored = await _find_known(unit, known)
        if stored and stored.groups and not groups_known:
            raise Forbidden(f"the groups of {known.name} could not be confirmed")
        if (account := self._admitted(known, stored, verified)) == stored and refresh_token is None:
            return await self._reconfirm(account)
        async with self.database.write() as unit:
            stored = await _find_known(unit, known)
            admitted = self._admitted(known, stored, verified)
            account = admitted.updated({"confirmed_at": datetime.now(UTC)})
            await (unit.accounts.put(account) if stored and stored.subject else self._replace(unit, account))
            if refresh_token is not None:
                await store_refresh_token(self.database, unit, account.name, refresh_token)
            if admitted != stored:
                await record_access_change(unit, account.name, account.name, "groups reported", ", ".join(groups))
        return account

    async def _reconfirm(self, account: Account) -> Account:
        """Note that an unchanged account was confirmed. A proxy does so with each request, so few are stored."""
        now = datetime.now(UTC)
        if account.confirmed_at is not None and now - account.confirmed_at < RECONFIRM_AFTER:
            return account
        confirmed = account.updated({"confirmed_at": now})
        try:
            async with self.database.write() as unit:
                if (current := await unit.accounts.get(account.name)) != account:
                    return current or account
                await unit.accounts.put(confirmed)
        except SQLAlchemyError as error:  # People must be able to look at incidents while the disk is full.
            log.warning("account=<%s>, reason=<%s> | a confirmation was not stored", account.name, type(error).__name__)
        return confirmed

    def _admitted(self, known: Account, stored: Account | None, verified: bool) -> Account:
        if stored is None:
            if not self.roles_of(known):
                raise Forbidden(f"{known.name} has no role here")
            return known
        if stored.revoked:
            raise Forbidden(f"the access of {known.name} was revoked")
        if stored.subject != known.subject and (stored.subject or stored.password_hash or not verified):
            raise Forbidden(f"the name {known.name} belongs to an account that uses another sign-in method")
        return stored.updated({"subject": known.subject, "groups": known.groups, "is_suspended": False})

    async def set_roles(self, name: str, roles: str, by: str, *, is_confirmed: bool = True) -> Account:
        """Replace an account's roles. The change applies immediately to its sessions and tokens."""
        async with self.database.write() as unit:
            before = await _existing(unit, name)
            account = before.updated({"roles": parse_roles(roles, self.teams)})
            self.require_remaining_admin(await unit.accounts.all(), [account])
            await unit.accounts.put(account)
            if is_confirmed or not self._list_admins([before]):
                await self._note_confirmation(unit, account, is_confirmed=is_confirmed)
            await record_access_change(unit, by, account.name, "roles set", ", ".join(account.roles))
        return account

    async def revoke(self, name: str, by: str) -> Account:
        """Revoke a person's access and delete their sessions and tokens. Only a new invitation restores access."""
        async with self.database.write() as unit:
            before = await _existing(unit, name)
            account = build_revoked_account(before)
            self.require_remaining_admin(await unit.accounts.all(), [account])
            await self._replace(unit, account)
            await record_access_change(unit, by, account.name, "revoked")
        return account

    async def configure(self, unit: Unit, name: str, roles: Sequence[str], by: str, *, is_revoked: bool) -> None:
        """Create an account without a password, set its validated roles or revoke it, in the caller's transaction.

        The caller checks that an admin remains after all its changes.
        """
        stored = await unit.accounts.get(name)
        account = build_configured_account(stored or Account(name=name), roles, is_revoked=is_revoked)
        if is_revoked:
            await self._replace(unit, account)
            await record_access_change(unit, by, name, "revoked")
        elif account != stored:
            await unit.accounts.put(account)
            await record_access_change(unit, by, name, "roles set", ", ".join(roles))

    def require_remaining_admin(self, accounts: Sequence[Account], changed: Sequence[Account]) -> None:
        """Raise BadAccount if storing the changed accounts would leave no admin for all services.

        An admin who cannot sign in yet does not replace one who can. Call this in the transaction that stores them.
        """
        after = {account.name.lower(): account for account in (*accounts, *changed)}.values()
        for find_admins in (self._list_working_admins, self._list_admins):
            if (admins := find_admins(accounts)) and not find_admins(after):
                raise BadAccount(
                    f"this would leave no admin, because {join_with_and(admins)} would lose that access; first make "
                    "somebody else an admin for all services, and let them sign in"
                )

    def _list_admins(self, accounts: Iterable[Account]) -> list[str]:
        return list_holders(accounts, "administer", (), self.teams, self.group_roles)

    def _list_working_admins(self, accounts: Iterable[Account]) -> list[str]:
        return [
            account.name for account in accounts if account.has_joined and self.rights_of(account).has("administer")
        ]

    async def set_password(self, operator: Operator, password: str) -> None:
        """Change the operator's password and end their other sessions."""
        hashed = await hash_password(password)
        async with self.database.write() as unit:
            await unit.accounts.put((await _existing(unit, operator.name)).updated({"password_hash": hashed}))
            sessions = await list_unexpired_credentials(unit, operator.name, "session")
            await unit.accounts.remove(*(each.digest for each in sessions if each.digest != operator.proof))
            await record_access_change(unit, operator.name, operator.name, "password changed")

    async def create_token(self, name: str, label: str, scopes: Sequence[str], days: int) -> str:
        """Create a personal API token. Its rights are the intersection of its owner's rights and `scopes`."""
        if not 1 <= days <= MAX_TOKEN_DAYS:
            raise BadAccount(f"a token must be valid for 1 to {MAX_TOKEN_DAYS} days")
        label, scopes = redact_secrets(_line("label", label)), tuple(dict.fromkeys(scopes))
        async with self.database.write() as unit:
            own = list(filter(self.rights_of(await _existing(unit, name)).has_somewhere, RIGHTS))
            if not scopes or not set(scopes).issubset(own):
                raise BadAccount(f"choose one or more scopes from your own rights: {', '.join(own)}")
            if len(await list_unexpired_credentials(unit, name, "token")) >= MAX_CREDENTIALS_PER_KIND:
                raise BadAccount(f"you have {MAX_CREDENTIALS_PER_KIND} tokens, which is the limit; revoke one first")
            await record_access_change(unit, name, name, "token created", f"{label}: {', '.join(scopes)}")
            return await issue_credential(unit, "token", name, timedelta(days), label=label, scopes=scopes)

    async def may_send_alerts(self, token: str) -> bool:
        """Return whether an API token administers. A lapsed role counts, or the provider's outage would stop pages."""
        async with self.database.read() as unit:
            found = await unit.accounts.credential(hash_token(token), datetime.now(UTC))
            if found is None or found.kind != "token" or "administer" not in found.scopes:
                return False
            owner = await unit.accounts.get(found.name)
        return owner is not None and not owner.is_suspended and bool(self._list_admins([owner]))

    async def end(self, name: str, credential_id: str) -> None:
        """Revoke a token or session that belongs to the account `name`."""
        async with self.database.write() as unit:
            own = {each.id: each for each in await unit.accounts.credentials(name, datetime.now(UTC))}
            if (ended := own.get(credential_id)) is None:
                raise BadAccount(f"you have no token or session {credential_id[:40]!a}")
            await unit.accounts.remove(ended.digest)
            await record_access_change(unit, name, name, f"{ended.kind} revoked", ended.label)

    async def _note_confirmation(self, unit: Unit, account: Account, *, is_confirmed: bool) -> None:
        key = UNCONFIRMED_ADMINS.of(account.name.lower())
        if is_confirmed or not self._list_admins([account]):
            await unit.values.delete(key)
        else:
            await unit.values.put(key, PresenceMarker())

    async def _replace(self, unit: Unit, account: Account) -> None:
        """Store an account, and end its sessions, tokens, invitations and push subscriptions.

        A lost phone must get no more acknowledgement links. Numbers and addresses are kept unless access is revoked.
        """
        await unit.accounts.put(account)
        await store_refresh_token(self.database, unit, account.name, None)
        if account.revoked:
            await put_encrypted_channels(unit.values, account.name, None)
        else:
            reason = "your account was reset by a new invitation"
            await expire_devices(unit.values, EncryptedValues(self.database, unit), account.name, reason)
        ever = await unit.accounts.credentials(account.name, datetime.fromtimestamp(0, UTC))
        await unit.accounts.remove(*(each.digest for each in ever))


def is_renewable(account: Account, name: str, roles: Sequence[str]) -> bool:
    """Return whether an invitation with this name and these roles takes nothing from an account that exists."""
    return not account.has_joined and account.name == name and set(account.roles) in (set(), set(roles))


def build_revoked_account(account: Account) -> Account:
    """Return what is left of an account after its revocation."""
    return Account(name=account.name, subject=account.subject, revoked=True, past_revocations=account.past_revocations)


def build_configured_account(stored: Account, roles: Sequence[str], *, is_revoked: bool) -> Account:
    """Return an account as an entry of the configuration file leaves it."""
    if is_revoked:
        return build_revoked_account(stored)
    return stored.updated({"roles": tuple(roles), "revoked": False, "past_revocations": stored.revocations})


async def issue_credential(
    unit: Unit, kind: str, name: str, life: timedelta, since: datetime | None = None, **fields: object
) -> str:
    """Store a new credential and return its secret. The secret cannot be retrieved again later.

    `life` counts from `since`, which defaults to now.
    """
    secret, since = PREFIXES[kind] + secrets.token_urlsafe(32), since or datetime.now(UTC)
    fields |= {
        "digest": hash_token(secret),
        "kind": kind,
        "name": name,
        "created_at": since,
        "expires_at": since + life,
    }
    await unit.accounts.add(Credential.model_validate(fields))
    return secret


async def list_unexpired_credentials(unit: Unit, name: str, kind: str) -> list[Credential]:
    """Return an account's unexpired credentials of one kind, newest first."""
    return [each for each in await unit.accounts.credentials(name, datetime.now(UTC)) if each.kind == kind]


async def record_access_change(unit: Unit, by: str, name: str, change: str, detail: str = "") -> None:
    """Add a ledger entry for a change to a person's access."""
    await unit.ledger.append(
        NewEvent(
            key=f"access/{secrets.token_hex(8)}",
            incident_id=INSTALLATION,
            kind="access.changed",
            actor=by,
            clock="wall",
            occurred_at=datetime.now(UTC),
            payload={"name": name, "change": change, "detail": detail},
        )
    )


async def _require_invited_account(unit: Unit, invitation: str) -> Account:
    found = await unit.accounts.credential(hash_token(invitation), datetime.now(UTC))
    if found is None or found.kind != "invitation":
        raise Unauthenticated(
            "invitation", "this invitation has already been used, was withdrawn or has expired", "ask for a new one"
        )
    return await _existing(unit, found.name)


async def _find_known(unit: Unit, known: Account) -> Account | None:
    """Return the account with a person's name or, if that has changed at the provider, the one with their subject."""
    if (named := await unit.accounts.get(known.name)) or known.subject == PROXY_SUBJECT:
        return named
    return next((account for account in await unit.accounts.all() if account.subject == known.subject), None)


async def _existing(unit: Unit, name: str) -> Account:
    account = await unit.accounts.get(name.strip())
    if account is None or account.revoked:
        raise BadAccount(f"{name[:MAX_NAME_LENGTH]!r} has no account, or their access was revoked; invite them first")
    return account


def validate_account_name(written: str) -> str:
    """Return a name without the spaces around it. Raises BadAccount if an account cannot have it."""
    return _line("name", written)


def _line(what: str, written: str) -> str:
    line = written.strip()
    if not 1 <= len(line) <= MAX_NAME_LENGTH or not line.isprintable():
        raise BadAccount(f"a {what} must have 1 to {MAX_NAME_LENGTH} printable characters")
    if what == "name" and "/" in line:
        raise BadAccount("a name cannot contain a slash, because it is used in URLs")
    return line
