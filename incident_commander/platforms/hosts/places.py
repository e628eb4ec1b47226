"""Names the systems and services of hosts, as the policy's table and `live_only_for` write them."""

from collections import defaultdict

from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.fixes.plan import ActionName, HostStep
from incident_commander.core.fixes.policy import FixPlace

from .client.client import ListedHost
from .client.hosts_file import HostsFile
from .probe.policy import HOST_SECTION_ACTIONS

MACHINE = "the host itself"
"""What the actions of a host's `[host]` section apply to. No service can have this name."""


def name_step_subject(action: ActionName, step: HostStep) -> str:
    """Return the service that a step applies to, under its name on the host, which discovery cannot change."""
    return MACHINE if action in HOST_SECTION_ACTIONS else step.unit


def build_host_place(host: ListedHost, subject: str) -> FixPlace:
    """Return the place of a service on a host."""
    system = _name_ec2_system(host.account, host.region) if host.account else _name_host_system(host.name)
    return FixPlace(system, subject)


def predict_host_place(file: HostsFile, host: str, subject: str) -> FixPlace:
    """Return the place of a service from its host's name, which does not show the account of an EC2 instance."""
    if host in file.hosts or not file.ec2:
        return FixPlace(_name_host_system(host), subject)
    first, *others = list_ec2_systems(file)
    return FixPlace(first, subject, other_systems=tuple(others))


def list_ec2_systems(file: HostsFile) -> list[str]:
    """Return the system of each account and region in which instances are selected."""
    return sorted({_name_ec2_system(selection.account.id, selection.account.region) for selection in file.ec2})


def build_live_name(host: ListedHost, subject: str) -> str:
    """Return what `live_only_for` calls a service on a host."""
    return f"{subject} in account {host.account}" if host.account else f"{subject} on {host.name}"


def identify_hosts(document: SectionDocument) -> dict[str, object]:
    """Return the key of each host in a saved section, and the tags of its instances, by the name of their system."""
    systems = {_name_host_system(name): host["host_key"] for name, host in document.get("hosts", {}).items()}
    tags: dict[str, set[frozenset[tuple[str, str]]]] = defaultdict(set)
    for entry in document.get("ec2", ()):
        tags[_name_ec2_system(entry["account"]["id"], entry["account"]["region"])].add(frozenset(entry["tags"].items()))
    return {**systems, **tags}


def _name_ec2_system(account: str, region: str) -> str:
    """Instances come and go, so those of one account and region are one system."""
    return f"EC2 {account} {region}"


def _name_host_system(host: str) -> str:
    return f"host {host}"
