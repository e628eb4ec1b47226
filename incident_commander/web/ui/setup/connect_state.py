"""The event handlers of the form that connects a system. The connection fields are never stored in a Reflex state."""

import reflex as rx

from incident_commander.core.base import Value
from incident_commander.core.entries import NotSaved
from incident_commander.core.health import HealthRow
from incident_commander.platforms.connecting import ConnectionField, ConnectionQuestion, ConnectionStep
from incident_commander.web.setup.systems import SystemConnections, read_answers
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.pages.address import MAX_PARAMETER_LENGTH

from ..hosting.links import find_server_url
from ..operator import CALLER, Form, handle_form, refresh_on_success
from .state import SetupState

CHOOSE, INSTRUCT, CONNECT = "choose system", "instruct system", "connect system"
TEST, DISCONNECT, REPLACE_KEYS = "test system", "toast:disconnect system", "toast:replace keys"
_NO_QUESTION = ConnectionQuestion(sentence="", shown="", agreement="", answer="")


class ConnectionForm(Value):
    """The open form. `platform` is empty if none is open.

    Attributes:
        options: The option fields. Their defaults are the answers for which the instructions were built.
        is_choosing: Whether the options are being entered. Otherwise, the instructions and `fields` are shown.
    """

    platform: str = ""
    title: str = ""
    options: tuple[ConnectionField, ...] = ()
    is_choosing: bool = False
    steps: tuple[ConnectionStep, ...] = ()
    fields: tuple[ConnectionField, ...] = ()
    question: ConnectionQuestion = _NO_QUESTION


class ConnectState(SetupState):
    """The form that an admin has open, the checks of their last test, and the kind of system that they last used."""

    connection: ConnectionForm = ConnectionForm()
    checks: list[HealthRow] = []
    last_platform: str = ""

    @handle_form(CHOOSE)
    async def choose(self, operations: Operations, by: str, form: Form) -> str:
        """Open the form for a kind of system."""
        async with self:
            self.last_platform = form["platform"][:MAX_PARAMETER_LENGTH]
        await _open_form(self, operations, form["platform"])
        return ""

    @handle_form(INSTRUCT)
    async def instruct(self, operations: Operations, by: str, form: Form) -> str:
        """Show the instructions for the entered options."""
        shown = self.connection
        answers = read_answers(shown.options, form)
        steps = await _build_systems(self, operations).build_instructions(shown.platform, answers)
        options = tuple(field.updated({"default": answers[field.name]}) for field in shown.options)
        async with self:
            self.connection = shown.updated({"options": options, "is_choosing": False, "steps": tuple(steps)})
        return ""

    @rx.event()
    def change_options(self) -> None:
        self.connection = self.connection.updated({"is_choosing": True, "question": _NO_QUESTION})

    @rx.event()
    def cancel(self) -> None:
        self.connection = ConnectionForm()

    @handle_form(CONNECT)
    async def connect(self, operations: Operations, by: str, form: Form) -> str:
        """Test the entered system, and save it or ask the connector's question."""
        shown = self.connection
        options = {field.name: field.default for field in shown.options}
        tested = await _build_systems(self, operations).connect(shown.platform, {**form, **options})
        if isinstance(tested, ConnectionQuestion):
            if tested == shown.question:
                raise NotSaved("Nothing was saved. Compare the two values, and select the checkbox if they match.")
            async with self:
                self.connection = self.connection.updated({"question": tested})
            return ""
        async with self:
            self.connection, self.checks = ConnectionForm(), [row for row in tested.rows if row.state == "ok"]
            self.last_platform = shown.platform
            await self._read()
        return tested.result

    @handle_form(lambda form: f"{TEST} {form['platform'][:MAX_PARAMETER_LENGTH]} {form['name'][:MAX_PARAMETER_LENGTH]}")
    async def check(self, operations: Operations, by: str, form: Form) -> str:
        """Test a connected system."""
        platform, name = form["platform"][:MAX_PARAMETER_LENGTH], form["name"][:MAX_PARAMETER_LENGTH]
        async with self:
            self.last_platform = platform
        rows = await _build_systems(self, operations).check(platform, name)
        async with self:
            self.checks = [row for row in rows if row.state == "ok"]
            await self._read()
        return f"The test of {name} failed." if any(row.state == "down" for row in rows) else f"{name} answered."

    @handle_form(DISCONNECT, refresh_on_success)
    async def disconnect(self, operations: Operations, by: str, form: Form) -> str:
        await _build_systems(self, operations).disconnect(form["platform"], form["name"])
        return f"{form['name']} is disconnected."

    @handle_form(REPLACE_KEYS)
    async def replace_keys(self, operations: Operations, by: str, form: Form) -> str:
        """Replace a platform's keys, and show the instructions that give its systems the new ones."""
        await _build_systems(self, operations).replace_keys(form["platform"])
        await _open_form(self, operations, form["platform"])
        return "The keys are replaced. Follow the instructions on each connected system, and then test it."


async def _open_form(state: ConnectState, operations: Operations, platform: str) -> None:
    systems = _build_systems(state, operations)
    connector = await systems.begin(platform)
    steps = () if connector.option_fields else await systems.build_instructions(platform, {})
    async with state:
        state.connection = ConnectionForm(
            platform=platform,
            title=connector.title,
            options=connector.option_fields,
            is_choosing=bool(connector.option_fields),
            steps=tuple(steps),
            fields=connector.connection_fields,
        )


def _build_systems(state: ConnectState, operations: Operations) -> SystemConnections:
    setup = operations.setup
    return SystemConnections(setup.sections, setup.connections, CALLER.get(), find_server_url(state.router))
