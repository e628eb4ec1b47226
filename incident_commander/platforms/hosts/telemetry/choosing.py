"""Chooses the hosts that matter to an incident. An alert only selects among the listed hosts."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import chain, zip_longest

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.host_machines import extract_address_host
from incident_commander.core.discovery.host_topology import HostsInTopology
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.telemetry import Topology

MAX_HOSTS = 20
"""How many hosts a diagnosis contacts, however many are listed."""


def choose_relevant_hosts(known: HostsInTopology, alerts: Sequence[Alert]) -> list[str]:
    """Return the hosts of the alerts, of the alerting services and of their dependencies, the most important first.

    The services take turns, so that one with many hosts leaves room for the others. In a small fleet, all other hosts
    follow unless the calls of these services are fully known.
    """
    alerting = _hosts_at(known, (value for alert in alerts for value in (alert.service or "", *alert.labels.values())))
    services = choose_relevant_services(known.topology, alerts)
    hosts_of = _hosts_of_services(known)
    turns = zip_longest(alerting, *(hosts_of.get(name, ()) for name in services))
    chosen = list(dict.fromkeys(filter(None, chain.from_iterable(turns))))
    is_complete = bool(chosen and services) and known.topology.services_with_known_calls().issuperset(services)
    if is_complete or len(known.hosts) > MAX_HOSTS:
        return chosen
    return list(dict.fromkeys((*chosen, *known.hosts)))


def choose_relevant_services(topology: Topology, alerts: Sequence[Alert]) -> list[ServiceName]:
    """Return the alerting services, the users of those that are queues, and all their dependencies, nearest first."""
    own = [each.service for each in sorted(alerts, key=lambda each: each.starts_at) if each.service]
    own += [name for each in own if topology.kind_of(each) == "queue" for name in topology.callers(each)]
    callees: dict[ServiceName, list[ServiceName]] = defaultdict(list)
    for caller, callee in topology.calls:
        callees[caller].append(callee)
    reached = list(own)
    for name in reached:  # The list grows while it is walked.
        reached += callees.pop(name, ())
    return list(dict.fromkeys(reached))


def _hosts_of_services(known: HostsInTopology) -> dict[ServiceName, list[str]]:
    """Return the hosts that each service is known at, and then those on which it calls something unknown."""
    hosts = {}
    for each in known.topology.services:
        addresses = (name for name in (each.name, *each.aliases) if Address.of(name).port)
        places = _hosts_at(known, (*each.runs_on, *addresses))
        hosts[each.name] = list(dict.fromkeys((*places, *known.reached.get(each.name, ()))))
    return hosts


def _hosts_at(known: HostsInTopology, names: Iterable[str]) -> list[str]:
    hosts = (
        known.host_at.get(name.lower()) or known.host_at.get(extract_address_host(name))
        for name in dict.fromkeys(names)
    )
    return list(dict.fromkeys(filter(None, hosts)))
