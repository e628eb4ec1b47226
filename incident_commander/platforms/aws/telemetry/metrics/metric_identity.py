"""Defines what identifies a CloudWatch metric: its namespace, its name and its dimensions."""

from dataclasses import dataclass

from incident_commander.core.aws.sdk import Pascal
from incident_commander.platforms.aws.resource_types import list_naming_dimensions

from ..names import parse_resource_name

_APPLICATION_DIMENSIONS = ("service", "servicename", "service_name", "app", "application")
"""The lowercase dimensions that name a service. They take precedence over those that name a type of resource."""


class Dimension(Pascal):
    """A dimension of a metric."""

    name: str
    value: str


class MetricIdentity(Pascal):
    """A metric, identified by its CloudWatch namespace, name and dimensions."""

    namespace: str
    metric_name: str
    dimensions: tuple[Dimension, ...] = ()

    @property
    def of(self) -> dict[str, str]:
        """The metric's dimensions as a dict."""
        return {each.name: each.value for each in self.dimensions}

    @property
    def cluster(self) -> str:
        """The ECS cluster that the metric is from, or an empty string."""
        return self.of.get("ClusterName", "")

    @property
    def key(self) -> tuple[str, str, frozenset[tuple[str, str]]]:
        """A key that identifies the metric regardless of the order of its dimensions."""
        return self.namespace, self.metric_name, frozenset(self.of.items())


@dataclass(frozen=True, slots=True)
class WatchedStatistic:
    """A metric and statistic with an alarm or anomaly detector."""

    metric: MetricIdentity
    stat: str

    @property
    def owner(self) -> str:
        """The AWS name of the metric's resource, or an empty string if no dimension identifies one."""
        lowered = {name.lower(): value for name, value in self.metric.of.items()}
        naming = (
            *_APPLICATION_DIMENSIONS,
            *map(str.lower, list_naming_dimensions(self.metric.namespace)),
            "clustername",
        )
        return next((parse_resource_name(lowered[name]) for name in naming if lowered.get(name)), "")
