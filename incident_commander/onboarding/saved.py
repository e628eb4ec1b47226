"""Stores the settings that admins save, encrypted with the installation's key."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Literal, TypeVar

from pydantic import TypeAdapter

from ..domain.health import SETUP_PATH, HealthRow
from ..domain.settings import Settings
from ..paging.channels import Channel
from ..paging.routes.routing_file import RoutingError, RoutingFile
from ..paging.routes.stored import UNREADABLE, read_routes
from ..store import Database, Unit
from ..store.encrypted import EncryptedValues, Unreadable
from ..telemetry.prometheus import PrometheusAt, PrometheusSource
from ..telemetry.topology_file import Statements

Part = Literal["metrics", "notifications", "services", "routes"]
T = TypeVar("T")

_UNREADABLE: dict[Part, str] = {
    "metrics": "The saved Prometheus connection cannot be decrypted, so it is not used. Enter it again.",
    "notifications": "The saved notification channels cannot be decrypted, so they are not notified. Add them again.",
    "services": "The saved corrections to the services cannot be decrypted, so they are not used. Enter them again.",
    "routes": UNREADABLE,
}


@dataclass(frozen=True, slots=True)
class SavedPrometheus:
    """A saved Prometheus URL and at most one kind of credentials. `basic_auth` has the form `user:password`."""

    url: str
    token: str = field(default="", repr=False)
    basic_auth: str = field(default="", repr=False)

    def source(self, settings: Settings) -> PrometheusSource:
        """Create the telemetry source. It never uses the credentials that are configured for IC_PROMETHEUS_URL."""
        match, queries = settings.prometheus_match, settings.prometheus_queries
        at = PrometheusAt(self.url, self.token, self.basic_auth, match=match, queries=queries, is_saved=True)
        return PrometheusSource(at)


@dataclass(frozen=True, slots=True)
class SavedChannel:
    """A saved Apprise URL and its display name. `service` is the kind of channel, such as `Slack`."""

    name: str
    service: str
    url: str = field(repr=False)

    def channel(self) -> Channel:
        """Create the notification channel. Raises BadChannel if Apprise does not support the URL."""
        channel = Channel(self.url)
        channel.name = self.name
        return channel


@dataclass(frozen=True, slots=True)
class Saved:
    """The saved settings that are in effect, and the settings that are stored but cannot be read.

    Attributes:
        routes: The saved on-call routes. Only `load_saved_with_routes` reads them.
    """

    prometheus: SavedPrometheus | None = None
    channels: tuple[SavedChannel, ...] = ()
    unreadable: tuple[Part, ...] = ()
    services: Statements = field(default_factory=Statements)
    routes: RoutingFile | None = field(default=None, repr=False)

    def problems(self) -> tuple[HealthRow, ...]:
        """A health row for each saved setting that cannot be read."""
        return tuple(problem_row(part, _UNREADABLE[part]) for part in self.unreadable)


def problem_row(part: Part, detail: str) -> HealthRow:
    """Return the health row for a saved setting that cannot be used."""
    return HealthRow(name=f"saved {part}", state="down", detail=detail, link=f"{SETUP_PATH}#{part}")


NOTHING_SAVED = Saved()
_PROMETHEUS = TypeAdapter(SavedPrometheus)
_CHANNELS = TypeAdapter(tuple[SavedChannel, ...])


async def load_saved(database: Database, settings: Settings) -> Saved:
    """Read the saved settings in a separate transaction."""
    async with database.read(urgent=True) as unit:
        return await SavedValues(database, unit).read(settings)


async def load_saved_with_routes(database: Database, settings: Settings) -> Saved:
    """Read the saved settings, and the saved on-call routes unless a routes file takes precedence."""
    saved = await load_saved(database, settings)
    if settings.notify_file is not None:
        return saved
    async with database.read(urgent=True) as unit:
        stored = await read_routes(database, unit)
    try:
        return replace(saved, routes=stored.routes())
    except RoutingError:
        return replace(saved, unreadable=(*saved.unreadable, "routes"))


class SavedValues:
    """Reads and writes the saved settings in one transaction. A URL and its credentials are encrypted as one value."""

    def __init__(self, database: Database, unit: Unit) -> None:
        self._values = EncryptedValues(database, unit)

    async def read(self, settings: Settings) -> Saved:
        """Return the saved settings, except those that environment variables override."""
        unreadable: list[Part] = []

        async def part(name: Part, parse: Callable[[bytes], T]) -> T | None:
            try:
                return await self._values.get(f"saved/{name}", parse)
            except Unreadable:
                unreadable.append(name)
                return None

        prometheus = None if settings.prometheus_url else await part("metrics", _PROMETHEUS.validate_json)
        channels = None if settings.notify_urls else await part("notifications", _CHANNELS.validate_json)
        services = await part("services", Statements.model_validate_json)
        return Saved(prometheus, channels or (), tuple(unreadable), services or Statements())

    async def put_prometheus(self, prometheus: SavedPrometheus | None) -> None:
        """Replace or remove the Prometheus connection."""
        await self._values.put("saved/metrics", _PROMETHEUS.dump_json(prometheus) if prometheus else None)

    async def put_channels(self, channels: tuple[SavedChannel, ...]) -> None:
        """Replace all notification channels."""
        await self._values.put("saved/notifications", _CHANNELS.dump_json(channels) if channels else None)

    async def put_services(self, services: Statements) -> None:
        """Replace what admins have stated about the services. Raises ValueError if it could not be read back."""
        checked = Statements.model_validate(services.model_dump())
        await self._values.put("saved/services", checked.model_dump_json().encode())
