"""Builds the panels of the account page for personal channels and for channel templates."""

import reflex as rx
from reflex.event import EventCallback, passthrough_event_spec

from incident_commander.oncall.personal.service import MAX_NAME_LENGTH

from ..components.dialogs import render_dialog_button
from ..components.operator import (
    has_viewer_right,
    render_checkbox,
    render_form_dialog,
    render_hidden_field,
    render_text_field,
)
from ..components.panels import render_empty_state, render_muted_text, render_panel, render_rows
from ..operator import Form
from .channels_state import CONTROL, ChannelsState, PersonalRow


class AddDevice(rx.Component):
    """The button that asks for permission to show notifications, and subscribes the browser to push messages.

    It gives way to a sentence once this browser gets the pages of `operator`.
    """

    library = "$/public/push.js"
    tag = "AddDevice"

    push_key: rx.Var[str]
    operator: rx.Var[str]
    on_subscribed: rx.EventHandler[passthrough_event_spec(Form)]  # type: ignore[type-arg, valid-type]


def render_personal_channels(aside: rx.Component) -> rx.Component:
    """Render the viewer's devices and addresses."""
    return render_panel(
        "How you are paged",
        render_channel_warnings(),
        render_channel_rows(render_empty_state("You have no personal channels yet.")),
        render_only_push_warning(),
        render_add_channel_buttons(),
        render_channel_dialogs(),
        name="personal-channels",
        aside=aside,
    )


def render_channel_warnings() -> rx.Component:
    """Render whether the viewer's channels get pages, and the devices that have expired."""
    return rx.fragment(
        rx.cond(ChannelsState.warning != "", rx.el.p(ChannelsState.warning, class_name="problem")),
        rx.cond(
            ChannelsState.person != "",
            rx.el.p(
                "You are paged as ",
                rx.el.strong(ChannelsState.person),
                " on any channel that an admin has set for you, and on every channel that you add here.",
            ),
            rx.el.p(
                "Alerts do not page you yet. ",
                rx.cond(
                    has_viewer_right("administer"),
                    'Next, add yourself under "Who is on call" in Setup, or on the On call page.',
                    "Ask an admin to link your account on the On call page.",
                ),
                class_name="caution",
            ),
        ),
        rx.cond(ChannelsState.expired, render_rows(ChannelsState.expired, _render_expired_device)),
    )


def render_channel_rows(otherwise: rx.Component) -> rx.Component:
    """Render the viewer's working channels, each with the buttons that test and remove it."""
    return render_rows(ChannelsState.channels, _channel, otherwise)


def render_only_push_warning() -> rx.Component:
    """Render the advice to add a channel that overrides Do Not Disturb."""
    return rx.el.p(
        "Push notifications cannot override Do Not Disturb. Add a second channel that can wake you, such as a call.",
        rx.cond(ChannelsState.templates, "", " An admin must set one up first."),
        class_name=rx.cond(ChannelsState.only_push, "caution", "muted"),
    )


def render_add_channel_buttons() -> rx.Component:
    """Render the buttons that add this device, a number or an address."""
    return rx.el.div(
        AddDevice.create(
            push_key=ChannelsState.push_key, operator=ChannelsState.operator, on_subscribed=ChannelsState.add_device
        ),
        rx.foreach(ChannelsState.templates, _address_opener),
        class_name="buttons",
    )


def render_channel_dialogs() -> rx.Component:
    """Render the dialogs that the buttons of `render_channel_rows` and `render_add_channel_buttons` open."""
    return rx.fragment(
        render_form_dialog(
            CONTROL,
            "address",
            "Save number or address",
            ChannelsState.add_address,
            render_text_field("Channel", "template", read_only=True),
            render_text_field(
                "Your number or address", "recipient", required=True, max_length=254, auto_capitalize="none"
            ),
            render_muted_text("If this is a phone number, begin with its country code, such as +1."),
        ),
        render_form_dialog(
            CONTROL,
            "last-channel",
            "Remove your last channel",
            ChannelsState.remove,
            rx.el.input(type="hidden", name="id"),
            render_hidden_field("confirmed", "yes"),
            rx.el.p("You may no longer be paged. Only channels that an admin added for you will remain."),
        ),
    )


def render_channel_templates() -> rx.Component:
    """Render the channel templates, for admins."""
    return render_panel(
        "Channel templates",
        render_rows(
            ChannelsState.templates,
            _template,
            render_empty_state(
                "A template lets people add their own number or address on a service. To use Twilio or a mail "
                "server, connect it on the On call page."
            ),
        ),
        render_form_dialog(
            CONTROL,
            "template",
            "Save template",
            ChannelsState.put_template,
            render_text_field("Template name", "name", required=True, max_length=MAX_NAME_LENGTH, placeholder="SMS"),
            render_text_field("Apprise URL", "url", type="password", required=True),
            render_muted_text(
                "Put {phone}, {email} or {id} in place of the recipient, as in ",
                rx.el.code("twilio://SID:TOKEN@+14155550100/{phone}"),
                ". The URL is never shown again.",
            ),
        ),
        render_form_dialog(
            CONTROL,
            "remove-template",
            "Remove template",
            ChannelsState.remove_template,
            render_text_field("Template name", "name", read_only=True),
            render_muted_text(
                "This also removes the numbers and addresses that people added to their accounts for it."
            ),
            render_checkbox("Remove it even if it is somebody's last channel", name="confirmed"),
        ),
        name="channel-templates",
        aside=render_dialog_button("New template", "template", name=""),
    )


def _channel(row: PersonalRow) -> rx.Component:
    return _row(
        row.name,
        row.detail,
        _button(row, "Send a test", ChannelsState.send_test),
        rx.cond(
            rx.Var.create(ChannelsState.channels).length() > 1,
            _button(row, "Remove", ChannelsState.remove),
            render_dialog_button("Remove", "last-channel", id=row.id),
        ),
    )


def _render_expired_device(row: PersonalRow) -> rx.Component:
    return _row(row.name, row.detail, _button(row, "Remove", ChannelsState.remove), style="problem")


def _button(row: PersonalRow, label: str, handler: EventCallback[Form]) -> rx.Component:
    send = rx.el.button(label, type="submit", class_name="secondary")
    return rx.el.form(render_hidden_field("id", row.id), send, on_submit=handler)


def _address_opener(row: PersonalRow) -> rx.Component:
    return render_dialog_button(f"Add {row.name}", "address", template=row.name)


def _template(row: PersonalRow) -> rx.Component:
    return _row(
        row.name,
        f"Each person enters their {row.detail}.",
        render_dialog_button("Change URL", "template", name=row.name),
        render_dialog_button("Remove", "remove-template", name=row.name),
    )


def _row(title: str, detail: str, *buttons: rx.Component, style: str = "muted") -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.strong(title), rx.el.p(detail, class_name=style)), rx.el.div(*buttons, class_name="buttons")
    )
