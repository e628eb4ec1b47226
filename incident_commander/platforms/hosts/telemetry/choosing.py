"""Chooses the hosts that matter to an incident. An alert only selects among the listed hosts."""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from itertools import chain, zip_longest

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.host_machines import extract_address_host
from incident_commander.core.discovery.host_topology import HostsInTopology
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.hosts import HostReport, HostState
from incident_commander.core.telemetry import Topology, Window
from incident_commander.core.utilities.grouping import group_pairs

MAX_HOSTS = 20
"""How many hosts a diagnosis contacts one by one, and of how many it reads the logs, however many are listed."""
MAX_BATCHED_HOSTS = 200
"""How many hosts a diagnosis asks for a report in shared requests. Most answers still take one call to AWS each."""
_MIN_FULL_SHARE = 0.95


def choose_relevant_hosts(
    known: HostsInTopology, alerts: Sequence[Alert], batched: Collection[str] = (), unexplored: Iterable[str] = ()
) -> list[str]:
    """Return the hosts of the alerts, of the alerting services and of their dependencies, the most important first.

    The services take turns, so that one with many hosts leaves room for the others. In a small fleet, all other hosts
    follow unless the calls of these services are fully known.

    Args:
        batched: The hosts that can be read in shared requests. All of them are chosen if no other host is.
        unexplored: Those of them whose services are not known yet. They follow, because they may run any service.
    """
    alerting = _hosts_at(known, (value for alert in alerts for value in (alert.service or "", *alert.labels.values())))
    services = choose_relevant_services(known.topology, alerts)
    hosts_of = _hosts_of_services(known)
    turns = zip_longest(alerting, *(hosts_of.get(name, ()) for name in services))
    chosen = list(dict.fromkeys(filter(None, chain.from_iterable(turns))))
    is_complete = bool(chosen and services) and known.topology.services_with_known_calls().issuperset(services)
    if not is_complete and len(known.hosts) <= MAX_HOSTS:
        chosen += known.hosts
    elif len(batched) <= MAX_BATCHED_HOSTS:
        chosen += unexplored if chosen else batched
    return list(dict.fromkeys(chosen))


def limit_hosts(names: Iterable[str], batched: Collection[str], max_single: int) -> list[str]:
    """Return the first hosts, up to MAX_BATCHED_HOSTS of those in `batched` and up to `max_single` of the others."""
    room = {True: MAX_BATCHED_HOSTS, False: max_single}
    allowed = []
    for name in names:
        if room[name in batched]:
            room[name in batched] -= 1
            allowed.append(name)
    return allowed


def rank_hosts_for_logs(hosts: Sequence[HostState], window: Window) -> list[HostState]:
    """Return the hosts in the order in which their logs matter.

    The most important hosts keep half of the places. The others go to the hosts that differ most from the rest, so that
    one faulty host among many equal ones is not left out.
    """
    traits = {host.name: _list_traits(host.report, window) if host.report else set() for host in hosts}
    host_counts = Counter(chain.from_iterable(traits.values()))

    def rarity(host: HostState) -> float:
        return math.fsum(1 / host_counts[trait] for trait in traits[host.name])

    places = MAX_HOSTS // 2
    return [*hosts[:places], *sorted(hosts[places:], key=rarity, reverse=True)]


def _list_traits(report: HostReport, window: Window) -> set[tuple[str, str]]:
    """Return the states of a host's services, its recent events and its full disks, in a form that can be compared."""
    traits: set[tuple[str, str]] = set()
    traits.update((service.name, service.state) for service in report.services if service.kind != "process")
    for events in (report.host_events, report.service_events, report.file_changes, report.package_changes):
        traits.update((event.subject, type(event).__name__) for event in events if event.at >= window.start)
    for disk in report.disks:
        if disk.samples and disk.samples[-1].used_bytes >= _MIN_FULL_SHARE * disk.size_bytes:
            traits.add((disk.mount, "full"))
    return traits


def choose_relevant_services(topology: Topology, alerts: Sequence[Alert]) -> list[ServiceName]:
    """Return the alerting services, the users of those that are queues, and all their dependencies, nearest first."""
    own = [each.service for each in sorted(alerts, key=lambda each: each.starts_at) if each.service]
    own += [name for each in own if topology.kind_of(each) == "queue" for name in topology.callers(each)]
    callees = group_pairs(topology.calls)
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
