"""Loads Prometheus query definitions from `queries.toml` and from an optional user file in the same format.

Each definition describes how to compute one metric for all services from the data of one kind of exporter. The service
of each series is derived from its labels.
"""

from collections.abc import Set
from pathlib import Path
from typing import Self

from pydantic import Field, ValidationError, model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile, explain_validation_error, load_toml
from incident_commander.core.telemetry import ServiceKind

from ..source import SourceMisconfigured
from .naming import Naming, Scrapers, ServiceLabel
from .readings import PrometheusMetricDefinition, Unit, check_selectors
from .server_requests import Requests
from .spelling import Spelling

_FILE = Path(__file__).with_name("queries.toml")


class QueriesError(SourceMisconfigured):
    """A queries file is invalid. The message gives the file and the key, and says what to do."""


class CallMetricDefinition(Value):
    """A definition of how to read the calls between services from one kind of exporter.

    Attributes:
        expr: A PromQL expression whose series have both the `caller` and the `callee` label.
        caller, callee: The labels that identify the calling and the called service.
    """

    exporter: str = Field(min_length=1)
    expr: str
    caller: ServiceLabel
    callee: ServiceLabel

    @model_validator(mode="after")
    def _selects(self) -> Self:
        check_selectors(self.expr)
        return self


class ConfiguredServiceFacts(Value):
    """Configured facts about a service. Services in `tier` 1 are the most visible to customers."""

    kind: ServiceKind = "unknown"
    tier: int = Field(default=2, ge=1)


class Queries(Value):
    """The definitions of all Prometheus queries.

    Attributes:
        replace: Whether a user's file replaces the built-in definitions instead of extending them.
        labels: The labels that can identify a service. The first one that is present is used.
        scrapers: Patterns for the names of monitoring tools. Such a name is used as the service name only if no label
            provides a different name.
        recorded: The units of precomputed metrics, keyed by exact metric name. Each such metric has one series per
            service. Demo runs and your own recording rules provide such metrics.
        readings: The metric definitions. If several define the same metric, each service uses the first definition that
            returns data for it.
        requests: The names of servers' request metrics, from which further definitions are derived.
        calls: The definitions for reading the calls between services.
        services: Service facts that are not available from metrics, keyed by service name.
    """

    replace: bool = False
    labels: tuple[ServiceLabel, ...] = ()
    scrapers: Scrapers = Scrapers()
    recorded: dict[str, Unit] = {}
    readings: tuple[PrometheusMetricDefinition, ...] = ()
    requests: tuple[Requests, ...] = ()
    calls: tuple[CallMetricDefinition, ...] = ()
    services: dict[str, ConfiguredServiceFacts] = {}

    @model_validator(mode="after")
    def _one_unit(self) -> Self:
        units: dict[str, str] = dict(self.recorded)
        for reading in self.readings:
            unit = units.setdefault(reading.metric, reading.unit)
            if unit != reading.unit:
                raise ValueError(f"{reading.metric} is in {unit} and in {reading.unit}; give it one unit")
        return self

    @property
    def naming(self) -> Naming:
        """The rules for deriving a series' service from its labels."""
        return Naming(self.labels, self.scrapers)

    @property
    def metrics(self) -> frozenset[str]:
        """All metrics that are defined."""
        of_requests = (metric for each in self.requests for metric in each.metrics)
        return frozenset((*self.recorded, *(reading.metric for reading in self.readings), *of_requests))

    @property
    def names(self) -> frozenset[str]:
        """The names of the metrics that the definitions use, except those in `requests`."""
        return frozenset((*self.recorded, *(name for reading in self.readings for name in reading.names)))

    def list_available(
        self, names: Set[str] | None, naming: Naming | None = None
    ) -> tuple[PrometheusMetricDefinition, ...]:
        """Return the definitions for which a server has data.

        Args:
            names: The metric names on the server, or None if it does not list them.
            naming: The rules for deriving a service, if they differ from those of the definitions.
        """
        found = [each for each in self.readings if names is None or not names.isdisjoint(each.names)]
        return (*found, *(reading for each in self.requests for reading in each.readings(names, naming or self.naming)))

    def list_available_dotted(self, spelling: Spelling, naming: Naming) -> tuple[PrometheusMetricDefinition, ...]:
        """Return the definitions for which a server has data under dotted names, rewritten to use those names."""
        return tuple(each.apply_spelling(spelling) for each in self.list_available(spelling.metrics.keys(), naming))

    def before(self, other: Queries) -> Queries:
        """Merge these definitions with `other`. These definitions take precedence.

        Raises:
            ValueError: The two sets of definitions give a metric different units.
        """
        return Queries(
            labels=self.labels or other.labels,
            scrapers=self.scrapers,
            recorded={**other.recorded, **self.recorded},
            readings=(*self.readings, *other.readings),
            requests=(*self.requests, *other.requests),
            calls=(*self.calls, *other.calls),
            services={**other.services, **self.services},
        )


def load_queries(path: FileSource | None = None) -> Queries:
    """Load the built-in and user-supplied queries. The user's queries take precedence.

    Raises:
        QueriesError: The file cannot be read, is not TOML, or has an invalid key or value.
    """
    shipped = load_toml(_FILE, Queries)
    if path is None:
        return shipped
    file = TomlFile.read(path, QueriesError, setting="IC_PROMETHEUS_QUERIES", docs="docs/integrations/prometheus.md")
    own = file.validate_as(Queries)
    if not own.labels:  # labels of one's own count as they are written, unless the file also names scrapers
        scrapers = own.scrapers if "scrapers" in own.model_fields_set else shipped.scrapers
        own = own.model_copy(update={"labels": shipped.labels, "scrapers": scrapers})
    if own.replace:
        return own
    try:
        return own.before(shipped)
    except ValidationError as error:
        raise file.mistake(*explain_validation_error(error, Queries, file.content)) from None
