"""The steps that need no restart: alerts, metrics and notifications."""

import reflex as rx

from incident_commander.alerts.sources import ENDPOINTS
from incident_commander.core.health import ON_CALL_PATH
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
from ..hosting.links import render_server_link
from .parts import IS_ADMIN, SECRET, render_setup_step, render_step_button, render_step_result, render_step_test_form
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
_PROMETHEUS_VARIABLES = "IC_PROMETHEUS_URL=http://prometheus:9090\n# IC_PROMETHEUS_TOKEN=...  if it needs one"
_REACHABLE = """IC_HOST=0.0.0.0
IC_PUBLIC_URL=http://YOUR_HOST:8000
IC_ALERT_SECRETS='{"alertmanager": "YOUR_SECRET"}'  # 20 characters or more"""
_OTHER_SOURCES = """IC_LOKI_URL=http://loki:3100
IC_OPENSEARCH_URL=https://opensearch:9200
IC_TEMPO_URL=http://tempo:3200
IC_JAEGER_URL=http://jaeger:16686
IC_DATADOG_API_KEY=...
IC_DATADOG_APP_KEY=..."""


def render_alerts_step() -> rx.Component:
    """Render the setup step that explains where to send alerts."""
    secret = rx.el.p("Replace ", rx.el.code(snippets.SECRET), " with one of the secrets in IC_ALERT_SECRETS.")
    local = render_expandable(
        "Alertmanager runs on another machine or in a container",
        rx.el.p(
            "The address above works only on this machine. Add this to ",
            rx.el.code(".env"),
            " with your own address and secret, restart, and copy the configuration again.",
        ),
        render_command(_REACHABLE, label="Variables that let other machines send alerts"),
    )
    endpoints = (
        rx.el.li(f"For {each.takes}:", render_command(SetupState.origin, each.path, label=f"Address for {each.takes}"))
        for each in ENDPOINTS
    )
    return render_setup_step(
        "alerts",
        "Incident Commander groups related alerts into incidents. Your current receivers keep working.",
        rx.el.p("Merge this into ", rx.el.code("alertmanager.yml"), " and reload Alertmanager."),
        render_command(SetupState.alertmanager, label="Configuration for alertmanager.yml"),
        rx.cond(_VIEW.alerts_need_secret, secret),
        render_step_test_form("alerts", "Send a test alert"),
        render_step_result("alerts"),
        rx.el.div(
            rx.cond(SetupState.is_local, local),
            render_expandable(
                "Send an alert through Alertmanager",
                rx.el.p(
                    "This command tests delivery from end to end. The test alert also reaches your other receivers, "
                    "and resolves after 5 minutes."
                ),
                render_command(snippets.AMTOOL, label="Command that sends an alert through Alertmanager"),
            ),
            render_expandable(
                "Prometheus without Alertmanager",
                rx.el.p("Merge this into ", rx.el.code("prometheus.yml"), " and reload Prometheus."),
                render_command(SetupState.prometheus, label="Configuration for prometheus.yml"),
            ),
            render_expandable(
                "Grafana, CloudWatch, curl and other tools",
                rx.el.ul(
                    *endpoints,
                    rx.el.li(
                        "To send an alert by hand:",
                        render_command(SetupState.curl, label="Command that sends an alert"),
                    ),
                    class_name="examples",
                ),
                rx.el.p("The ", render_server_link("API reference", "/docs"), " also covers Amazon SNS and PagerDuty."),
            ),
        ),
    )


