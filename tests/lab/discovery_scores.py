"""Scores the services, dependencies and incidents that the product finds in a recording."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from itertools import product
from statistics import fmean

from incident_commander.core.alert import Alert
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Topology

from . import archive
from .description import System
from .names import components_of, programs_of
from .recording import Json, Recording
from .replay import Replayed, firing_alerts

Call = tuple[str, str]
AFTERMATH_SECONDS = 75.0
"""How long after its end a fault may still raise an alert, or be blamed while another one is on."""


@dataclass(frozen=True)
class Graph:
    """A discovered graph, compared with the truth.

    Attributes:
        true: The true dependencies that it has, under the names of the truth.
        false: Its other dependencies, under the product's names. Those within one component are left out.
    """

    true: frozenset[Call]
    false: frozenset[Call]


@dataclass(frozen=True)
class DiscoveryScore:
    """The result for one recording.

    Attributes:
        faults: The number of real faults, which does not include false alarms.
        incidents: The incidents that got an alert after the first fault began, and were not merged into another.
        faults_merged: Whether one incident had alerts of two faults. None if there are fewer than two faults.
        services: The services of the graph and of the alerts, except those that only stand for a machine.
        programs: The number of true programs that these services stand for. A service counts for one program at most.
        split: The services of each program that has several.
        mixed: The services whose name and aliases belong to different programs.
        strangers: The services of the graph and of the alerts that are no true component.
        found: The share of the true dependencies in the graph, as a mean over the investigations during a fault.
        observed: The same share without the dependencies that were only assumed.
        false: The share of the graph's dependencies that are not true, as a mean over the same investigations.
        missed, invented: The dependencies that were missing, and the false ones, at any of those investigations.
    """

    scenario: str
    faults: int
    incidents: int
    faults_merged: bool | None
    services: int
    programs: int
    split: tuple[tuple[str, ...], ...]
    mixed: tuple[str, ...]
    strangers: tuple[str, ...]
    found: float
    observed: float
    false: float
    missed: tuple[Call, ...]
    invented: tuple[Call, ...]


def score_discovery(
    system: System, replayed: Replayed, load: Callable[[System, str], Recording] = archive.load
) -> DiscoveryScore:
    """Score a replay. If nothing was investigated during a fault, the graph at the end of the replay counts.

    Args:
        load: Returns the recording in which a fault occurs alone, which shows the alerts that it raises.
    """
    recording = replayed.recording
    faults = [each for each in recording.faults if system.faults[each["name"]].components]
    during = [each for each in replayed.answers if any(f["on"] <= each.at <= f["off"] for f in recording.faults)]
    topologies = [answer.topology for answer in during] or [replayed.topology]
    graphs, truth = [compared(topology, system) for topology in topologies], true_calls(system)
    alerting = {alert.service for alerts in replayed.alerts.values() for alert in alerts if alert.service}
    strangers = {
        name
        for topology in topologies
        for name in (*alerting, *(each.name for each in topology.services), *(n for c in topology.calls for n in c))
        if not components_of(name, system, topology)
    }
    services = _services(system, topologies[-1], alerting)
    by_program = _by_program(services, system, topologies[-1])
    return DiscoveryScore(
        scenario=recording.name,
        faults=len(faults),
        incidents=sum(_counts(record, recording.onset) for record in replayed.incidents),
        faults_merged=_are_merged(faults, replayed, lambda name: load(system, name)) if len(faults) > 1 else None,
        services=len(services),
        programs=len(by_program),
        split=tuple(tuple(names) for names in by_program.values() if len(names) > 1),
        mixed=_mixed(system, topologies[-1]),
        strangers=tuple(sorted(strangers)),
        found=fmean(len(graph.true) / max(1, len(truth)) for graph in graphs),
        observed=fmean(len(compared(_observed(each), system).true) / max(1, len(truth)) for each in topologies),
        false=fmean(len(graph.false) / max(1, len(graph.true) + len(graph.false)) for graph in graphs),
        missed=tuple(sorted({call for graph in graphs for call in truth - graph.true})),
        invented=tuple(sorted({call for graph in graphs for call in graph.false})),
    )


def true_calls(system: System) -> frozenset[Call]:
    return frozenset((caller, callee) for caller, callees in system.calls.items() for callee in callees)


def compared(topology: Topology, system: System) -> Graph:
    """Sort a graph's dependencies into true and false ones."""
    truth, true, false = true_calls(system), set(), set()
    for call in topology.calls:
        callers, callees = (components_of(name, system, topology) for name in call)
        if meant := sorted(truth.intersection(product(callers, callees))):
            true.add(meant[0])
        elif not callers & callees:
            false.add(call)
    return Graph(frozenset(true), frozenset(false))


