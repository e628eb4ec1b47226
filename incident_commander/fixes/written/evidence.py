"""Finds the evidence for a written fix: a measured symptom of its target, or of a component that is connected to it.

Two components are connected if one depends on the other, if they depend on the same one, or if they share a host, whose
disks, memory and ports any of its services can use up.
"""

from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.possible_fixes import MeasuredFact

from ..actions.platform_fixes import list_service_places
from ..from_model.facts import ComponentFact, ComponentFacts

MAX_WRITTEN_SYMPTOMS = 6
"""How many symptoms are listed for one target, its own first. One is enough for a fix."""


@dataclass(frozen=True, slots=True)
class WrittenEvidence:
    """What was measured about the target of a written fix. Without symptoms, no fix may be written for it.

    Attributes:
        rests_on_logs: Whether no measurement and no recorded change points to the target itself, or to its machine.
    """

    symptoms: tuple[MeasuredFact, ...]
    rests_on_logs: bool


def find_written_evidence(target: ServiceName, facts: ComponentFacts) -> WrittenEvidence:
    """Return the evidence for any text that would run on a target."""
    places = (target, *list_machines(target, facts))
    own = [*facts.list_problems(target), *(fact for name in places for fact in _list_symptoms(name, facts))]
    shared = (target, *sorted(facts.list_direct_dependencies(target)), *list_host_sharers(target, facts))
    dependents = (dependent for name in shared for dependent in facts.graph.dependents(name))
    connected = dict.fromkeys((*list_neighbours(target, facts), *dependents, *facts.graph.dependencies(target)))
    measured = (*own, *(fact for name in connected for fact in _list_symptoms(name, facts)))
    symptoms = dict.fromkeys(fact.shown for fact in measured if facts.may_affect_alerts(fact.service))
    has_changed = any(fact.change is not None for fact in facts.about(target))
    return WrittenEvidence(tuple(symptoms)[:MAX_WRITTEN_SYMPTOMS], rests_on_logs=not own and not has_changed)


def list_neighbours(component: ServiceName, facts: ComponentFacts) -> list[ServiceName]:
    """Return the direct dependencies and callers of a component, and then whatever shares a host with it."""
    callers = facts.graph.callers.get(component, ())
    return [*sorted(facts.list_direct_dependencies(component)), *sorted(callers), *list_host_sharers(component, facts)]


def list_machines(service: ServiceName, facts: ComponentFacts) -> list[ServiceName]:
    """Return the machines that a service runs on, according to the topology or to their probes."""
    places = list_service_places(facts.reading.telemetry)
    probed = (place.machine for place in places if place.machine and place.unit and place.service == service)
    return sorted(facts.reading.components.machines_of(service).union(probed))


def list_host_sharers(component: ServiceName, facts: ComponentFacts) -> list[ServiceName]:
    """Return the services on a machine or, for a service, its machines and all services on them."""
    telemetry, machines = facts.reading.telemetry, list_machines(component, facts)
    places = {component, *machines}
    probed = (place.service for place in list_service_places(telemetry) if place.unit and place.machine in places)
    listed = (service.name for service in telemetry.topology.services if not places.isdisjoint(service.runs_on))
    return [*machines, *sorted({*probed, *listed})]


def _list_symptoms(component: ServiceName, facts: ComponentFacts) -> list[ComponentFact]:
    """Return the measured problems. An alert counts only if its rule's metric was read, and is past its threshold."""
    return [fact for fact in facts.about(component) if fact.is_problem or fact.sign == "alert"]
