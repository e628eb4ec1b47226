"""Defines how CloudWatch metrics become the metrics of a service. Users' metrics files have the same fields."""

from typing import Literal, Self

from pydantic import Field, model_validator

from incident_commander.core.base import Value

_STATISTIC = (
    r"^(Average|Sum|Maximum|Minimum|SampleCount|IQM|(p|tm|tc|ts|wm)\d{1,2}(\.\d+)?|(PR|TM|TC|TS|WM)\([\d.%:]+\))$"
)

Unit = Literal["ms", "ratio", "percent", "count", "per_second", "bytes", "bytes_per_second", "seconds", ""]
"""The unit of a metric. An empty string means that the unit must be inferred from the metric's name."""
Combine = Literal["sum", "mean", "max"]


class CloudWatchMetricDefinition(Value):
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
    metrics: tuple[CloudWatchMetricDefinition, ...] = Field(min_length=1)

    @model_validator(mode="after")
    def _check_service_dimension(self) -> Self:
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


def define_rate(name: str, metric: str, stat: str = "Sum") -> CloudWatchMetricDefinition:
    """Return the definition of a count that is read as a rate. A `metric` that starts with _ is only for ratios."""
    return CloudWatchMetricDefinition(name=name, stat=stat, metric=metric, unit="per_second", rate=True)


def define_gauge(name: str, stat: str, metric: str, unit: Unit, times: float = 1.0) -> CloudWatchMetricDefinition:
    """Return the definition of a metric that is read as it is. `times` converts it to `unit`."""
    return CloudWatchMetricDefinition(name=name, stat=stat, metric=metric, unit=unit, times=times)


def define_latencies(name: str, times: float = 1.0) -> tuple[CloudWatchMetricDefinition, ...]:
    """Return the definitions of the median and the 99th percentile of a duration. `times` converts it to ms."""
    return define_gauge(name, "p50", "latency_p50_ms", "ms", times), define_gauge(
        name, "p99", "latency_p99_ms", "ms", times
    )
