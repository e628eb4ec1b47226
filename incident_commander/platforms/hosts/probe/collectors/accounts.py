"""Remembers as whom each listed service runs, so that this is still known while the service is down."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator, Sequence

from ..history import Process, Sample
from ..limits import Json
from ..runaways.guards import ACCESS_PROGRAMS, SYSTEM_PROGRAMS
from ..system import matches_pattern, read_kernel_text

MAX_EXAMINED_PROCESSES = 20
"""How many of a service's oldest processes are read. Its first worker is among them."""


def collect_accounts(sample: Sample) -> None:
    """Note each service's own user. If root only starts its workers, as for nginx, that is the user of the workers."""
    services = sample.part("services")
    for name in sample.policy.services.keys() & services.keys():
        service = services[name]
        members = [member for member in service.get("members", ()) if "managed" not in services.get(member, ())]
        processes = [process for own in (name, *members) for process in sample.processes.get(own, ())]
        # The children of sshd, cron or supervisord run as other people and services.
        starts_others = processes and matches_pattern(processes[0].program, ACCESS_PROGRAMS + SYSTEM_PROGRAMS)
        if accounts := list(_read_accounts(processes[: 1 if starts_others else MAX_EXAMINED_PROCESSES])):
            service["account"] = {**_choose_account(service, accounts), "container_id": service.get("container_id")}


def _choose_account(service: Json, accounts: list[Json]) -> Json:
    """Prefer a worker, and the user that was chosen before. A pool can be without workers for a while."""
    known, starters = service.get("account", {}), (0, service.get("managed", {}).get("owner"))
    earlier = [known] if known and known["container_id"] == service.get("container_id") else []
    return min(accounts + earlier, key=lambda own: (own["user"] in starters, own["user"] != known.get("user")))


def _read_accounts(processes: Sequence[Process]) -> Iterator[Json]:
    for process in processes:
        with contextlib.suppress(OSError):  # The process has ended.
            status = dict(re.findall(r"^(Uid|Gid|Groups):(.*)", read_kernel_text(f"/proc/{process.pid}/status"), re.M))
            user, group, groups = (list(map(int, status[key].split())) for key in ("Uid", "Gid", "Groups"))
            yield {"user": user[0], "group": group[0], "groups": groups}
