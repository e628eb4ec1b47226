"""Keeps a worker's language model in sync with the saved settings."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from incident_commander.core.configuration.section_group import ChosenVersions
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.incidents.stage_context import load_record

from .investigations import request_investigations
from .saved import AI_RESOURCE_SETTINGS, SAVED_MODEL, SavedModel

if TYPE_CHECKING:
    from incident_commander.llm.ai_services import AiServices
    from incident_commander.llm.model_catalogue import EndOfLifeCheck

RETIRED_SECONDS = 300.0
"""How long the clients of a replaced model stay open. It sends nothing, but a call may still wait for its answer."""


@dataclass(frozen=True, slots=True)
class _Clients:
    services: AiServices
    end_of_life: EndOfLifeCheck | None

    @classmethod
    def of(cls, database: Database, settings: Settings) -> _Clients:
        """Create the clients without calling a model. This blocks, because their libraries load slowly."""
        from incident_commander.llm.ai_services import AiServices, AiSettings
        from incident_commander.llm.model_catalogue import EndOfLifeCheck

        services = AiServices(database, AiSettings.of(settings))
        return cls(services, EndOfLifeCheck.of(settings) if settings.ai == "aws" else None)

    def close(self) -> None:
        self.services.close()
        if self.end_of_life is not None:
            self.end_of_life.close()


class LiveModel:
    """The model that is configured by environment variables, or else the one that is saved on the Setup page.

    Attributes:
        settings: The settings from the environment, combined with the saved model.
        saved: The saved model, if it is in effect.

    Raises:
        BadSettings, ModelsError, PricesError: The model in the environment variables is invalid.
    """

    def __init__(self, database: Database, settings: Settings) -> None:
        self._database, self._configured = database, settings
        self.settings = settings
        self.saved: SavedModel | None = None
        self._clients = _Clients.of(database, settings) if _is_usable(settings) else None
        self._chosen: SavedModel | None = None
        self._switching = asyncio.Lock()
        self._listeners: list[Callable[[], None]] = []
        self._prepared: _Clients | None = None

    @property
    def services(self) -> AiServices | None:
        """The AI services, or None if no model is connected."""
        return self._clients.services if self._clients else None

    @property
    def end_of_life(self) -> EndOfLifeCheck | None:
        """The check for Bedrock models that are nearing their end of life, or None if Bedrock is not used."""
        return self._clients.end_of_life if self._clients else None

    def follow(self, listener: Callable[[], None]) -> None:
        """Call a function now, and whenever a model is connected, replaced or disconnected."""
        self._listeners.append(listener)
        listener()

    def resting(self) -> tuple[str, ...]:
        """Return the services whose most recent call failed."""
        return self.services.reasoner.list_failing_services() if self.services else ()

    async def use(self, chosen: ChosenVersions) -> None:
        """Switch to the saved model. The previous one is sent nothing more, even if this raises an error."""
        async with self._switching:
            self._chosen = SAVED_MODEL.find(chosen.settings)
            if self._chosen != self.saved:
                if self._clients is not None:
                    self._clients.services.reasoner.disconnect()
                await self._connect(self._configured)

    async def use_resources(self, chosen: ChosenVersions) -> None:
        """Switch to another guardrail, memory or knowledge base. Calls that have started are finished."""
        async with self._switching:
            if chosen.changed:
                await self._connect(self._configured.with_values_of(chosen.settings, AI_RESOURCE_SETTINGS))

    async def _connect(self, configured: Settings) -> None:
        if self._clients is not None:
            asyncio.get_running_loop().call_later(RETIRED_SECONDS, self._clients.close)
        self._configured, saved = configured, self._chosen
        settings, clients = saved.apply_to(configured) if saved else configured, None
        try:
            if _is_usable(settings):
                clients = await asyncio.to_thread(_Clients.of, self._database, settings)
        finally:
            self.settings, self.saved = (settings, saved) if clients else (configured, None)
            self._clients = clients
            for listener in self._listeners:
                listener()

    async def prepare(self) -> None:
        """Load what a newly connected model needs, so that the first incident does not wait for it."""
        if (clients := self._clients) is None or clients is self._prepared:
            return
        await clients.services.open()
        self._prepared = clients
        if clients.end_of_life is not None:
            await clients.end_of_life.look()
        await clients.services.warm()

    async def retry_unanswered(self) -> None:
        """Request a new investigation of each open incident to which an earlier model gave no answer.

        The request is made once for each incident and saved model. Only the leader calls this method.
        """
        if (model := self.saved) is None:
            return
        async with self._database.read() as unit:
            incidents = await unit.incidents.unfinished(practice=False)
        unanswered = []
        for incident in incidents:
            earlier = (await load_record(self._database, incident.id)).model_investigations
            if earlier and earlier[-1].ended and not earlier[-1].has_answer:
                unanswered.append(incident.id)
        await request_investigations(self._database, unanswered, f"model/{model.id}", "a model was connected")

    def close(self) -> None:
        if self._clients is not None:
            self._clients.close()


def _is_usable(settings: Settings) -> bool:
    """Return whether a model is set. It must not run without a guardrail whose setting is merely invalid."""
    return settings.ai != "off" and settings.switched_off("ai_guardrail") is None
