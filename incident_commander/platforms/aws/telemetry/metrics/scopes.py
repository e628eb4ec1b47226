"""Finds the resources whose CloudWatch metrics say something about a service."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from incident_commander.core.base import ServiceName

from ..estate import AwsInventory
from ..names import parse_resource_name
from .dimensions import MetricIndex, MetricScope, find_metric_service
from .listing import WantedStatistic
from .metric_identity import Dimension, MetricIdentity

_SERVICE_DIMENSIONS = ("Service", "service")
"""The dimensions that hold the service name in application metrics, as in Application Signals and Powertools."""


def find_metric_scopes(
    known: Mapping[ServiceName, Sequence[WantedStatistic]],
    watched: Mapping[ServiceName, Sequence[MetricIdentity]],
    inventory: AwsInventory,
    index: MetricIndex,
) -> dict[ServiceName, list[MetricScope]]:
    """Return the resources of some services, the most relevant first. Each resource goes to only one of them.

    Args:
        known: The metrics that are read by default, for each of the services.
        watched: The metrics that the firing alarms of a service watch.
    """
    scopes: dict[ServiceName, list[MetricScope]] = {service: [] for service in known}
    taken: set[tuple[Dimension | None, str]] = set()
    claims = (
        *_of_alarms(watched, scopes.keys(), inventory),
        *((service, scope) for service, read in known.items() for scope in _of_known_metrics(service, read, index)),
        *((service, MetricScope(dimension)) for service, dimension in _own_dimensions(scopes.keys(), inventory, index)),
        *_of_used_resources(scopes.keys(), inventory, index),
    )
    for service, scope in claims:
        if (scope.dimension, scope.namespace) not in taken or _is_shared(scope, known[service]):
            taken.add((scope.dimension, scope.namespace))
            scopes[service].append(scope)
    return {service: list(dict.fromkeys(own)) for service, own in scopes.items()}


def _is_shared(scope: MetricScope, known: Sequence[WantedStatistic]) -> bool:
    """Return whether a service's own metrics have the dimension too, as ECS services in two clusters may."""
    return any(scope.dimension in statistic.metric.dimensions for statistic in known) and scope.is_own


def _of_alarms(
    watched: Mapping[ServiceName, Sequence[MetricIdentity]], services: Collection[ServiceName], inventory: AwsInventory
) -> Iterator[tuple[ServiceName, MetricScope]]:
    """Yield what each alarm watches. It goes to the alarm's service, unless it belongs to another of the services."""
    for alerting, metrics in watched.items():
        for metric in metrics:
            owner = find_metric_service(metric, inventory)
            if owner in services:
                yield owner, MetricScope.of(metric)
            else:
                yield alerting, replace(MetricScope.of(metric), is_own=False)


def _of_known_metrics(
    service: ServiceName, known: Sequence[WantedStatistic], index: MetricIndex
) -> Iterator[MetricScope]:
    for statistic in known:
        yield from (
            MetricScope(each)
            for each in statistic.metric.dimensions
            if parse_resource_name(each.value) == statistic.owner
        )
    if known and not index.is_complete:
        yield from (MetricScope(Dimension.model_construct(name=name, value=service)) for name in _SERVICE_DIMENSIONS)


def _own_dimensions(
    services: Collection[ServiceName], inventory: AwsInventory, index: MetricIndex
) -> Iterator[tuple[ServiceName, Dimension]]:
    """Yield the dimensions that have a service's name, or identify a resource that has its tag or belongs to it."""
    names = inventory.names
    identifiers = [(service, str(service)) for service in services]
    identifiers += [(service, name) for name, service in names.given.items()]
    for resource in inventory.state.resources:
        if resource.service:
            identifiers += [(resource.service, name) for name in (resource.id, *resource.aliases)]
    identifiers += [(names.of(arn), arn) for arn in inventory.tagged]
    for service, identifier in identifiers:
        if service in services:
            yield from ((service, dimension) for dimension in index.dimensions_for(identifier))


def _of_used_resources(
    services: Collection[ServiceName], inventory: AwsInventory, index: MetricIndex
) -> Iterator[tuple[ServiceName, MetricScope]]:
    """Yield the resources that a service's configuration names, unless they are other services."""
    state = inventory.state
    for service in services:
        own = (resource for resource in state.resources if resource.service == service)
        for reference in (reference for resource in own for reference in resource.references):
            used = state.find(reference)
            if used is None or not used.service:
                yield from ((service, MetricScope(each, is_own=False)) for each in index.dimensions_for(reference))
