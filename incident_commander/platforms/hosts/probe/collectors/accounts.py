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
LAUNCHERS = ("su", "runuser", "sudo", "tini*", "dumb-init", "docker-init", "podman-init", "catatonit")
"""The programs that only start one other program, and wait for it."""
SCRIPT_SHELLS = ("sh", "bash", "dash", "ash")


def collect_accounts(sample: Sample) -> None:
    """Note each service's own user. If root only starts its workers, as for nginx, that is the user of the workers."""
    services = sample.part("services")
    for name in sample.policy.services.keys() & services.keys():
        service = services[name]
        members = [member for member in service.get("members", ()) if "managed" not in services.get(member, ())]
        processes = [process for own in (name, *members) for process in sample.processes.get(own, ())]
        if processes and (accounts := list(_read_accounts(_select_own_program(processes[:MAX_EXAMINED_PROCESSES])))):
            service["account"] = {**_choose_account(service, accounts), "identity": service.get("identity")}


def _select_own_program(processes: Sequence[Process]) -> list[Process]:
    """Return the main process and its workers. What it runs as another user, such as `pg_dump`, is no worker."""
    main = next((process for process in processes if not matches_pattern(process.program, LAUNCHERS)), processes[0])
    # The children of sshd, cron, supervisord or a shell run as other people and services, even with the same name.
    if matches_pattern(main.program, ACCESS_PROGRAMS + SYSTEM_PROGRAMS + SCRIPT_SHELLS):
        return [main]
    return [main, *(process for process in processes if (process.parent, process.program) == (main.pid, main.program))]


def _choose_account(service: Json, accounts: list[Json]) -> Json:
    """Prefer a worker, and the user that was chosen since the start. A pool can be without workers for a while."""
    known, starters = service.get("account", {}), (0, service.get("managed", {}).get("owner"))
    earlier = [known] if known and known.get("identity") == service.get("identity") else []
    return min(accounts + earlier, key=lambda own: (own["user"] in starters, own["user"] != known.get("user")))


def _read_accounts(processes: Sequence[Process]) -> Iterator[Json]:
    for process in processes:
        with contextlib.suppress(OSError):  # The process has ended.
            status = dict(re.findall(r"^(Uid|Gid|Groups):(.*)", read_kernel_text(f"/proc/{process.pid}/status"), re.M))
            user, group, groups = (list(map(int, status[key].split())) for key in ("Uid", "Gid", "Groups"))
            yield {"user": user[0], "group": group[0], "groups": groups}
