"""Reads what a person states about services and their calls. These statements take precedence over discovery."""

from collections.abc import Iterable, Mapping
from itertools import pairwise, product
from typing import Annotated

from pydantic import BeforeValidator, Field, JsonValue, StringConstraints, field_validator, model_validator

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile
from incident_commander.core.telemetry import Machine, Service, Topology
from incident_commander.core.texts.wording import format_count

from .log_files.time_formats import TimeFormat
from .log_files.time_zones import find_named_zone
from .prometheus.queries import ConfiguredServiceFacts
from .source import LastSeen, SourceMisconfigured, SourceState, TrackedSource

_ARROW = "->"
_Text = Annotated[str, StringConstraints(min_length=1, pattern=r"^[^\x00]*$")]
_ONE_OR_LIST = BeforeValidator(lambda value: (value,) if isinstance(value, str | dict) else value)
_Texts = Annotated[tuple[_Text, ...], _ONE_OR_LIST]


class TopologyFileError(SourceMisconfigured):
    """The topology file is invalid. The message gives the file and the entry, and says what to do."""


class StatedService(ConfiguredServiceFacts):
    """What a person states about a service.

    Attributes:
        runs_on: The names of the service's machines.
        aliases: Other names and addresses that mean this service, such as a scrape job or a probed URL.
    """

    runs_on: _Texts = ()
    aliases: _Texts = ()


class LogPattern(Value):
    """Some log files, written as a glob pattern or as a table.

    Attributes:
        path: A glob pattern. A relative pattern starts in the folder of the topology file.
        time_zone: The zone of the times that do not state one.
        time_format: The format of the timestamps, in the notation of strftime.
    """

    path: _Text
    time_zone: str | None = None
    time_format: TimeFormat | None = None

    @model_validator(mode="before")
    @classmethod
    def _from_pattern(cls, written: object) -> object:
        return {"path": written} if isinstance(written, str) else written

    @field_validator("time_zone")
    @classmethod
    def _known(cls, name: str | None) -> str | None:
        if name is not None and find_named_zone(name) is None:
            raise ValueError(f"{name!r} is not a known time zone; use a name such as 'Europe/Berlin' or 'UTC'")
        return name


class ServiceFacts(StatedService):
    """The facts about a service that only the topology file may state.

    Attributes:
        logs: The service's log files.
        journal: The systemd units whose journal entries belong to the service.
    """

    logs: Annotated[tuple[LogPattern, ...], _ONE_OR_LIST] = ()
    journal: _Texts = ()


class Statements(Value):
    """What a person states about the topology.

    Attributes:
        calls: Entries of the form `caller -> callee`. Names may be comma-separated lists, and arrows may be chained.
        not_calls: Calls that do not exist, although they were discovered. The entries have the same form.
        not_services: Names in the telemetry that are not services.
        services: Facts about services, keyed by service name.
    """

    calls: tuple[str, ...] = ()
    not_calls: tuple[str, ...] = ()
    not_services: _Texts = ()
    services: Mapping[str, StatedService] = Field(default_factory=dict)

    @field_validator("calls", "not_calls")
    @classmethod
    def _check_call_names(cls, calls: tuple[str, ...]) -> tuple[str, ...]:
        for call in calls:
            names = _names(call)
            if len(names) < 2 or not all(name for several in names for name in several):
                raise ValueError(f'{call!r} is not a valid call; write it as "checkout -> accounts, mailer"')
        return calls

    @field_validator("services")
    @classmethod
    def _unambiguous(cls, services: Mapping[str, StatedService]) -> Mapping[str, StatedService]:
        meant = {name.lower(): name for name in services}
        for name, alias in ((name, alias) for name, facts in services.items() for alias in facts.aliases):
            if (other := meant.setdefault(alias.lower(), name)) != name:
                raise ValueError(f"{alias!r} means both {other} and {name}; remove it from one of them")
        return services

    def topology(self, source: str) -> Topology:
        """Return the statements as a topology. `source` says where they were made."""
        calls = _calls(self.calls)
        names = dict.fromkeys((*self.services, *(name for call in calls for name in call)))
        facts = {ServiceName(name): self.services.get(name, StatedService()) for name in names}
        return Topology(
            services=tuple(
                Service(name=name, kind=of.kind, tier=of.tier, runs_on=of.runs_on, aliases=of.aliases)
                for name, of in facts.items()
            ),
            calls=calls,
            machines=tuple(Machine(name=name) for of in facts.values() for name in of.runs_on),
            not_services=self.not_services,
            not_calls=_calls(self.not_calls),
            is_stated=True,
            source=source,
        )


class _Written(Statements):
    """The contents of the topology file."""

    services: Mapping[str, ServiceFacts] = Field(default_factory=dict)


class TopologyFile(TrackedSource):
    """A source that reads its file once, on construction. Implements `TopologyPort`, `NamesPort` and `Source`.

    Args:
        last_good: An earlier result of `dump_statements`, which is used instead of the file.

    Attributes:
        folder: The absolute path of the folder that contains the file.
        services: The `[services.NAME]` tables of the file, keyed by service name.
        stated: The topology that the file defines.

    Raises:
        TopologyFileError: The file cannot be read, is not TOML, or has an invalid entry.
    """

    def __init__(self, path: FileSource, last_good: JsonValue = None) -> None:
        self._last = LastSeen(f"topology file {path.name}", is_file=True)
        self._written = written = _load(path) if last_good is None else _Written.model_validate(last_good)
        self.folder = path.parent.absolute()
        self.services = written.services
        self.stated = stated = written.topology(self._last.state.name)
        self._last.note(
            "ok", f"{format_count(len(stated.calls), 'call')} between {format_count(len(stated.services), 'service')}"
        )

    def dump_statements(self) -> JsonValue:
        """Return what the file states about the services as JSON, without their log files and journal units."""
        return self._written.model_dump(mode="json", exclude={"services": {"__all__": {"logs", "journal"}}})

    async def topology(self) -> Topology:
        return self.stated

    async def service_names(self) -> Topology:
        return self.stated

    async def check(self) -> SourceState:
        """Return the recorded state. The file is not read again."""
        return self.get_state()


def _load(path: FileSource) -> _Written:
    file = TomlFile.read(path, TopologyFileError, setting="IC_TOPOLOGY_FILE", docs="docs/integrations/telemetry.md")
    return file.validate_as(_Written)


def _calls(entries: Iterable[str]) -> tuple[tuple[ServiceName, ServiceName], ...]:
    pairs = (pair for entry in entries for sides in pairwise(_names(entry)) for pair in product(*sides))
    return tuple(dict.fromkeys((ServiceName(one), ServiceName(other)) for one, other in pairs if one != other))


def _names(call: str) -> list[list[str]]:
    """Split a call entry at its arrows, and return the list of names in each part."""
    return [[name.strip() for name in side.split(",")] for side in call.split(_ARROW)]
