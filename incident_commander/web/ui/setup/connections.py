"""The steps Alerts and Your systems, with the form for Prometheus."""

import reflex as rx

from incident_commander.alerts.sources import ENDPOINTS
from incident_commander.web.setup import snippets

from ..components.commands import render_command
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.help import render_help_link
from ..components.operator import (
    render_control_error,
    render_control_form,
    render_operator_controls,
    render_submit_button,
    render_text_field,
)
from ..components.panels import render_expandable, render_muted_text
from ..hosting.links import render_server_link
from .connect import render_system_connections
from .parts import (
    IS_ADMIN,
    SECRET,
    render_setup_step,
    render_step_button,
    render_step_part,
    render_step_result,
    render_step_test_form,
)
from .senders import render_senders_part
from .services import render_services_part
from .state import SetupState, ShownSecretState

_VIEW = SetupState.view
_PROMETHEUS_VARIABLES = "IC_PROMETHEUS_URL=http://prometheus:9090\n# IC_PROMETHEUS_TOKEN=...  if it needs one"
_HAS_SECRET = IS_ADMIN & (ShownSecretState.secret != "")
_REACHABLE = "IC_HOST=0.0.0.0\nIC_PUBLIC_URL=http://YOUR_HOST:YOUR_PORT"
_SNS_TOPICS = """IC_SNS_TOPICS='["YOUR_TOPIC_ARN"]'"""
_SNS_SUBSCRIBE = "aws sns subscribe --protocol https --topic-arn YOUR_TOPIC_ARN --notification-endpoint "
_OTHER_SOURCES = """IC_LOKI_URL=http://loki:3100
IC_OPENSEARCH_URL=https://opensearch:9200
IC_TEMPO_URL=http://tempo:3200
IC_JAEGER_URL=http://jaeger:16686
IC_DATADOG_API_KEY=...
IC_DATADOG_APP_KEY=..."""


def render_alerts_step() -> rx.Component:
    """Render the setup step that explains where to send alerts."""
    secret = rx.el.p(
        "Replace ",
        rx.el.code(snippets.SECRET),
        rx.cond(
            _VIEW.alerts_need_secret,
            " with one of the secrets in IC_ALERT_SECRETS.",
            rx.cond(
                IS_ADMIN,
                " with the secret that the command incident-commander alerts secret prints on the server.",
                " with the secret that admins see here.",
            ),
        ),
    )
    local = render_expandable(
        "Alertmanager runs on another machine or in a container",
        rx.el.p(
            "The address above works only on this machine. Add this to ",
            rx.el.code(".env"),
            " with your own address, restart, and copy the configuration again. People must then sign in.",
        ),
        render_command(_REACHABLE, label="Variables that let other machines send alerts"),
    )
    endpoints = (
        rx.el.li(f"For {each.takes}:", render_command(SetupState.origin, each.path, label=f"Address for {each.takes}"))
        for each in ENDPOINTS
    )
    return render_setup_step(
        "alerts",
        "This step is done when your monitoring has sent an alert. Your current receivers keep working.",
        rx.el.p(
            "For CloudWatch alarms, just ",
            rx.el.a("connect your AWS account", href="#systems"),
            ". That completes this step too.",
        ),
        rx.el.p("For Alertmanager, merge this into ", rx.el.code("alertmanager.yml"), " and reload it."),
        render_command(_fill_in_secret(SetupState.alertmanager), label="Configuration for alertmanager.yml"),
        rx.cond(SetupState.ready & ~_HAS_SECRET, secret),
        render_step_test_form("alerts", "Send a test alert"),
        render_step_result("alerts"),
        render_senders_part(),
        rx.el.div(
            rx.cond(SetupState.is_local, local),
            render_expandable(
                "Send an alert through Alertmanager",
                rx.el.p(
                    "This command tests delivery from end to end. The test alert is critical, so it pages whoever is "
                    "on call at any hour. It also reaches your other receivers, and resolves after 5 minutes."
                ),
                render_command(snippets.AMTOOL, label="Command that sends an alert through Alertmanager"),
            ),
            render_expandable(
                "Prometheus without Alertmanager",
                rx.el.p("Merge this into ", rx.el.code("prometheus.yml"), " and reload Prometheus."),
                render_command(_fill_in_secret(SetupState.prometheus), label="Configuration for prometheus.yml"),
            ),
            _render_cloudwatch_steps(),
            render_expandable(
                "Grafana, curl and other tools",
                rx.el.ul(
                    *endpoints,
                    rx.el.li(
                        "Send this secret as a bearer token or a password:",
                        render_command(_fill_in_secret(snippets.SECRET), label="Alert secret"),
                    ),
                    rx.el.li(
                        "To send a critical test alert, which pages whoever is on call:",
                        render_command(_fill_in_secret(SetupState.curl), label="Command that sends an alert"),
                    ),
                    class_name="examples",
                ),
                rx.el.p("The ", render_server_link("API reference", "/docs"), " also covers Amazon SNS and PagerDuty."),
            ),
            render_expandable(
                "Report deployments (recommended)",
                rx.el.p(
                    "Many incidents begin with a release. Run this in your pipeline, so that a bad one can be found "
                    "and rolled back. ",
                    render_help_link("See GitHub, GitLab and Argo CD.", "deployments"),
                ),
                render_command(_fill_in_secret(SetupState.deployment), label="Command that reports a deployment"),
            ),
        ),
    )


