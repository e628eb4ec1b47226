"""Finds the user of a service, and what that user may write."""

from __future__ import annotations

import contextlib
import os
import pwd
import subprocess
from collections.abc import Iterable
from typing import NamedTuple

from ..collectors.units import get_unit_name
from ..errors import CommandFailed
from ..limits import COMMAND_ENVIRONMENT, MAX_QUERY_SECONDS, Json
from ..policy import Policy
from ..system import run_query

PRINT_WRITABLE = r'for path; do if [ -w "$path" ] || [ -O "$path" ]; then printf "%s\0" "$path"; fi; done'
"""An owner counts too, because it can give itself the permission."""


class Account(NamedTuple):
    """The IDs with which a command runs. They are those of the host, also for a container."""

    user: int
    group: int
    groups: list[int]


ROOT_ACCOUNT = Account(0, 0, [])


def find_service_account(policy: Policy, name: str, service: Json) -> Account | None:
    """Return the user of a service, or None if it is down and nothing says as whom it runs."""
    seen = service.get("account")
    account = Account(seen["user"], seen["group"], seen["groups"]) if seen else None
    with contextlib.suppress(KeyError, FileNotFoundError):  # The user has no account, or there is no pid file.
        stated = _find_stated_user(policy, name, service)
        if stated.pw_uid and "container_id" not in service and (account is None or account.user != stated.pw_uid):
            return Account(stated.pw_uid, stated.pw_gid, os.getgrouplist(stated.pw_name, stated.pw_gid))
    return account


def _find_stated_user(policy: Policy, name: str, service: Json) -> pwd.struct_passwd:
    """Return the user that a service cannot choose. It could write the ID of any process into its pid file."""
    if service["kind"] in ("unit", "job") and "managed" not in service:
        user = run_query("systemctl", "show", "--property=User", "--value", "--", get_unit_name(name)).strip()
        return pwd.getpwuid(int(user)) if user.isdigit() else pwd.getpwnam(user)
    owner = service.get("managed", {}).get("owner")
    return pwd.getpwuid(owner or os.lstat(policy.services[name].pidfile).st_uid)


def select_writable(account: Account, paths: Iterable[str]) -> list[str]:
    """Return the paths that a user may write. The kernel is asked, so access control lists count too."""
    ids: Json = {"user": account.user, "group": account.group, "extra_groups": account.groups}
    command = ["/bin/sh", "-c", PRINT_WRITABLE, "sh", *paths]
    try:
        output = subprocess.check_output(command, env=COMMAND_ENVIRONMENT, cwd="/", timeout=MAX_QUERY_SECONDS, **ids)
    except subprocess.SubprocessError:
        raise CommandFailed("the permissions of its user could not be read") from None
    return os.fsdecode(output).split("\0")[:-1]
