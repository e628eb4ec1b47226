"""Decides whose process a process is, and whether the policy file allows stopping it."""

from __future__ import annotations

from collections import defaultdict

from ..collectors.services import LASTING_KINDS
from ..errors import NotAllowed, Refused
from ..history import Process, Sample
from ..managers.base import read_process_owner
from ..system import matches_pattern
from ..users import get_user_name
from .guards import ProcessGuard

LAUNCHER_UNITS = (
    "cron", "crond", "cronie", "anacron", "atd", "ssh", "sshd", "ssh@*", "sshd@*", "*getty@*", "rc-local", "run-*",
    "cloud-final", "*amazon-ssm-agent",
)  # fmt: skip
"""The units that run other people's commands. Those commands are outside any service."""
MAX_STOPPED_PROCESSES = 500


class ProcessOwners(ProcessGuard):
    """The processes of a sample, with their services and their children."""

    def __init__(self, sample: Sample) -> None:
        super().__init__(sample)
        self.children: dict[int, list[Process]] = defaultdict(list)
        for process in self.by_pid.values():
            self.children[process.parent].append(process)

    def get_owner(self, process: Process) -> str:
        """Return the service of a process, or an empty string for a cron job, a person's command and the like."""
        name = self.services[process.pid]
        if name in self._sample.policy.services:
            return name
        service = self._sample.part("services").get(name, {})
        if service.get("is_one_off") and service["kind"] != "unit" and not service.get("has_listened"):
            return ""  # A container that nothing starts again and that serves nobody is somebody's command.
        is_service = service.get("kind") in LASTING_KINDS or "container_id" in service
        return name if is_service and not matches_pattern(name, LAUNCHER_UNITS) else ""

    def is_main(self, process: Process) -> bool:
        """Return whether a process is the first one of a service."""
        owner = self.get_owner(process)
        return bool(owner) and self._sample.processes[owner][0] is process

    def list_strays(self, name: str) -> list[Process]:
        return [process for process in self._sample.processes.get(name, ()) if not self.get_owner(process)]

    def list_family(self, process: Process) -> list[Process]:
        """Return a process and its descendants, parents first."""
        family = [process]
        for member in family:
            family += self.children[member.pid][: MAX_STOPPED_PROCESSES + 1 - len(family)]
        return family

    def require_allowed(self, process: Process) -> None:
        """Raise Refused unless a process and all of its descendants may be stopped."""
        family = self.list_family(process)
        if len(family) > MAX_STOPPED_PROCESSES:
            raise Refused(f"The process {process.pid} has more than {MAX_STOPPED_PROCESSES} descendants.")
        for member in family:
            self.require_stoppable(member)
            if self.get_owner(member) != self.get_owner(process):
                raise Refused(f"The process {process.pid} has started another service, which would be stopped too.")
        if owner := self.get_owner(process):
            self._require_allowed_owner(owner)
        else:
            self._require_allowed_users(family)

    def _require_allowed_owner(self, owner: str) -> None:
        policy = self._sample.policy
        if owner not in policy.services or "stop_process" not in policy.services[owner].allow:
            raise NotAllowed(f"To allow this, add stop_process to `allow` in [service {owner}] of {policy.path}.")

    def _require_allowed_users(self, family: list[Process]) -> None:
        policy = self._sample.policy
        changes = [] if "stop_process" in policy.host.allow else ["stop_process to `allow`"]
        users = sorted(set(filter(None, map(find_process_user, family))))
        if missing := [user for user in users if not matches_pattern(user, policy.host.users)]:
            changes.append(f"{', '.join(missing)} to `users`")
        if changes:
            raise NotAllowed(f"To allow this, add {' and '.join(changes)} in the section [host] of {policy.path}.")


def find_process_user(process: Process) -> str:
    """Return the name of a process's user, or an empty string if the process has ended."""
    try:
        return get_user_name(read_process_owner(process.pid))
    except (FileNotFoundError, ProcessLookupError):
        return ""
