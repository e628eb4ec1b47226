"""Finds the people who hold a right, so that a request can go to somebody who may answer it."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta

from ..store.repositories.accounts import Account
from .rights import Right, Rights, Teams

GroupRoles = Mapping[str, Sequence[str]]
"""A mapping from each group of the identity provider to its roles. `*` stands for everybody who signs in there."""
MAX_CONFIRMATION_AGE = timedelta(days=1)
"""How long the roles of groups count after the identity provider or the proxy last confirmed the person."""


def list_holders(
    accounts: Iterable[Account], right: Right, services: Sequence[str], teams: Teams, group_roles: GroupRoles
) -> list[str]:
    """Return the names of the accounts that hold a right for at least one of the services.

    If `services` is empty, only those who hold the right for all services are returned.
    """
    return [
        each.name for each in accounts if Rights.of(list_account_roles(each, group_roles), teams).has(right, services)
    ]


def list_approvers(
    accounts: Sequence[Account],
    service: str,
    named_by_policy: Sequence[str],
    teams: Teams,
    group_roles: GroupRoles,
    *,
    is_written: bool = False,
) -> list[str]:
    """Return the names of those who can approve an action on a service now.

    An account needs the role and an accepted invitation. If the policy names approvers, it must be one of them. A name
    in the policy that has no account is included, because that person answers in Slack or with the operator token.
    If the fix `is_written` by a model, an account must also be allowed to read all services.
    """
    can_sign_in = (each for each in accounts if each.password_hash or each.subject)
    entitled = list_holders(can_sign_in, "approve", [service], teams, group_roles)
    if is_written:
        readers = list_holders(accounts, "read", [], teams, group_roles)
        entitled = [name for name in entitled if name in readers]
    if not named_by_policy:
        return entitled
    with_account = {each.name.lower() for each in accounts}
    return [name for name in named_by_policy if name in entitled or name.lower() not in with_account]


def list_account_roles(account: Account, group_roles: GroupRoles) -> tuple[str, ...]:
    """Return the account's own roles together with the roles of its groups. A revoked account has none."""
    groups = (*account.groups, "*") if account.subject else ()
    inherited = (role for group in groups for role in group_roles.get(group, ()))
    return () if account.revoked else tuple(dict.fromkeys((*account.roles, *inherited)))


def list_confirmed_roles(account: Account, group_roles: GroupRoles, now: datetime) -> tuple[str, ...]:
    """Return those of the account's roles with which its owner may act now. A new sign-in brings the others back.

    Paging uses `list_account_roles` instead, so that it does not depend on the identity provider.
    """
    if account.is_suspended:
        return ()
    if account.confirmed_at is not None and now - account.confirmed_at > MAX_CONFIRMATION_AGE:
        return list_account_roles(account, {})
    return list_account_roles(account, group_roles)
