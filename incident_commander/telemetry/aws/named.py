"""Adds the groups and the names of an account's resources to its topology."""

from ...domain.telemetry import AccountNames, Topology
from .names import Names


def with_names(topology: Topology, names: Names) -> Topology:
    """Return an account's topology with the groups of its services and the names that its alarms need."""
    if names.place is None:
        return topology
    known = (*names.renamed, *names.given, *names.logical, *names.stand_for, *names.services)
    in_clusters = (key.partition("/")[2] for key in names.services if "/" in key)
    account = AccountNames(
        account=names.place[0],
        region=names.place[1],
        services=tuple(dict.fromkeys(names.services.values())),
        resources=tuple({own: names.of(own) for own in (*known, *in_clusters)}.items()),
    )
    services = (
        each.updated({"groups": (names.groups[each.name],)}) if each.name in names.groups else each
        for each in topology.services
    )
    return topology.updated({"services": tuple(services), "accounts": (account,)})
