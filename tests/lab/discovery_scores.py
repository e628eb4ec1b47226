"""Scores the services, dependencies and incidents that the product finds in a recording, apart from any diagnosis."""

from dataclasses import dataclass
from itertools import product
from statistics import fmean

from incident_commander.domain.reason_codes import coded_reason
from incident_commander.domain.record import IncidentRecord
from incident_commander.domain.telemetry import Topology

from .description import System
from .names import components_of
from .replay import Replayed

Call = tuple[str, str]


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
        strangers: The services of the graph and of the alerts that are no true component.
        found: The share of the true dependencies in the graph, as a mean over the investigations during a fault.
        observed: The same share without the dependencies that were only assumed.
        false: The share of the graph's dependencies that are not true, as a mean over the same investigations.
        missed, invented: The dependencies that were missing, and the false ones, at any of those investigations.
    """

    scenario: str
    faults: int
    incidents: int
    strangers: tuple[str, ...]
    found: float
    observed: float
    false: float
    missed: tuple[Call, ...]
    invented: tuple[Call, ...]


def score_discovery(system: System, replayed: Replayed) -> DiscoveryScore:
    """Score a replay. If nothing was investigated during a fault, the graph at the end of the replay counts."""
    recording = replayed.recording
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
    return DiscoveryScore(
        scenario=recording.name,
        faults=sum(bool(system.faults[fault["name"]].components) for fault in recording.faults),
        incidents=sum(_counts(record, recording.onset) for record in replayed.incidents),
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
    merges = (each for each in changes if coded_reason(each.kind, each.payload).code == "merged")
    return next((each.occurred_at.timestamp() for each in merges), None)


def _observed(topology: Topology) -> Topology:
    assumed = {(each.service, each.value) for each in topology.inferred if each.is_assumed}
    return topology.updated({"calls": tuple(call for call in topology.calls if call not in assumed)})


def _counts(record: IncidentRecord, onset: float) -> bool:
    events = record.of_kind("incident.opened", "alert.grouped")
    return merged_at(record) is None and any(each.occurred_at.timestamp() >= onset for each in events)
