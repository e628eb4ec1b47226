"""Asks the identity provider regularly whether the people who use single sign-on still have their access."""

from datetime import UTC, datetime
from functools import cached_property

from ..settings import Settings
from ..store.repositories.accounts import Account
from .accounts import RECONFIRM_AFTER, Accounts, record_access_change
from .refresh_tokens import RefreshToken, load_refresh_token, store_refresh_token
lazy from .oidc import OidcProvider, Renewal  # authlib loads slowly

RECHECK_SECONDS = 600.0
"""How often the leader looks for accounts that are due. A recheck that failed is repeated then."""
_ACTOR = "the identity provider"


class SignOnRechecks:
    """Renews the confirmation of accounts. One that is not renewed lapses by itself; see `list_confirmed_roles`."""

    def __init__(self, settings: Settings, accounts: Accounts) -> None:
        self._settings = settings
        self._accounts, self._database = accounts, accounts.database

    @cached_property
    def _provider(self) -> OidcProvider:
        return OidcProvider(self._settings)

    async def recheck(self) -> None:
        """Recheck each account that is due and has a refresh token."""
        async with self._database.read() as unit:
            accounts = [account for account in await unit.accounts.all() if account.subject and not account.revoked]
        for account in accounts:
            if account.confirmed_at is None:
                await self._start_first_day(account.name)
            elif self._settings.oidc_issuer and datetime.now(UTC) - account.confirmed_at >= RECONFIRM_AFTER:
                await self._renew(account.name)

    async def _start_first_day(self, name: str) -> None:
        """Give an account of an earlier version one day, so that an upgrade signs nobody out at once."""
        async with self._database.write() as unit:
            if (account := await unit.accounts.get(name)) and account.confirmed_at is None:
                await unit.accounts.put(account.updated({"confirmed_at": datetime.now(UTC)}))

    async def _renew(self, name: str) -> None:
        async with self._database.read() as unit:
            token = await load_refresh_token(self._database, unit, name)
        if token is not None:
            await self._apply(name, token, await self._provider.renew(token))

    async def _apply(self, name: str, used: RefreshToken, renewal: Renewal) -> None:
        async with self._database.write() as unit:
            before = await unit.accounts.get(name)
            if before is None or await load_refresh_token(self._database, unit, name) != used:
                return  # The person has signed in again, or was revoked, while the provider was asked.
            await store_refresh_token(self._database, unit, name, renewal.token)
            after = self._update_account(before, renewal)
            await unit.accounts.put(after)
            if after.is_suspended:
                await record_access_change(unit, _ACTOR, name, "suspended until the next sign-in")
            elif after.groups != before.groups:
                await record_access_change(unit, _ACTOR, name, "groups reported", ", ".join(after.groups))

    def _update_account(self, account: Account, renewal: Renewal) -> Account:
        if renewal.token is None:
            return account.updated({"is_suspended": True})
        if renewal.groups is None:
            return account
        groups = self._accounts.select_known_groups(renewal.groups)
        return account.updated({"groups": groups, "confirmed_at": datetime.now(UTC), "is_suspended": False})
