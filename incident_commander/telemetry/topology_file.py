"""Reads the calls between services from a TOML file, for dependencies that no telemetry source reports."""

from itertools import pairwise, product
from pathlib import Path
from typing import Annotated

from pydantic import BeforeValidator, StringConstraints, field_validator

from ..domain.base import ServiceName, Value
from ..domain.files.toml import TomlFile
from ..domain.telemetry import Service, Topology
from .prometheus.queries import Facts
from .source import LastSeen, SourceMisconfigured, SourceState

_ARROW = "->"
_Texts = Annotated[
    tuple[Annotated[str, StringConstraints(min_length=1, pattern=r"^[^\x00]*$")], ...],
    BeforeValidator(lambda value: (value,) if isinstance(value, str) else value),
]


class TopologyFileError(SourceMisconfigured):
    """The topology file is invalid. The message gives the file and the entry, and says what to do."""


class ServiceFacts(Facts):
    """The facts about a service that only the topology file may state.

    Attributes:
        logs: Glob patterns of the service's log files. A relative pattern starts in the folder of the topology file.
        journal: The systemd units whose journal entries belong to the service.
    """

    logs: _Texts = ()
    journal: _Texts = ()


class _Written(Value):
    """The contents of the topology file.

    Attributes:
        calls: Entries of the form `caller -> callee`. Names may be comma-separated lists, and arrows may be chained.
        services: Facts about services, keyed by service name.
    """

    calls: tuple[str, ...] = ()
    services: dict[str, ServiceFacts] = {}

    @field_validator("calls")
    @classmethod
    def _named(cls, calls: tuple[str, ...]) -> tuple[str, ...]:
        for call in calls:
            names = _names(call)
            if len(names) < 2 or not all(name for several in names for name in several):
                raise ValueError(f'{call!r} is not a valid call; write it as "checkout -> accounts, mailer"')
        return calls


class TopologyFile:
    """A topology source that reads its file once, on construction. Implements `TopologyPort` and `Source`.

    Attributes:
        folder: The absolute path of the folder that contains the file.
        services: The `[services.NAME]` tables of the file, keyed by service name.

    Raises:
        TopologyFileError: The file cannot be read, is not TOML, or has an invalid entry.
    """

    def __init__(self, path: Path) -> None:
        self._last = LastSeen(f"topology file {path.name}", is_file=True)
        written = _read(path)
        self.folder = path.absolute().parent
        self.services = written.services
        calls = dict.fromkeys(
            (ServiceName(caller), ServiceName(callee))
            for call in written.calls
            for callers, callees in pairwise(_names(call))
            for caller, callee in product(callers, callees)
            if caller != callee
        )
        names = dict.fromkeys((*written.services, *(name for call in calls for name in call)))
        facts = {name: written.services.get(name, ServiceFacts()) for name in names}
        self._topology = Topology(
            services=tuple(Service(name=ServiceName(name), kind=of.kind, tier=of.tier) for name, of in facts.items()),
            calls=tuple(calls),
            source=self._last.state.name,
        )
        self._last.note("ok", f"{len(calls)} calls between {len(names)} services")

    async def topology(self) -> Topology:
        """Return the services and calls that the file defines."""
        return self._topology

    def seen(self) -> SourceState:
        """Return the state that was recorded when the file was read."""
        return self._last.state

    async def check(self) -> SourceState:
        """Return the recorded state. The file is not read again."""
        return self.seen()

    async def close(self) -> None:
        """Do nothing, because there are no connections to close."""


def _read(path: Path) -> _Written:
    file = TomlFile.read(path, TopologyFileError, setting="IC_TOPOLOGY_FILE", docs="docs/integrations/telemetry.md")
    return file.validated(_Written)


def _names(call: str) -> list[list[str]]:
    """Split a call entry at its arrows, and return the list of names in each part."""
    return [[name.strip() for name in side.split(",")] for side in call.split(_ARROW)]
