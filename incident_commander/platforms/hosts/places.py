"""Names the systems and services of hosts, as the policy's table and `live_only_for` write them."""

from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.fixes.plan import ActionName, HostStep
from incident_commander.core.fixes.policy import FixPlace

from .client.client import ListedHost
from .client.hosts_file import HostsFile
from .probe.policy import HOST_SECTION_ACTIONS

MACHINE = "the host itself"
"""What the actions of a host's `[host]` section apply to. No service can have this name."""
EC2_SYSTEM = "EC2 instances"
"""Instances come and go, so all that are selected by their tags are one system."""


def name_step_subject(action: ActionName, step: HostStep) -> str:
    """Return the service that a step applies to, under its name on the host, which discovery cannot change."""
    return MACHINE if action in HOST_SECTION_ACTIONS else step.unit


def build_host_place(file: HostsFile, host: str, subject: str) -> FixPlace:
    """Return the place of a service on a host."""
    if host in file.hosts or not file.ec2:
        return FixPlace(_name_host_system(host), subject)
    return FixPlace(EC2_SYSTEM, subject)


def build_live_name(host: ListedHost, subject: str) -> str:
    """Return what `live_only_for` calls a service on a host."""
    return f"{subject} in account {host.account}" if host.account else f"{subject} on {host.name}"


def identify_hosts(document: SectionDocument) -> dict[str, object]:
    """Return the key of each host in a saved section, by the name of its system."""
    systems = {_name_host_system(name): host["host_key"] for name, host in document.get("hosts", {}).items()}
    return systems | ({EC2_SYSTEM: True} if document.get("ec2") else {})


def _name_host_system(host: str) -> str:
    return f"host {host}"