def render_metrics_step() -> rx.Component:
    """Render the form for Prometheus."""
    kept = render_muted_text(
        f"A {_VIEW.prometheus_credentials} is saved. Leave these fields empty to keep it for the same URL."
    )
    is_next = _VIEW.metrics.state == "todo"
    form = rx.el.form(
        render_text_field(
            "Prometheus URL",
            "url",
            required=True,
            placeholder="http://prometheus:9090",
            default_value=_VIEW.prometheus_url,
            key=f"{SetupState.saves} {_VIEW.prometheus_url}",
        ),
        render_expandable(
            "Credentials (optional)",
            rx.cond(_VIEW.prometheus_credentials != "", kept),
            rx.el.div(
                render_text_field("Bearer token", "token", wide=True, **SECRET),
                render_text_field("User", "user", wide=False),
                render_text_field("Password", "password", wide=False, **SECRET),
                class_name="control-form",
                key=SetupState.saves,
            ),
        ),
        rx.el.div(
            render_step_button("Test and save", "save metrics", rx.cond(is_next, "primary", "secondary")),
            rx.cond(_VIEW.prometheus_url != "", render_dialog_button("Disconnect", "disconnect", "quiet-button")),
            class_name="buttons wide",
        ),
        on_submit=SetupState.connect_prometheus,
        class_name="control-form",
    )
    return render_setup_step(
        "metrics",
        "Metrics are read to find the root cause. Prometheus, Thanos, Mimir and VictoriaMetrics all work.",
        rx.cond(_VIEW.metrics.rows, render_step_test_form("metrics", "Find services")),
        rx.cond(
            SetupState.ready & ~_VIEW.metrics_locked,
            render_operator_controls(form, to="connect Prometheus", right="administer"),
        ),
        render_step_result("metrics"),
        rx.el.div(
            render_expandable(
                "Use environment variables instead",
                rx.el.p("Add this to ", rx.el.code(".env"), " and restart. It overrides what is saved here."),
                render_command(_PROMETHEUS_VARIABLES, label="Variables for Prometheus"),
            ),
            render_expandable(
                "Logs, traces and Datadog",
                rx.el.p("Add the lines for your tools to ", rx.el.code(".env"), " and restart."),
                render_command(_OTHER_SOURCES, label="Variables for logs, traces and Datadog"),
            ),
        ),
    )


def render_notifications_step() -> rx.Component:
    """Render the notification channels, and the form for adding a channel."""
    is_next = (_VIEW.metrics.state != "todo") & (_VIEW.notifications.state == "todo")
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
        rx.el.div(render_step_button("Test and save", "save notifications", rx.cond(is_next, "primary", "secondary"))),
        on_submit=SetupState.add_channel,
        class_name="channel-form",
    )
    return render_setup_step(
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
            ". To page people on a rotation, set up ",
            rx.el.a("on-call schedules", href=ON_CALL_PATH),
            ".",
        ),
    )


def _service(name: str) -> rx.Component:
    """Render the choice of a service. Choosing it only shows where to find its address."""
    return rx.fragment(
        rx.el.label(rx.el.input(type="radio", name="service", value=name, default_checked=name == "Slack"), name),
        rx.el.p(_WHERE[name], " For example: ", rx.el.code(snippets.NOTIFICATION_EXAMPLES[name])),
    )


def render_delete_secret_dialogs() -> rx.Component:
    """Render the dialogs that ask for confirmation before a saved secret is deleted."""
    return rx.fragment(
        render_dialog(
            "disconnect",
            "Disconnect Prometheus?",
            rx.el.p(
                "The Prometheus URL and credentials will be deleted. Without metrics, the built-in checks find only "
                "causes that are visible in Kubernetes."
            ),
            render_control_form(
                render_control_error("toast:disconnect"),
                render_submit_button("Disconnect", "toast:disconnect", "danger"),
                on_submit=SetupState.disconnect_prometheus,
            ),
        ),
        render_dialog(
            "remove-channel",
            "Remove this channel?",
            rx.el.p("The channel will stop receiving notifications, and its URL will be deleted."),
            render_control_form(
                render_text_field("Channel", "name", read_only=True),
                render_control_error("toast:remove channel"),
                render_submit_button("Remove", "toast:remove channel", "danger"),
                on_submit=SetupState.remove_channel,
            ),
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
