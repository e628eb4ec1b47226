"""Gives a service what was recorded under the name that it had before it was split or joined."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.memory import Cause, Similar
from incident_commander.core.telemetry import Change, LogRecord, Observations, Topology
from incident_commander.core.utilities.grouping import group_pairs

Successors = Mapping[ServiceName, tuple[ServiceName, ...]]
"""The alerting services that replace each original service, in the order in which their alerts began."""


def find_successor_services(alerts: Sequence[Alert], topology: Topology | None = None) -> Successors:
    """Return the services of some alerts, by the names that they had in those alerts or in the topology."""
    former_names = topology.former_names if topology else ()
    in_metrics = group_pairs((former.service, former.name) for former in former_names)
    found: dict[ServiceName, dict[ServiceName, None]] = {}
    for alert in sorted(alerts, key=lambda each: each.starts_at):
        if (service := alert.service) is None:
            continue
        for former in (alert.original_service, *in_metrics.get(service, ())):
            if former not in ("", service):
                found.setdefault(former, {})[service] = None
    return {original: tuple(services) for original, services in found.items()}


def add_inherited_telemetry(seen: Observations, alerts: Sequence[Alert]) -> Observations:
    """Move the logs and the changes of a split service to its alerting parts.

    The topology file and deployment scripts may still use the old name. A log goes to the part that alerted first, so
    that no line counts twice. A service that still has metrics of its own keeps everything.
    """
    seen = _with_workloads_of_parts(seen)
    measured = {each.service for each in seen.metrics}
    successors = {
        name: parts for name, parts in find_successor_services(alerts, seen.topology).items() if name not in measured
    }
    if not successors:
        return seen
    logs = (_log_of_part(each, successors) for each in seen.logs)
    changes = (moved for each in seen.changes for moved in _change_for_parts(each, successors))
    return replace(seen, logs=tuple(logs), changes=tuple(changes))


def _with_workloads_of_parts(seen: Observations) -> Observations:
    """Name a workload that exists in several namespaces as its metrics are named, unless the clusters file names it."""
    names = {f"{each.namespace}/{each.name}": each.service for each in seen.topology.former_names if each.namespace}
    if not names:
        return seen
    clusters = (replace(each, names={**each.names, **names, **each.names}) for each in seen.clusters)
    return replace(seen, clusters=tuple(clusters))


def _log_of_part(record: LogRecord, successors: Successors) -> LogRecord:
    return replace(record, service=successors[record.service][0]) if record.service in successors else record


def _change_for_parts(change: Change, successors: Successors) -> Iterator[Change]:
    for service in successors.get(change.service or ServiceName(""), (change.service,)):
        yield change.updated({"service": service})


def list_former_symptoms(symptoms: Sequence[str], successors: Successors) -> tuple[str, ...]:
    """Return an incident's symptoms as they were remembered before its services were split or joined."""
    originals = {str(part): original for original, parts in successors.items() for part in parts}
    parsed = (each.rpartition(" at ") for each in symptoms)
    return tuple(dict.fromkeys(what + at + originals.get(service, service) for what, at, service in parsed))


def apply_present_names(similar: Similar, successors: Successors) -> Similar:
    """Return a remembered incident in which the cause and the action have the present names of their services."""

    def present(service: ServiceName) -> ServiceName:
        return successors.get(service, (service,))[0]

    def renamed(cause: Cause | None) -> Cause | None:
        return cause and cause.updated({"service": present(cause.service)})

    remembered, correction = similar.memory.remembered, similar.memory.correction
    tried = remembered.tried and remembered.tried.updated({"target": present(remembered.tried.target)})
    memory = {
        "remembered": remembered.updated({"addressed": renamed(remembered.addressed), "tried": tried}),
        "correction": correction and correction.updated({"cause": renamed(correction.cause)}),
    }
    return similar.updated({"memory": similar.memory.updated(memory)})
