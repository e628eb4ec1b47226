"""Defines the extra files of an exported incident, which allow its original diagnosis to be reproduced exactly.

They are reading.json, alert_signals.ndjson, series.ndjson, aws.json and aws_lookups.ndjson.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import Any, Literal, Self

import numpy as np
from pydantic import ConfigDict, Field, TypeAdapter, ValidationError, model_validator

from incident_commander.core.aws.account import AccountSnapshot
from incident_commander.core.aws.lookups.results import AwsLookup
from incident_commander.core.base import ServiceName, UtcDatetime, Value
from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import AlertSignal, Gap, LogRecord, MetricSeries, Signal, Topology, Window

from ..fields import Fields, coerce_text, format_field_value, list_unused_fields, parse_unix_seconds
from ..log_parsing.levels import read_stated_level
from .context import SOURCE
from .documents import Skipped, UnusableFile, read_document, read_lines, read_object

VERBATIM = "verbatim"
"""The key that marks an exported log line as already parsed. Parsing the line again could change its content."""
SAMPLED = "sampled"
"""The key that marks an exported log line as part of a sample."""


class _Stored(Value):
    """Part of an exported file. Unknown fields, such as those from a later release, are ignored."""

    model_config = ConfigDict(extra="ignore")


class Described(_Stored):
    """The metadata of a series, without its samples. The fields match those of `MetricSeries`."""

    service: ServiceName
    metric: str
    unit: str = ""
    source: str = ""
    reach: float = 0.0
    instance: str = ""
    help: str = ""
    version: str = ""


class StoredSeries(Described):
    """A series with its samples.

    The sample times are in Unix seconds. They are either listed in `timestamps`, or spaced `step` seconds apart
    beginning at `start`.
    """

    start: float = 0.0
    step: float = 0.0
    timestamps: tuple[float, ...] | None = None
    values: tuple[float, ...]

    @classmethod
    def of(cls, series: MetricSeries) -> Self:
        """Return the most compact stored form of a series' finite samples."""
        finite = np.isfinite(series.values)
        times, values = series.timestamps[finite], series.values[finite].tolist()
        about = {name: getattr(series, name) for name in Described.model_fields}
        step = float(times[1] - times[0]) if times.size > 1 else 0.0
        if step and np.array_equal(times, times[0] + step * np.arange(times.size)):
            return cls(**about, start=float(times[0]), step=step, values=values)
        return cls(**about, timestamps=times.tolist(), values=values)

    def series(self) -> MetricSeries:
        regular = self.start + self.step * np.arange(len(self.values))
        return MetricSeries(
            **{name: getattr(self, name) for name in Described.model_fields},
            timestamps=np.array(regular if self.timestamps is None else self.timestamps, dtype=np.float64),
            values=np.array(self.values, dtype=np.float64),
        )

    @model_validator(mode="after")
    def _has_a_time_for_each_value(self) -> Self:
        times = self.series().timestamps
        ends = (*times[:1].tolist(), *times[-1:].tolist())
        if (
            times.size != len(self.values)
            or (np.diff(times) <= 0).any()
            or any(parse_unix_seconds(at) != at for at in ends)
        ):
            raise ValueError("each value needs one time, in seconds since the epoch and in ascending order")
        return self


class GroupedSeries(StoredSeries):
    """A line of series.ndjson. `group` is the field of `Observations` that the series belongs to."""

    group: Literal["instances", "discovered", "constant"] = "discovered"


class ExportedAlert(_Stored):
    """A line of alert_signals.ndjson. The fields match those of `AlertSignal`."""

    name: str
    service: ServiceName | None = None
    fired_at: UtcDatetime
    text: str = ""
    labels: tuple[tuple[str, str], ...] = ()
    expression: str = ""
    metrics: tuple[str, ...] = ()
    series: StoredSeries | None = None
    threshold: float | None = None
    direction: Literal["above", "below"] | None = None
    is_trusted: bool = False
    finding: str = Field(default="", exclude_if=lambda text: not text)

    @classmethod
    def of(cls, alert: AlertSignal) -> Self:
        fields = {name: getattr(alert, name) for name in cls.model_fields}
        return cls(**fields | {"series": alert.series and StoredSeries.of(alert.series)})

    def signal(self) -> AlertSignal:
        fields: dict[str, Any] = dict(self, series=self.series and self.series.series())
        return AlertSignal(**fields)


