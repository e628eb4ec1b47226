"""Says where a service runs, so that a command to copy can name its host, its namespace or its region."""

from collections.abc import Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import Workload
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import join_with_and

MAX_PLACES = 6
"""How many places of one service are described. A few show the pattern, and the model can look up the others."""


def describe_service_places(service: ServiceName, telemetry: Observations) -> str:
    """Return a sentence about each host, workload and AWS resource of a service. Their names are untrusted."""
    sentences = [*_describe_machines(service, telemetry), *_describe_resources(service, telemetry)]
    return " ".join(sentences[:MAX_PLACES]) or "Only its telemetry is known, so do not guess where or how it runs."


def _describe_machines(service: ServiceName, telemetry: Observations) -> Iterator[str]:
    for host in telemetry.hosts:
        if host.component == service:
            yield f"It is the host {host.name}."
        yield from (f"It runs as {unit} on the host {host.name}." for unit, name in host.services if name == service)
    for listed in telemetry.topology.services:
        if listed.name == service and listed.runs_on:
            yield f"It runs on {join_with_and(listed.runs_on[:MAX_PLACES])}."


def _describe_resources(service: ServiceName, telemetry: Observations) -> Iterator[str]:
    for state in telemetry.clusters:
        cluster = f" of the cluster {state.name}" if state.name else ""
        for workload in state.of(Workload):
            if state.service(workload) == service:
                yield f"It is the {workload.kind} {workload.name} in the namespace {workload.namespace}{cluster}."
    for account in telemetry.accounts:
        for resource in account.resources:
            if resource.service == service:
                yield (
                    f"It has the {resource.noun} {resource.name} ({resource.id}) in the region {account.region} of the "
                    f"AWS account {account.account}."
                )
