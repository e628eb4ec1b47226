"""Stores the settings that admins save, encrypted with the installation's key."""

from dataclasses import dataclass, field, fields, replace
from typing import Literal, TypeVar
from urllib.parse import urlencode, urlsplit

from pydantic import BaseModel, SecretStr, StrictBool

from incident_commander.core.access.alert_secret import ALERT_SECRET
from incident_commander.core.health import SETUP_PATH, HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.encrypted import EncryptedKey, EncryptedValues, Unreadable
from incident_commander.core.store.keys import NoneIfDamaged, ValueKey
from incident_commander.oncall.channels import Channel
from incident_commander.oncall.routes.routing_file import RoutingError, RoutingFile
from incident_commander.oncall.routes.stored import UNREADABLE, read_routes
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from incident_commander.telemetry.topology_file import Statements

Part = Literal["metrics", "notifications", "services", "routes", "ai"]
Provider = Literal["aws", "anthropic", "openai"]
T = TypeVar("T")

_UNREADABLE: dict[Part, str] = {
    "metrics": "The saved Prometheus connection cannot be decrypted, so it is not used. Enter it again.",
    "notifications": "The saved notification channels cannot be decrypted, so they are not notified. Add them again.",
    "services": "The saved corrections to the services cannot be decrypted, so they are not used. Enter them again.",
    "routes": UNREADABLE,
    "ai": "The saved language model cannot be decrypted, so it is not used. Connect it again.",
}


@dataclass(frozen=True, slots=True)
class SavedPrometheus:
    """A saved Prometheus URL and at most one kind of credentials. `basic_auth` has the form `user:password`.

    Only `config apply` sets `headers` and `sigv4`.
    """

    url: str
    token: str = field(default="", repr=False)
    basic_auth: str = field(default="", repr=False)
    headers: dict[str, str] = field(default_factory=dict, repr=False)
    sigv4: str = ""

    def source(self, settings: Settings) -> PrometheusSource:
        """Create the telemetry source. It never uses the credentials that are configured for IC_PROMETHEUS_URL."""
        match, queries = settings.prometheus_match, settings.find_file("prometheus_queries")
        headers = tuple(self.headers.items())
        at = PrometheusAt(
            self.url, self.token, self.basic_auth, headers, match, queries, sigv4=self.sigv4, is_saved=True
        )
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
class SavedModel:
    """A saved language model: an endpoint with its key, or a region of Amazon Bedrock.

    Attributes:
        url, query: The endpoint's base URL, and its query parameters, which may contain a secret.
        id: Differs each time that a model is saved, so that every worker connects again.
        model_ids: The Bedrock models that replace the built-in ones, unless IC_MODEL_IDS names others.
    """

    provider: Provider
    url: str = ""
    model: str = ""
    key: str = field(default="", repr=False)
    query: dict[str, str] = field(default_factory=dict, repr=False)
    region: str = ""
    id: str = ""
    model_ids: dict[str, str] = field(default_factory=dict)

    @property
    def name(self) -> str:
        """The model and its place, without secrets."""
        if self.provider == "aws":
            return f"Amazon Bedrock in {self.region or 'the default region'}"
        return f"{self.model or 'the model'} at {urlsplit(self.url).netloc}"

    def apply_to(self, settings: Settings) -> Settings:
        """Return the settings with this model. The key in IC_AI_API_KEY is never used for it."""
        if self.model_ids:
            settings = settings.with_saved({"model_ids": self.model_ids | settings.model_ids})
        return settings.with_saved(
            {
                "ai": self.provider,
                "ai_base_url": f"{self.url}?{urlencode(self.query)}" if self.query else self.url,
                "ai_model": self.model,
                "ai_api_key": SecretStr(self.key) if self.key else None,
                "ai_region": settings.ai_region or self.region,
            }
        )


@dataclass(frozen=True, slots=True)
class Saved:
    """The saved settings that are in effect, and the settings that are stored but cannot be read.

    Attributes:
        text_in_messages: Whether messages may contain the model's own text, or None if no answer is in effect.
    """

    prometheus: SavedPrometheus | None = None
    channels: tuple[SavedChannel, ...] = ()
    unreadable: tuple[Part, ...] = ()
    services: Statements = field(default_factory=Statements)
    model: SavedModel | None = None
    text_in_messages: bool | None = None

    def with_model(self, settings: Settings) -> Settings:
        """Return the settings with the saved model, if there is one."""
        return self.model.apply_to(settings) if self.model else settings

    def problems(self) -> tuple[HealthRow, ...]:
        """A health row for each saved setting that cannot be read."""
        return tuple(build_setting_problem_row(part, _UNREADABLE[part]) for part in self.unreadable)


