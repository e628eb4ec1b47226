"""The shared channels of the step Team and phone, such as a Slack channel."""

import reflex as rx

from incident_commander.web.setup import snippets
from incident_commander.web.setup.entries import MAX_NAME_LENGTH
from incident_commander.web.views.setup.checklist import ChannelRow

from ..components.commands import render_command
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.operator import (
    render_control_error,
    render_control_form,
    render_operator_controls,
    render_submit_button,
    render_text_field,
)
from ..components.panels import render_expandable, render_muted_text, render_rows
from .parts import IS_ADMIN, render_step_button, render_step_part, render_step_result, render_step_test_form
from .state import SetupState

_VIEW = SetupState.view
_WHERE = {
    "Slack": "Add an incoming webhook to a Slack app, and paste its URL.",
    "Microsoft Teams": "In the channel, open Workflows, choose a template for webhook alerts, and paste its URL.",
    "Discord": "In the channel's settings, open Integrations, create a webhook, and paste its URL.",
    "Google Chat": "In the space, open Apps & integrations, add a webhook, and paste its URL.",
    "Email": "Enter your mail account, its server and the recipient as one URL.",
    "ntfy": "Paste the address of your topic. For your own ntfy server, write ntfys:// instead of https://.",
    "Webhook": "Paste any HTTP or HTTPS address. It receives each notification as JSON in a POST request.",
}
_SLACK = "IC_SLACK_WEBHOOK_URL=https://hooks.slack.com/services/T000/B000/XXXX\nIC_SLACK_SIGNING_SECRET=..."


def render_channels_part() -> rx.Component:
    """Render the notification channels, and the form for adding a channel."""
    form = rx.el.form(
        rx.el.fieldset(rx.el.legend("Service"), *map(_service, snippets.NOTIFICATION_EXAMPLES), class_name="services"),
        rx.el.div(
            render_text_field("Notification URL", "url", wide=False, required=True, spell_check=False),
            render_text_field(
                "Name (optional)", "name", wide=False, max_length=MAX_NAME_LENGTH, placeholder="Team channel"
            ),
            class_name="control-form url-and-name",
            key=SetupState.saves,
        ),
        render_muted_text(
            "The URL is stored encrypted and never shown again. When you save it, open incidents are sent there too."
        ),
        rx.el.div(render_step_button("Test and save", "save notifications")),
        on_submit=SetupState.add_channel,
        class_name="channel-form",
    )
    return render_step_part(
        "notifications",
        "A channel that you save here is notified of every real incident of medium or higher severity.",
        render_rows(_VIEW.channels, _channel, class_name="rows channels"),
        rx.cond(_VIEW.channels_for_all > 1, render_step_test_form("notifications", "Send a test to all")),
        rx.cond(
            SetupState.ready & ~_VIEW.notifications_locked,
            render_operator_controls(form, to="add a channel", right="administer"),
        ),
        render_step_result("notifications"),
        render_muted_text(
            "You can also use any of more than 100 ",
            rx.el.a("Apprise URLs", href="https://appriseit.com/services/", target="_blank", rel="noreferrer"),
            ".",
        ),
        render_expandable(
            "Approve fixes in Slack",
            rx.el.p("Create a Slack app with an incoming webhook, and set its interactivity URL to this address."),
            render_command(SetupState.origin, "/api/slack/actions", label="Interactivity URL for Slack"),
            rx.el.p(
                "To ask questions in threads, set IC_SLACK_BOT_TOKEN. Then use this address as the app's request URL, "
                "and subscribe to the app_mention event."
            ),
            render_command(SetupState.origin, "/api/slack/events", label="Events URL for Slack"),
            rx.el.p("Add this to ", rx.el.code(".env"), " and restart the server."),
            render_command(_SLACK, label="Variables for Slack"),
            rx.el.p("Then add each person's Slack member ID to their other names on the On call page."),
        ),
    )


def _service(name: str) -> rx.Component:
    """Render the choice of a service. Choosing it only shows where to find its address."""
    return rx.fragment(
        rx.el.label(rx.el.input(type="radio", name="service", value=name, default_checked=name == "Slack"), name),
        rx.el.p(_WHERE[name], " For example: ", rx.el.code(snippets.NOTIFICATION_EXAMPLES[name])),
    )


def render_remove_channel_dialog() -> rx.Component:
    """Render the dialog that asks for confirmation before a channel is removed."""
    return render_dialog(
        "remove-channel",
        "Remove this channel?",
        rx.el.p("The channel will stop receiving notifications, and its URL will be deleted."),
        render_control_form(
            render_text_field("Channel", "name", read_only=True),
            render_control_error("toast:remove channel"),
            render_submit_button("Remove", "toast:remove channel", "danger"),
            on_submit=SetupState.remove_channel,
        ),
    )


def _channel(row: ChannelRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.strong(row.name), render_muted_text(row.detail)),
        rx.cond(
            IS_ADMIN & row.is_saved, render_dialog_button("Remove", "remove-channel", "quiet-button", name=row.name)
        ),
        render_step_test_form("notifications", "Send a test", name=row.name),
        data_channel=row.name,
    )
