"""Maps the names that the product uses to the true components of a system."""

from incident_commander.core.telemetry import Topology

from .description import System

_ONLY_MACHINE = "node"
"""The component that stands for the machine of a system that has only one."""


def components_of(name: str, system: System, topology: Topology) -> frozenset[str]:
    """Return the components that a name can mean, in any letter case. It is empty for an exporter or an unknown name.

    A component's own name counts first, then its other names, and then the aliases that the product gives it. A
    service that the product names after its host means both that machine and the program that is scraped there.
    """
    parts = (*topology.services, *topology.machines)
    aliases = [alias for each in parts if each.name == name for alias in each.aliases]
    by_name, by_alias = _called({name}, system), _called(set(aliases), system)
    is_host = sum(each.name == name for each in parts) > 1
    return by_name | by_alias if is_host else by_name or by_alias


def programs_of(name: str, system: System, topology: Topology) -> frozenset[str]:
    """Return the components that a name can mean, without the machines."""
    machines = {host for hosts in system.machines.values() for host in hosts} | {_ONLY_MACHINE}
    return components_of(name, system, topology) - machines


def _called(names: set[str], system: System) -> frozenset[str]:
    lower = set(map(str.lower, names))
    named = {each for each in system.components if each.lower() in lower}
    return frozenset(
        named or {each for each, others in system.components.items() if lower & set(map(str.lower, others))}
    )
