"""The event handlers of the panel "Ask about this incident"."""

import contextlib
import logging

import reflex as rx
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.llm.questions import Exchange
from incident_commander.core.store import DatabaseClosed, UnknownIncident
from incident_commander.demo.replay.recording import UnreadableRecording
from incident_commander.incidents.backtest.folder import UnknownBacktest
from incident_commander.web.ui.operator import CALLER
from incident_commander.web.ui.services import NotRunning, get_running_services
from incident_commander.web.views.incident.conversations import MAX_STORED_QUESTIONS, Asker, localise_exchange
from incident_commander.web.views.pages.address import PageAddress

from ...operator import Form

log = logging.getLogger(__name__)

_UNREADABLE = (NotRunning, UnknownIncident, UnreadableRecording, UnknownBacktest)


class AskState(rx.State):
    """One viewer's conversation about the incident named `about`.

    Attributes:
        trouble: Why the last question could not be answered, or why the conversation could not be loaded.
    """

    about: str = ""
    exchanges: list[Exchange] = []
    trouble: str = ""
    _key: str = ""

    @rx.event()
    async def look(self) -> None:
        """Show the caller's conversation. This handler runs on page load, after navigation and after a reconnect."""
        name, asker = PageAddress.of(self.router.url.path, {}).incident, Asker.of(CALLER.get())
        self._switch(name, asker)
        if asker.conversation(name):
            with contextlib.suppress(*_UNREADABLE, DatabaseClosed, SQLAlchemyError):  # the page reports these itself
                self.exchanges = await _history(name, asker)

    @rx.event(background=True)
    async def ask(self, form: Form) -> None:
        """Answer a question from stored data.

        If the caller has the responder role or higher, also ask a language model. Model calls incur a cost.
        """
        name, asker = str(form.get("incident"))[:200], Asker.of(CALLER.get())
        async with self:
            self._switch(name, asker)
        asked = ""
        try:
            data = await get_running_services().live.pages.incident(name, asker.within, is_signed_in=asker.is_signed_in)
            answers = get_running_services().operations.conversations.ask(data, asker, str(form.get("question", "")))
            async with contextlib.aclosing(answers):
                async for exchange in answers:
                    async with self:
                        if (self.about, self._key) == (name, asker.key):
                            self._show(localise_exchange(exchange, data), is_new=not asked)
                    asked = exchange.id
        except _UNREADABLE as error:
            trouble = f"The question could not be answered: {error}"
        except DatabaseClosed, SQLAlchemyError:
            log.exception("incident=<%s> | a question could not be answered", name)
            trouble = "The question could not be answered, because the database is not available."
        else:
            return
        async with self:
            self.trouble, self.exchanges = trouble, [each for each in self.exchanges if each.id != asked]

    @rx.event()
    async def clear(self, form: Form) -> None:
        """Delete the caller's conversation."""
        try:
            await get_running_services().operations.conversations.clear(
                str(form.get("incident"))[:200], Asker.of(CALLER.get())
            )
        except NotRunning, DatabaseClosed, SQLAlchemyError:
            self.trouble = "The conversation could not be cleared. Try again in a moment."
        else:
            self.exchanges, self.trouble = [], ""

    def _switch(self, name: str, asker: Asker) -> None:
        self.trouble = ""
        if (self.about, self._key) != (name, asker.key):
            self.about, self._key, self.exchanges = name, asker.key, []

    def _show(self, exchange: Exchange, *, is_new: bool) -> None:
        shown = [exchange if each.id == exchange.id else each for each in self.exchanges]
        self.exchanges = [*shown, exchange][-MAX_STORED_QUESTIONS:] if is_new else shown


async def _history(name: str, asker: Asker) -> list[Exchange]:
    exchanges = await get_running_services().operations.conversations.history(name, asker)
    if not exchanges:
        return []
    data = await get_running_services().live.pages.incident(name, asker.within, is_signed_in=asker.is_signed_in)
    return [localise_exchange(each, data) for each in exchanges]
