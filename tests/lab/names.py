"""Maps the names that the product uses to the true components of a system."""

from incident_commander.domain.telemetry import Topology

from .description import System


def components_of(name: str, system: System, topology: Topology) -> frozenset[str]:
    """Return the components that a name can mean, in any letter case. It is empty for an exporter or an unknown name.

    A component's own name counts first, then its other names, and then the aliases that the product gives it.
    """
    parts = (*topology.services, *topology.machines)
    aliases = [alias for each in parts if each.name == name for alias in each.aliases]
    for candidates in ({name.lower()}, {alias.lower() for alias in aliases}):
        named = {each for each in system.components if each.lower() in candidates}
        known = {each for each, others in system.components.items() if candidates & set(map(str.lower, others))}
        if named or known:
            return frozenset(named or known)
    return frozenset()
