"""The event handlers that connect, test and disconnect Twilio and the mail server."""

import reflex as rx
from pydantic import TypeAdapter

from incident_commander.oncall.channels.addresses import Method
from incident_commander.oncall.personal.connecting import (
    connect_provider,
    list_provider_template_names,
    send_provider_test,
)
from incident_commander.oncall.personal.providers import MailServer, Provider, TwilioSender
from incident_commander.oncall.personal.service import PersonalChannels
from incident_commander.oncall.routes.unconnected import summarise_people
from incident_commander.web.views.operations import Operations

from ..operator import TOAST, Form, handle_form, refresh_always, run_control
from .state import OnCallState

CONTROL = f"{TOAST}providers"
_PROVIDER, _METHOD = TypeAdapter[Provider](Provider), TypeAdapter[Method](Method)


class ProvidersState(OnCallState):
    """The dialogs for Twilio and the mail server. What is entered in them is never stored in this state.

    Attributes:
        losses: The warning about the people whom the disconnection in the open dialog would leave without a channel.
        saves: The number of saved forms. It replaces the forms in the browser, so that they forget the secrets.
    """

    losses: list[str] = []
    saves: int = 0

    @handle_form(CONTROL, refresh_always)
    async def connect_twilio(self, operations: Operations, by: str, form: Form) -> str:
        """Connect Twilio, or change its settings."""
        account = TwilioSender(*(form[name].strip() for name in ("sid", "token", "number")))
        return await _connect(self, operations.personal_channels, account, by, form["test_to"].strip())

    @handle_form(CONTROL, refresh_always)
    async def connect_mail(self, operations: Operations, by: str, form: Form) -> str:
        """Connect a mail server, or change its settings."""
        entered = {name: form[name].strip() for name in ("host", "port", "encryption", "user", "sender")}
        server = MailServer(**entered, password=form["password"])
        return await _connect(self, operations.personal_channels, server, by, form["test_to"].strip())

    @handle_form(CONTROL, refresh_always)
    async def test_provider(self, operations: Operations, by: str, form: Form) -> str:
        """Send a test page to the phone number or the email address in the form."""
        tested = await send_provider_test(
            operations.personal_channels, _METHOD.validate_python(form["method"]), form["recipient"]
        )
        return tested.notice

    @rx.event(background=True)
    async def review_disconnection(self, provider: str) -> None:
        """Find the people who would have no channel left without a provider."""

        async def work(operations: Operations, _: str) -> str:
            await _review(self, operations.personal_channels, provider)
            return ""

        await run_control(self, "review a disconnection", work)

    @handle_form(CONTROL, refresh_always)
    async def disconnect(self, operations: Operations, by: str, form: Form) -> str:
        """Disconnect a provider. If anybody loses their last channel, the admin must have confirmed the warning."""
        channels = operations.personal_channels
        confirmed = list(self.losses) if form["confirm"] else []
        if await _review(self, channels, form["provider"]) not in ([], confirmed):
            raise ValueError("nothing has changed yet. Confirm the effects above to continue.")
        names = await list_provider_template_names(channels, _PROVIDER.validate_python(form["provider"]))
        await channels.remove_templates(names, by, confirmed=True)
        return "Twilio was disconnected." if form["provider"] == "twilio" else "The mail server was disconnected."

    @rx.event()
    def forget_losses(self) -> None:
        """Withdraw the warning, because its dialog has closed."""
        self.losses = []


async def _connect(
    state: ProvidersState, channels: PersonalChannels, entered: TwilioSender | MailServer, by: str, test_to: str
) -> str:
    tested = await connect_provider(channels, entered, by, test_to)
    async with state:
        state.saves += 1
    saved = "Twilio is connected." if isinstance(entered, TwilioSender) else "The mail server is connected."
    return f"{saved} {tested.notice}" if tested else f"{saved} Send a test page to check it."


async def _review(state: ProvidersState, channels: PersonalChannels, provider: str) -> list[str]:
    names = await channels.list_left_without_channel(
        await list_provider_template_names(channels, _PROVIDER.validate_python(provider))
    )
    losses = [f"{summarise_people(names)} would have no channel left, and could not be paged."] if names else []
    async with state:
        state.losses = losses
    return losses
