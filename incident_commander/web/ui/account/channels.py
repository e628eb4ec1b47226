"""Builds the panels of the account page for personal channels and for channel templates."""

import reflex as rx
from reflex.event import EventHandler, passthrough_event_spec

from incident_commander.oncall.personal.service import LONGEST_NAME

from ..components.dialogs import opener
from ..components.operator import checkbox, field, form_dialog, hidden
from ..components.panels import empty, muted, panel, rows
from .channels_state import CONTROL, ChannelsState, Form, PersonalRow


class AddDevice(rx.Component):
    """The button that asks for permission to show notifications, and subscribes the browser to push messages."""

    library = "$/public/push.js"
    tag = "AddDevice"

    push_key: rx.Var[str]
    on_subscribed: rx.EventHandler[passthrough_event_spec(Form)]  # type: ignore[type-arg, valid-type]


def personal_channels(aside: rx.Component) -> rx.Component:
    """Render the viewer's devices and addresses."""
    return panel(
        "How you are paged",
        channel_warnings(),
        channel_rows(empty("You have no personal channels yet.")),
        only_push_warning(),
        channel_adders(),
        personal_channel_dialogs(),
        name="personal-channels",
        aside=aside,
    )


def channel_warnings() -> rx.Component:
    """Render whether the viewer's channels get pages, and the devices that have expired."""
    return rx.fragment(
        rx.cond(ChannelsState.warning != "", rx.el.p(ChannelsState.warning, class_name="problem")),
        rx.cond(
            ChannelsState.person != "",
            rx.el.p("You are paged as ", rx.el.strong(ChannelsState.person), " on every channel that you add here."),
            rx.el.p(
                "You are not in the on-call routes yet. Ask an admin to link your account on the On call page.",
                class_name="caution",
            ),
        ),
        rx.cond(ChannelsState.expired, rows(ChannelsState.expired, _expired)),
    )


def channel_rows(otherwise: rx.Component) -> rx.Component:
    """Render the viewer's working channels, each with the buttons that test and remove it."""
    return rows(ChannelsState.channels, _channel, otherwise)


def only_push_warning() -> rx.Component:
    """Render the advice to add a channel that overrides Do Not Disturb."""
    return rx.el.p(
        "Push notifications cannot override Do Not Disturb. Add a second channel that can wake you, such as a call.",
        rx.cond(ChannelsState.templates, "", " An admin must set one up first."),
        class_name=rx.cond(ChannelsState.only_push, "caution", "muted"),
    )


def channel_adders() -> rx.Component:
    """Render the buttons that add this device, a number or an address."""
    return rx.el.div(
        AddDevice.create(push_key=ChannelsState.push_key, on_subscribed=ChannelsState.add_device),
        rx.foreach(ChannelsState.templates, _address_opener),
        class_name="buttons",
    )


def personal_channel_dialogs() -> rx.Component:
    """Render the dialogs that the buttons of `channel_rows` and `channel_adders` open."""
    return rx.fragment(
        form_dialog(
            CONTROL,
            "address",
            "Save number or address",
            ChannelsState.add_address,
            field("Channel", "template", read_only=True),
            field("Your number or address", "recipient", required=True, max_length=254, auto_capitalize="none"),
            muted("If this is a phone number, begin with its country code, such as +1."),
        ),
        form_dialog(
            CONTROL,
            "last-channel",
            "Remove your last channel",
            ChannelsState.remove,
            rx.el.input(type="hidden", name="id"),
            hidden("confirmed", "yes"),
            rx.el.p("You may no longer be paged. Only channels that an admin added for you will remain."),
        ),
    )


def channel_templates() -> rx.Component:
    """Render the channel templates, for admins."""
    return panel(
        "Channel templates",
        rows(
            ChannelsState.templates,
            _template,
            empty(
                "A template lets people add their own number or address on a service. To use Twilio or a mail "
                "server, connect it on the On call page."
            ),
        ),
        form_dialog(
            CONTROL,
            "template",
            "Save template",
            ChannelsState.put_template,
            field("Template name", "name", required=True, max_length=LONGEST_NAME, placeholder="SMS"),
            field("Apprise URL", "url", type="password", required=True),
            muted(
                "Put {phone}, {email} or {id} in place of the recipient, as in ",
                rx.el.code("twilio://SID:TOKEN@+14155550100/{phone}"),
                ". The URL is never shown again.",
            ),
        ),
        form_dialog(
            CONTROL,
            "remove-template",
            "Remove template",
            ChannelsState.remove_template,
            field("Template name", "name", read_only=True),
            muted("This also removes the numbers and addresses that people added to their accounts for it."),
            checkbox("Remove it even if it is somebody's last channel", name="confirmed"),
        ),
        name="channel-templates",
        aside=opener("New template", "template", name=""),
    )


def _channel(row: PersonalRow) -> rx.Component:
    return _row(
        row.name,
        row.detail,
        _button(row, "Send a test", ChannelsState.send_test),
        rx.cond(
            rx.Var.create(ChannelsState.channels).length() > 1,
            _button(row, "Remove", ChannelsState.remove),
            opener("Remove", "last-channel", id=row.id),
        ),
    )


def _expired(row: PersonalRow) -> rx.Component:
    return _row(row.name, row.detail, _button(row, "Remove", ChannelsState.remove), style="problem")


def _button(row: PersonalRow, label: str, handler: EventHandler) -> rx.Component:
    send = rx.el.button(label, type="submit", class_name="secondary")
    return rx.el.form(hidden("id", row.id), send, on_submit=handler)


def _address_opener(row: PersonalRow) -> rx.Component:
    return opener(f"Add {row.name}", "address", template=row.name)


def _template(row: PersonalRow) -> rx.Component:
    return _row(
        row.name,
        f"Each person enters their {row.detail}.",
        opener("Change URL", "template", name=row.name),
        opener("Remove", "remove-template", name=row.name),
    )


def _row(title: str, detail: str, *buttons: rx.Component, style: str = "muted") -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.strong(title), rx.el.p(detail, class_name=style)), rx.el.div(*buttons, class_name="buttons")
    )
