"""The event handlers for the personal channels and the channel templates on the account page."""

import reflex as rx

from incident_commander.core.base import Value
from incident_commander.oncall.channels import BadChannel
from incident_commander.oncall.channels.web_push import Subscription
from incident_commander.oncall.personal.stored import PersonalAddress
from incident_commander.web.views.operations import Operations

from ..operator import CALLER, TOAST, Form, OperatorState, handle_form, refresh_always
from ..services import NotRunning, get_running_services

CONTROL = f"{TOAST}channels"


class PersonalRow(Value):
    """A device, an address or a channel template. It never contains a URL."""

    id: str
    name: str
    detail: str


class ChannelsState(OperatorState):
    """The viewer's personal channels, and the channel templates on which they can add an address.

    Attributes:
        person: The names under which the viewer is paged. It is empty if the account is not linked to a person.
        only_push: Whether the viewer has a push device and no other personal channel.
        tested: Whether a channel has accepted a test page from this browser tab.
        warning: Why the channels cannot be shown, or why some are missing.
    """

    channels: list[PersonalRow] = []
    expired: list[PersonalRow] = []
    templates: list[PersonalRow] = []
    push_key: str = ""
    person: str = ""
    only_push: bool = False
    tested: bool = False
    warning: str = ""

    @rx.event()
    async def enter(self) -> None:
        """Load the data that the viewer may see."""
        try:
            await self._read()
        except NotRunning as error:
            self.warning = f"Your channels cannot be shown: {error}."

    @handle_form(CONTROL, refresh_always)
    async def add_device(self, operations: Operations, by: str, form: Form) -> str:
        """Add the push subscription of the viewer's browser."""
        await operations.personal_channels.add_device(
            by, form["name"], Subscription(form["endpoint"], form["p256dh"], form["auth"])
        )
        return "This device was added. Send a test to check that it works."

    @handle_form(CONTROL, refresh_always)
    async def add_address(self, operations: Operations, by: str, form: Form) -> str:
        """Set the viewer's number or address on a channel template."""
        await operations.personal_channels.add_address(by, form["template"], form["recipient"])
        return f"{form['template']} was added. Send a test to check that it works."

    @handle_form(CONTROL, refresh_always)
    async def send_test(self, operations: Operations, by: str, form: Form) -> str:
        """Send a test page to one of the viewer's channels."""
        result = await operations.personal_channels.send_test(by, form["id"])
        if result.failure:
            raise BadChannel(f"the test page was not delivered: {result.failure}")
        async with self:
            self.tested = True
        return result.notice

    @handle_form(CONTROL, refresh_always)
    async def remove(self, operations: Operations, by: str, form: Form) -> str:
        await operations.personal_channels.remove(by, form["id"], confirmed=bool(form["confirmed"]))
        return "The channel was removed."

    @handle_form(CONTROL, refresh_always)
    async def put_template(self, operations: Operations, by: str, form: Form) -> str:
        """Add a channel template, or replace its URL."""
        await operations.personal_channels.put_template(form["name"], form["url"], by)
        return f"People can now add {form['name']} to their accounts."

    @handle_form(CONTROL, refresh_always)
    async def remove_template(self, operations: Operations, by: str, form: Form) -> str:
        await operations.personal_channels.remove_templates([form["name"]], by, confirmed=bool(form["confirmed"]))
        return f"{form['name']} was removed."

    async def _read(self) -> None:
        channels = get_running_services().operations.personal_channels
        who = CALLER.get()
        may_see = who.has_account or who.rights.has("administer")
        if may_see:
            await channels.load()
        entries = channels.entries(who.name) if who.has_account else ()
        self.channels = [
            PersonalRow(
                id=each.id, name=each.name, detail=each.recipient if isinstance(each, PersonalAddress) else "Push"
            )
            for each in entries
        ]
        expired = channels.list_expired_devices(who.name) if who.has_account else ()
        self.expired = [PersonalRow(id=each.id, name=each.name, detail=each.advice) for each in expired]
        self.templates = [
            PersonalRow(id=each.name, name=each.name, detail=each.asks_for)
            for each in (channels.templates.values() if may_see else ())
        ]
        self.only_push = bool(entries) and not any(isinstance(each, PersonalAddress) for each in entries)
        self.person = ", ".join(channels.people(who.name)) if who.has_account else ""
        self.push_key = await channels.public_key() if who.has_account else ""
        unreadable = "Some saved channels cannot be decrypted. If one of yours is missing, add it again."
        self.warning = unreadable if may_see and channels.unreadable else ""
