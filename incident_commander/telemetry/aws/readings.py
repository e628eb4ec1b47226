"""Loads CloudWatch metric definitions from `cloudwatch.toml` and from an optional user file in the same format."""

import re
from collections.abc import Collection
from pathlib import Path
from typing import Literal, Self

from pydantic import Field, model_validator

from ...domain.base import Value
from ...domain.files.toml import TomlFile, load_toml
from ..source import SourceMisconfigured

_FILE = Path(__file__).with_name("cloudwatch.toml")
_STATISTIC = (
    r"^(Average|Sum|Maximum|Minimum|SampleCount|IQM|(p|tm|tc|ts|wm)\d{1,2}(\.\d+)?|(PR|TM|TC|TS|WM)\([\d.%:]+\))$"
)

Unit = Literal["ms", "ratio", "percent", "count", "per_second", "bytes", "bytes_per_second", "seconds", ""]
"""The unit of a metric. An empty string means that the unit must be inferred from the metric's name."""
Combine = Literal["sum", "mean", "max"]


class ReadingsError(SourceMisconfigured):
    """A CloudWatch metrics file is invalid. The message gives the file and the key, and says what to do."""


class MetricDefinition(Value):
    """One statistic of a CloudWatch metric, and the internal metric that it is converted to.

    Attributes:
        combine: How several values for one service are combined.
        left_of: For a metric that reports free capacity, the name of the total capacity, such as `allocated_storage`.
            The value is then converted to the percentage used.
    """

    name: str = Field(min_length=1)
    stat: str = Field(pattern=_STATISTIC)
    metric: str = Field(pattern=r"^_?[a-z][a-z0-9_]*$")
    unit: Unit
    rate: bool = False
    times: float = 1.0
    combine: Combine | None = None
    left_of: Literal["allocated_storage"] | None = None

    @property
    def combined(self) -> Combine:
        """How values are combined. By default, counts and rates are summed, and other metrics use the maximum."""
        if self.combine is not None:
            return self.combine
        return "sum" if self.unit in ("per_second", "count", "bytes_per_second") else "max"


class Set(Value):
    """A group of metrics that have the same namespace and exactly the same dimensions."""

    namespace: str = Field(min_length=1)
    dimensions: tuple[str, ...] = Field(min_length=1)
    service: str
    metrics: tuple[MetricDefinition, ...] = Field(min_length=1)

    @model_validator(mode="after")
    def _named(self) -> Self:
        if self.service not in self.dimensions:
            raise ValueError(
                f"service is {self.service!r}, but must be one of the dimensions: {', '.join(self.dimensions)}"
            )
        return self


class Ratio(Value):
    """The sum of a service's `part` metrics over the sum of its `whole` metrics. A missing numerator counts as 0."""

    metric: str
    part: tuple[str, ...] = Field(min_length=1)
    whole: tuple[str, ...] = Field(min_length=1)


class Readings(Value):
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


def load_readings(path: Path | None = None) -> Readings:
    """Load the built-in and user-supplied definitions. The user's definitions take precedence.

    Raises:
        ReadingsError: The file cannot be read, is not TOML, or has an invalid key or value.
    """
    shipped = load_toml(_FILE, Readings)
    if path is None:
        return shipped
    file = TomlFile.read(
        path, ReadingsError, setting="IC_CLOUDWATCH_METRICS", docs="docs/integrations/aws-telemetry.md"
    )
    own = file.validated(Readings)
    return Readings(sets=(*own.sets, *shipped.sets), ratios=(*own.ratios, *shipped.ratios))


def as_words(name: str) -> str:
    """Convert a name such as `CPUUtilization` to `cpu_utilization`, for metrics that no metrics file defines."""
    spaced = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", name)
    return re.sub(r"[^a-z0-9]+", "_", spaced.lower()).strip("_")
