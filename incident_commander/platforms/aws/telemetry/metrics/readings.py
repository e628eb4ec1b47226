"""Loads CloudWatch metric definitions from the types of resources and from an optional user file."""

import re
from collections.abc import Collection

from incident_commander.core.base import Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile
from incident_commander.platforms.aws.resource_types import list_types_by_metrics_rank
from incident_commander.platforms.aws.resource_types.account import APPLICATION_METRIC_SETS, RATIOS
from incident_commander.platforms.aws.resource_types.metric_sets import (
    CloudWatchMetricDefinition,
    Combine,
    Ratio,
    Set,
    Unit,
)
from incident_commander.telemetry.source import SourceMisconfigured

__all__ = [
    "CloudWatchMetricDefinition",
    "CloudWatchReadings",
    "CloudWatchReadingsError",
    "Combine",
    "Ratio",
    "Set",
    "Unit",
    "convert_to_snake_case",
    "load_readings",
]


class CloudWatchReadingsError(SourceMisconfigured):
    """A CloudWatch metrics file is invalid. The message gives the file and the key, and says what to do."""


class CloudWatchReadings(Value):
    """The definitions of all CloudWatch metrics to read.

    Attributes:
        sets: The metric sets. If several define the same metric for a service, the first is used.
    """

    sets: tuple[Set, ...] = ()
    ratios: tuple[Ratio, ...] = ()

    @property
    def namespaces(self) -> tuple[str, ...]:
        """The distinct namespaces, in the order in which they are defined."""
        return tuple(dict.fromkeys(each.namespace for each in self.sets))

    def knows(self, rank: int, metrics: Collection[str]) -> bool:
        """Return whether the set at position `rank` defines any of the given metrics."""
        return 0 <= rank < len(self.sets) and any(each.metric in metrics for each in self.sets[rank].metrics)


def load_readings(path: FileSource | None = None) -> CloudWatchReadings:
    """Load the built-in and user-supplied definitions. The user's definitions take precedence.

    Raises:
        ReadingsError: The file cannot be read, is not TOML, or has an invalid key or value.
    """
    of_resources = (metric_set for kind in list_types_by_metrics_rank() for metric_set in kind.metric_sets)
    shipped = CloudWatchReadings(sets=(*APPLICATION_METRIC_SETS, *of_resources), ratios=RATIOS)
    if path is None:
        return shipped
    file = TomlFile.read(
        path, CloudWatchReadingsError, setting="IC_CLOUDWATCH_METRICS", docs="docs/integrations/aws-telemetry.md"
    )
    own = file.validate_as(CloudWatchReadings)
    return CloudWatchReadings(sets=(*own.sets, *shipped.sets), ratios=(*own.ratios, *shipped.ratios))


def convert_to_snake_case(name: str) -> str:
    """Convert a name such as `CPUUtilization` to `cpu_utilization`, for metrics that no metrics file defines."""
    spaced = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", name)
    return re.sub(r"[^a-z0-9]+", "_", spaced.lower()).strip("_")