class ReadingFile(_Stored):
    """The content of reading.json: when and from where the telemetry was read, and what could not be read.

    Attributes:
        empty: The files that were left out because their source returned no data. They are not reported as missing.
        metrics: The series of metrics.csv, in their original order.
        topology: The complete graph, with the aliases, machines and inferences that context/topology.json lacks.
    """

    window: Window
    onset_hint: UtcDatetime
    diagnosed_at: UtcDatetime | None = None
    impact: Impact | None = None
    gaps: tuple[Gap, ...] = ()
    provenance: Provenance
    sources: tuple[tuple[Signal, ServiceName, str], ...] = ()
    empty: tuple[str, ...] = ()
    metrics: tuple[Described, ...] = ()
    topology: Topology = Topology()

    def describe_series(self, metrics: tuple[MetricSeries, ...]) -> tuple[MetricSeries, ...]:
        """Add the stored metadata to the series of metrics.csv, and restore their original order.

        Series without metadata come last.
        """
        rest = {(each.service, each.metric): each for each in metrics}
        known = [(rest.pop((about.service, about.metric), None), about) for about in self.metrics]
        return (*(replace(series, **dict(about)) for series, about in known if series is not None), *rest.values())

    def complete_topology(self, listed: Topology) -> Topology:
        """Add the stored details to the graph of context/topology.json, which decides the services and calls."""
        stored = {each.name: each for each in self.topology.services}
        services = (
            stored.get(each.name, each).updated({"kind": each.kind, "tier": each.tier}) for each in listed.services
        )
        return self.topology.updated({"services": tuple(services), "calls": listed.calls})


def read_reading(path: Path, skipped: Skipped) -> Iterable[ReadingFile]:
    """Read reading.json. Raises UnusableFile."""
    try:
        return (ReadingFile.model_validate(read_object(path)),)
    except ValidationError as error:
        raise UnusableFile(_first_mistake(error)) from error


def read_accounts(path: Path, skipped: Skipped) -> Iterable[AccountSnapshot]:
    """Read the state of AWS resources in aws.json. Raises UnusableFile."""
    try:
        return TypeAdapter(tuple[AccountSnapshot, ...]).validate_python(read_document(path))
    except ValidationError as error:
        raise UnusableFile(_first_mistake(error)) from error


def format_aws_accounts(states: tuple[AccountSnapshot, ...]) -> str:
    """Return the content of aws.json, or an empty string if no account was read."""
    return TypeAdapter(tuple[AccountSnapshot, ...]).dump_json(states, exclude_defaults=True).decode() if states else ""


def read_signals(path: Path, skipped: Skipped) -> Iterable[AlertSignal]:
    """Return the firing alerts with their rules and signals."""
    return (alert.signal() for alert in read_valid_lines(path, ExportedAlert, skipped))


def read_series(path: Path, skipped: Skipped) -> Iterable[GroupedSeries]:
    """Return the per-instance and discovered series."""
    return (each for each in read_valid_lines(path, GroupedSeries, skipped) if each.values)


def read_lookups(path: Path, skipped: Skipped) -> Iterable[AwsLookup]:
    """Return the results of the calls that a model made to AWS."""
    return read_valid_lines(path, AwsLookup, skipped)


def restore_log_record(fields: Fields, at: datetime, service: ServiceName) -> LogRecord:
    """Restore the log record of an exported line without parsing its message again."""
    attributes = list_unused_fields({"attributes": fields.get("attributes") or {}}, ())
    level = read_stated_level(fields) or "INFO"
    message, source = coerce_text(fields.get("msg")), coerce_text(fields.get(SOURCE))
    return LogRecord(at, service, level, message, attributes, source, is_sampled=fields.get(SAMPLED) is True).masked()


def read_valid_lines[Line: Value](path: Path, model: type[Line], skipped: Skipped) -> Iterator[Line]:
    """Yield the lines of a file that fit a model, and count the others as skipped."""
    for entry in read_lines(path, skipped):
        try:
            yield model.model_validate(entry.fields)
        except ValidationError as error:
            skipped.skip(entry.place, _first_mistake(error))


def _first_mistake(error: ValidationError) -> str:
    first = error.errors()[0]
    field, mistake = ".".join(map(str, first["loc"])), first["msg"].removeprefix("Value error, ")
    return f"{format_field_value(field)} is not valid ({mistake})" if field else mistake
