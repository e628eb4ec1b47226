"""Lists the ways in which this host would run a written command for a service."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import NamedTuple

from ..errors import CommandFailed
from ..limits import FULL_ROOT, MAX_ADDRESSES, Json
from ..policy import Policy
from ..system import is_inside
from ..users import get_user_name, has_account
from .accounts import ROOT_ACCOUNT, Account, find_service_account
from .folders import list_writable_folders
from .kernel import can_enter_containers, can_limit_writes
from .network import can_limit_connections, list_dependency_addresses
from .root_rights import list_container_root_reasons, list_user_root_reasons

NOBODY_GROUP = 65_534
MAX_SCRIPT_SECONDS = 120
MAX_WRITABLE_FOLDERS = 20
"""More would not fit into a review, or into a request."""


class CommandOffer(NamedTuple):
    """One way to run a command.

    Attributes:
        limits: The fields of the server's `CommandLimits`.
        account: None for root with all its rights.
    """

    limits: Json
    account: Account | None
    container_pid: int | None = None


def add_command_limits(policy: Policy, state: Json) -> Json:
    """Return the history with the limits of each service that allows commands, and with warnings about them."""
    limits, warnings = {}, []
    for name in (name for name, listed in policy.services.items() if "run_command" in listed.allow):
        try:
            offers = list_command_offers(policy, state, name)
            limits[name] = [_shorten_limits(offer.limits) for offer in offers if may_run_offer(policy, name, offer)]
            reason = offers[0].limits["root_reason"] if offers[0].account else "The probe has not seen its user yet."
        except (OSError, CommandFailed) as error:
            warnings.append(f"[service {name}] allows run_command, but the probe cannot tell its limits: {error}.")
            continue
        if not limits[name]:
            warnings.append(f"[service {name}] allows run_command, which also needs `root_commands = yes`. {reason}")
    return {**state, "command_limits": limits, "command_warnings": warnings}


def may_run_offer(policy: Policy, name: str, offer: CommandOffer) -> bool:
    return policy.services[name].root_commands or not offer.limits["root_reason"]


def list_command_offers(policy: Policy, state: Json, name: str) -> list[CommandOffer]:
    """Return the ways with the service's own rights, and then root. Raises OSError and CommandFailed."""
    service = state.get("services", {}).get(name)
    account = service and find_service_account(policy, name, service)
    root = _build_limits(get_user_name(ROOT_ACCOUNT.user), FULL_ROOT)
    return [*(_list_own_offers(policy, state, name, account) if account else ()), CommandOffer(root, None)]


def _list_own_offers(policy: Policy, state: Json, name: str, account: Account) -> Iterator[CommandOffer]:
    service, user = state["services"][name], get_user_name(account.user)
    is_foreign = "container_id" in service and account.user != service["managed"]["owner"]
    pid = service.get("managed", {}).get("network_pid")
    if pid and service["state"] == "running" and can_enter_containers() and os.path.exists(f"/proc/{pid}/root/bin"):
        reason = next(list_container_root_reasons(policy, service, account), "")
        limits = _build_limits(f"uid{account.user}" if is_foreign else user, reason)
        yield CommandOffer({**limits, "container": service.get("handle") or name}, account, pid)
        if not service.get("restarts"):  # A container in a crash loop may be gone by the time of the approval.
            return
    if is_foreign:  # Many images use the group root, which is harmless only inside of the container.
        account = Account(account.user, account.group or NOBODY_GROUP, [])
    reason = next(list_user_root_reasons(account), "")
    if is_foreign and has_account(user):
        reason = reason or f"It runs outside the container, where the container's user ID is that of {user}."
    limits = _build_limits(user, reason)
    if can_limit_writes():
        limits["folders"] = list_writable_folders(policy, state, name, account)
    if can_limit_connections():
        limits["addresses"] = list_dependency_addresses(state, name)
    yield CommandOffer(limits, account)


def _build_limits(user: str, root_reason: str) -> Json:
    unlimited = {"container": "", "folders": None, "addresses": None}
    return {"user": user, "root_reason": root_reason, "seconds": MAX_SCRIPT_SECONDS, **unlimited}


def _shorten_limits(limits: Json) -> Json:
    folders, addresses = limits["folders"], limits["addresses"]
    outermost = folders and [folder for folder in folders if not is_inside(folder, folders)][:MAX_WRITABLE_FOLDERS]
    return {**limits, "folders": outermost, "addresses": addresses and sorted(addresses[:MAX_ADDRESSES])}