def _fill_in_secret(snippet: str) -> rx.Var[str]:
    return (
        rx.Var.create(snippet)
        .replace(snippets.SECRET, rx.cond(_HAS_SECRET, ShownSecretState.secret, snippets.SECRET))
        .to(str)
    )


def _render_cloudwatch_steps() -> rx.Component:
    unreachable = rx.el.p(
        "SNS needs a public HTTPS address, and this page was opened without one. Put yours into the command."
    )
    is_https = SetupState.origin.startswith("https://")
    origin = rx.cond(is_https & ~SetupState.is_local, SetupState.origin, "https://YOUR_HOST")
    steps = (
        rx.el.p("Make your alarms notify an SNS topic, for both ALARM and OK."),
        rx.fragment(
            rx.el.p("Add this to ", rx.el.code(".env"), " and restart. Without it, any AWS account can send alerts."),
            render_command(_SNS_TOPICS, label="Variable that lists the SNS topics"),
        ),
        rx.fragment(
            rx.el.p("Subscribe this server to the topic. It confirms the subscription by itself."),
            rx.cond(SetupState.is_local | ~is_https, unreachable),
            render_command(_SNS_SUBSCRIBE, origin, "/api/alerts/sns", label="Command that subscribes to the topic"),
        ),
    )
    return render_expandable(
        "CloudWatch alarms through SNS",
        rx.el.ol(*map(rx.el.li, steps), class_name="instructions"),
        rx.el.p("If AWS cannot reach this server, ", render_help_link("use an SQS queue instead.", "alarms")),
    )


def render_systems_step() -> rx.Component:
    """Render the step that connects hosts, AWS accounts, clusters and Prometheus."""
    return render_setup_step(
        "systems",
        "A connected system is read to find the root cause. Nothing is changed there until you allow a fix.",
        rx.el.div(
            render_system_connections(),
            rx.cond(_VIEW.systems.rows, render_step_test_form("infrastructure", "Test all systems")),
            render_step_result("infrastructure"),
            _render_metrics_part(),
            render_services_part(),
            id="infrastructure",
        ),
    )


def _render_metrics_part() -> rx.Component:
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
    return render_step_part(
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


def render_disconnect_prometheus_dialog() -> rx.Component:
    """Render the dialog that asks for confirmation before Prometheus is disconnected."""
    return render_dialog(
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
    )
