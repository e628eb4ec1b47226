"""Lets a drill rehearse a restart on a host. The other fixes need something that has gone wrong."""

from uuid import uuid4

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.drill import LinkResult
from incident_commander.core.fixes.plan import Action, ActionName, HostStep
from incident_commander.core.hosts import PROBE_POLICY_FILE
from incident_commander.core.ports import ActionFailed

from ..drilling import DrillSystems
from .actions.executor import HostExecutor
from .client.client import ListedHost, ProbeFailed
from .client.fleet import load_fleet
from .client.hosts_file import HostsFile, load_hosts_file

_INSTANCES = "EC2 instances"
"""Stands for the hosts that are selected by a tag. A host's name cannot contain a space."""
REHEARSED_ACTION: ActionName = "restart"


class HostDrillSystems(DrillSystems):
    noun = "Host"
    executor_class = HostExecutor

    def list_names(self) -> list[str]:
        file = self._load_file()
        return [*file.hosts, _INSTANCES] if file.ec2 else [*file.hosts]

    async def list_actions(self, system: str) -> list[Action]:
        """Include the services that root has not allowed, so that the drill can show the host's own refusal."""
        host = await self._find_host(system)
        try:
            report = await host.probe.report(await self.environment.clock.now())
        except ProbeFailed as error:
            raise _describe_failure(host, error) from error
        services = sorted(
            report.services, key=lambda service: (not service.is_allowed(REHEARSED_ACTION), not service.is_listed)
        )
        return [self._build_restart(host, service.name) for service in services]

    async def reach(self, system: str, action: Action) -> str:
        host = await self._find_host(action.host_names[0])
        if not host.can_act:
            raise ActionFailed(f"there is no key for actions on {host.name}; connect the host again")
        try:
            await host.probe.status(str(uuid4()))
        except ProbeFailed as error:
            raise _describe_failure(host, error) from error
        return f"The host probe on {host.name} answered over {host.source}, with the credentials for actions."

    async def judge_permission(self, system: str, action: Action) -> LinkResult:
        return LinkResult.passed(f"A dry run showed that {PROBE_POLICY_FILE} on {action.host_names[0]} allows it.")

    def _build_restart(self, host: ListedHost, unit: str) -> Action:
        action = self.catalogue.action(REHEARSED_ACTION, ServiceName(unit))
        return action.updated({"hosts": (HostStep(host=host.name, unit=unit),)})

    def _load_file(self) -> HostsFile:
        file = self.settings.find_file("hosts")
        return load_hosts_file(file) if file else HostsFile.model_construct()

    async def _find_host(self, name: str) -> ListedHost:
        file, fleet = self._load_file(), load_fleet(self.settings)
        hosts = await fleet.hosts() if fleet else ()
        if name == _INSTANCES:
            matching = sorted(
                (host for host in hosts if host.name not in file.hosts), key=lambda host: not host.can_act
            )
        else:
            matching = [host for host in hosts if host.name == name]
        if not matching:
            raise ActionFailed(f"no connected host was found for {name}; test the connection under Your systems")
        return matching[0]


def _describe_failure(host: ListedHost, error: ProbeFailed) -> ActionFailed:
    return ActionFailed(f"The request to {host.name} failed: {str(error).rstrip('.')}; {error.remedy}")