@dataclass(frozen=True, slots=True)
class SavedWithRoutes(Saved):
    """The saved settings with the on-call routes, which are slow to read. Routing cannot be built from less."""

    routes: RoutingFile | None = field(default=None, repr=False)
    requires_alert_secret: bool = False


def build_setting_problem_row(part: Part, detail: str) -> HealthRow:
    """Return the health row for a saved setting that cannot be used."""
    return HealthRow(name=f"saved {part}", state="down", detail=detail, link=f"{SETUP_PATH}#{part}")


class _TextInMessages(BaseModel):
    is_allowed: NoneIfDamaged[StrictBool] = None


NOTHING_SAVED = SavedWithRoutes()
_PROMETHEUS = EncryptedKey("saved/metrics", SavedPrometheus)
_CHANNELS = EncryptedKey("saved/notifications", tuple[SavedChannel, ...])
_SERVICES = EncryptedKey("saved/services", Statements)
_MODEL = EncryptedKey("saved/ai", SavedModel)
_TEXT_IN_MESSAGES = ValueKey("saved/model text in messages", _TextInMessages)


async def load_saved(database: Database, settings: Settings) -> Saved:
    """Read the saved settings in a separate transaction."""
    async with database.read(urgent=True) as unit:
        return await SavedValues(database, unit).read(settings)


async def load_saved_with_routes(database: Database, settings: Settings) -> SavedWithRoutes:
    """Read the saved settings, and the saved on-call routes unless a routes file takes precedence."""
    others = await load_saved(database, settings)
    async with database.read(urgent=True) as unit:
        secret = await unit.values.get(ALERT_SECRET)
    saved = SavedWithRoutes(
        **{each.name: getattr(others, each.name) for each in fields(others)},
        requires_alert_secret=secret is not None and secret.is_required,
    )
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
        self._values, self._plain = EncryptedValues(database, unit), unit.values

    async def read(self, settings: Settings) -> Saved:
        """Return the saved settings, except those that environment variables override."""
        unreadable: list[Part] = []

        async def part(name: Part, key: EncryptedKey[T], *, is_overridden: bool = False) -> T | None:
            if is_overridden:
                return None
            try:
                return await self._values.get(key)
            except Unreadable:
                unreadable.append(name)
                return None

        prometheus = await part("metrics", _PROMETHEUS, is_overridden=settings.is_set("prometheus_url"))
        channels = await part("notifications", _CHANNELS, is_overridden=settings.is_set("notify_urls"))
        services = await part("services", _SERVICES)
        model = await part("ai", _MODEL, is_overridden=settings.is_given("ai"))
        text = None if settings.is_given("ai_text_in_messages") else await self._plain.get(_TEXT_IN_MESSAGES)
        return Saved(
            prometheus,
            channels or (),
            tuple(unreadable),
            services or Statements(),
            model=model,
            text_in_messages=None if text is None else text.is_allowed is True,
        )

    async def put_model(self, model: SavedModel | None) -> None:
        """Replace or remove the language model."""
        await self._values.put(_MODEL, model)

    async def put_text_in_messages(self, is_allowed: bool | None) -> None:
        """Store whether messages may contain the model's own text. None removes the answer."""
        if is_allowed is None:
            await self._plain.delete(_TEXT_IN_MESSAGES)
        else:
            await self._plain.put(_TEXT_IN_MESSAGES, _TextInMessages(is_allowed=is_allowed))

    async def put_prometheus(self, prometheus: SavedPrometheus | None) -> None:
        """Replace or remove the Prometheus connection."""
        await self._values.put(_PROMETHEUS, prometheus)

    async def put_channels(self, channels: tuple[SavedChannel, ...]) -> None:
        """Replace all notification channels."""
        await self._values.put(_CHANNELS, channels or None)

    async def put_services(self, services: Statements) -> None:
        """Replace what admins have stated about the services. Raises ValueError if it could not be read back."""
        await self._values.put(_SERVICES, Statements.model_validate(services.model_dump()))