def merged_at(record: IncidentRecord) -> float | None:
    """Return when an incident was merged into another, in Unix seconds, or None if it was not."""
    changes = record.of_kind("incident.status_changed")
    merges = (each for each in changes if read_coded_reason(each.kind, each.payload).code == "merged")
    return next((each.occurred_at.timestamp() for each in merges), None)


def _observed(topology: Topology) -> Topology:
    assumed = {(each.service, each.value) for each in topology.inferred if each.is_assumed}
    return topology.updated({"calls": tuple(call for call in topology.calls if call not in assumed)})


def _counts(record: IncidentRecord, onset: float) -> bool:
    events = record.of_kind("incident.opened", "alert.grouped")
    return merged_at(record) is None and any(each.occurred_at.timestamp() >= onset for each in events)


def _services(system: System, topology: Topology, alerting: Collection[str]) -> list[str]:
    main_names = topology.main_names()
    names = {each.name for each in topology.services} | {main_names.get(name.lower(), name) for name in alerting}

    def is_machine(name: str) -> bool:
        return bool(components_of(name, system, topology)) and not programs_of(name, system, topology)

    return sorted(name for name in names if not is_machine(name))


def _by_program(services: Collection[str], system: System, topology: Topology) -> dict[str, list[str]]:
    """Return the services of each program. A name that several programs share counts for the first of them."""
    by_program: dict[str, list[str]] = {}
    for name in services:
        if programs := programs_of(name, system, topology):
            by_program.setdefault(min(programs), []).append(name)
    return by_program


def _mixed(system: System, topology: Topology) -> tuple[str, ...]:
    mixed = []
    for service in topology.services:
        meanings = [programs_of(name, system, Topology()) for name in (service.name, *service.aliases)]
        if any(meanings) and not frozenset.intersection(*filter(None, meanings)):
            mixed.append(service.name)
    return tuple(sorted(mixed))


def _are_merged(faults: list[Json], replayed: Replayed, load: Callable[[str], Recording]) -> bool:
    """Return whether an incident has alerts of two faults.

    An alert belongs to the fault that was on when it started. If several were on, it belongs to the one that also
    raises it when it is recorded alone. An alert that both raise, or neither, is not counted.
    """
    raised_alone = {
        fault["name"]: {alert.fingerprint for alert in firing_alerts(load(fault["name"]))} for fault in faults
    }

    def faults_at(seconds: float) -> list[str]:
        return [each["name"] for each in faults if each["on"] <= seconds <= each["off"] + AFTERMATH_SECONDS]

    def faults_of(alert: Alert) -> list[str]:
        active = faults_at(alert.starts_at.timestamp())
        return [name for name in active if len(active) == 1 or alert.fingerprint in raised_alone[name]]

    for record in replayed.incidents:
        # An alert that fires again has a new start, so only the incident's opening shows the earlier fault.
        at_opening = faults_at(record.incident.opened_at.timestamp())
        candidates = (at_opening, *map(faults_of, replayed.alerts[record.incident.id]))
        if len({names[0] for names in candidates if len(names) == 1}) > 1:
            return True
    return False
