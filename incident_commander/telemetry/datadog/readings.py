"""Loads Datadog metric definitions from `metrics.toml` and from an optional user file in the same format."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import Field, ValidationError, model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile, explain_validation_error, load_toml

from ..source import SourceMisconfigured

OPERATION = "{operation}"
"""A placeholder in metric names that stands for any traced operation, such as `flask.request`."""
MAX_OPERATIONS = 12
"""The maximum number of traced operations that are read."""

_FILE = Path(__file__).with_name("metrics.toml")
_NAME = r"^[A-Za-z](?:[A-Za-z0-9_.]|\{operation\})*$"

Tag = Annotated[str, Field(pattern=r"^[a-z][\w./-]*$")]
Unit = Literal["ms", "ratio", "percent", "count", "per_second", "bytes", "bytes_per_second", "seconds"]


class DatadogReadingsError(SourceMisconfigured):
    """A Datadog metrics file is invalid. The message gives the file and the key, and says what to do."""


class DatadogMetricDefinition(Value):
    """A definition of how to read one metric for every service.

    Attributes:
        by: The aggregator with which Datadog combines the series of a service, such as `sum` or `p99`.
        name: The name of the metric in Datadog. If `of` is set, this metric is divided by the metric in `of`.
        over: The value to read for each interval: the `mean`, the `rate` per second, the `total`, or the `increase`
            since the previous interval.
        times: A factor that converts the unit.
        free: Whether the value is the percentage that is free. If so, it is converted to the percentage used.
        tags: The tags that can identify the service. The first of these tags that is present on a series is used.
    """

    metric: str = Field(pattern=r"^[a-z][a-z0-9_]*$")
    unit: Unit
    by: str = Field(pattern=r"^(sum|avg|min|max|p50|p75|p90|p95|p99)$")
    name: str = Field(pattern=_NAME)
    of: str = Field(default="", pattern=rf"^$|{_NAME}")
    over: Literal["mean", "rate", "total", "increase"] = "mean"
    times: float = 1.0
    free: bool = False
    tags: tuple[Tag, ...] = Field(default=("service",), min_length=1)

    @model_validator(mode="after")
    def _in_percent(self) -> Self:
        if self.free and self.unit != "percent":
            raise ValueError(f"free requires the unit percent, but the unit is {self.unit}")
        return self

    def queries(self, scope: str) -> tuple[str, ...]:
        """Return the query for the metric, and the query for its divisor if it has one.

        Args:
            scope: The filter, such as `env:prod`, or `*`.
        """
        function = {"rate": ".as_rate()", "total": ".rollup(sum)"}.get(self.over, "")
        by = ",".join(self.tags)
        return tuple(f"{self.by}:{name}{{{scope}}} by {{{by}}}{function}" for name in (self.name, self.of) if name)


class DatadogReadings(Value):
    """The definitions of all Datadog metrics to read.

    Attributes:
        operations: Patterns for the names of traced operations. Each service uses the first operation that it reports.
        outgoing: Patterns for operations that are calls to other services. Such an operation is read only if
            `operations` lists its exact name.
        readings: The metric definitions. If several define the same metric, each service uses the first definition that
            returns data for it.
    """

    operations: tuple[str, ...] = ()
    outgoing: tuple[str, ...] = ()
    readings: tuple[DatadogMetricDefinition, ...] = ()

    @model_validator(mode="after")
    def _one_unit(self) -> Self:
        units: dict[str, str] = {}
        for reading in self.readings:
            unit = units.setdefault(reading.metric, reading.unit)
            if unit != reading.unit:
                raise ValueError(f"{reading.metric} is in {unit} and in {reading.unit}; give it one unit")
        return self


@dataclass(frozen=True, slots=True)
class AvailableDefinitions:
    """The definitions whose metrics exist in Datadog, in order of preference.

    Attributes:
        left_out: Traced operations that match a pattern but are skipped because they exceed `MAX_OPERATIONS`.
    """

    readings: tuple[DatadogMetricDefinition, ...]
    left_out: tuple[str, ...] = ()


def choose_metric_definitions(readings: DatadogReadings, names: Collection[str]) -> AvailableDefinitions:
    """Choose the definitions to read, given the names of the metrics that exist."""
    traced = {name[len("trace.") : -len(".hits")] for name in names if name.startswith("trace.")}
    outgoing = {name for name in traced if any(fnmatchcase(name, pattern) for pattern in readings.outgoing)}
    operations = [
        *dict.fromkeys(
            operation
            for pattern in readings.operations
            for operation in sorted(traced)
            if f"trace.{operation}.hits" in names
            and (operation == pattern if operation in outgoing else fnmatchcase(operation, pattern))
        )
    ]
    found = tuple(_existing(readings, frozenset(names), operations[:MAX_OPERATIONS]))
    return AvailableDefinitions(found, tuple(operations[MAX_OPERATIONS:]))


def _existing(
    readings: DatadogReadings, names: frozenset[str], operations: list[str]
) -> Iterator[DatadogMetricDefinition]:
    for reading in readings.readings:
        if OPERATION in reading.name:
            for operation in operations:
                name, of = (each.replace(OPERATION, operation) for each in (reading.name, reading.of))
                yield reading.model_copy(update={"name": name, "of": of})
        elif (reading.of or reading.name) in names:  # the part of a ratio may not have been reported yet
            yield reading


def load_readings(path: FileSource | None = None) -> DatadogReadings:
    """Load the built-in and user-supplied definitions. The user's definitions take precedence.

    Raises:
        ReadingsError: The file cannot be read, is not TOML, or has an invalid key or value.
    """
    shipped = load_toml(_FILE, DatadogReadings)
    if path is None:
        return shipped
    file = TomlFile.read(path, DatadogReadingsError, setting="IC_DATADOG_METRICS", docs="docs/integrations/datadog.md")
    own = file.validate_as(DatadogReadings)
    try:
        return DatadogReadings(
            operations=own.operations or shipped.operations,
            outgoing=own.outgoing or shipped.outgoing,
            readings=(*own.readings, *shipped.readings),
        )
    except ValidationError as error:
        raise file.mistake(*explain_validation_error(error, DatadogReadings, file.content)) from None
