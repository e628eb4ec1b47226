"""The panels that show an incident's alerts.

The Overview tab groups the alerts by rule. The alerts are also listed individually next to the evidence.
"""

import reflex as rx

from incident_commander.web.ui.components.badges import render_chip
from incident_commander.web.ui.components.browser import LongName
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.panels import (
    render_empty_state,
    render_expandable,
    render_expandable_line,
    render_first_rows,
    render_folded_panel,
    render_muted_text,
    render_panel,
    render_rows,
)
from incident_commander.web.ui.hosting.links import render_server_link
from incident_commander.web.ui.reflex_internals import create_row_list_var
from incident_commander.web.views.incident.alerts import (
    UNFOLDED_LABELS,
    IncidentAlertRow,
    InstanceRow,
    LinkRow,
    RuleRow,
)

from ..state import LiveState
from .people import IS_OPEN
from .picker import render_picker_button

_UNFOLDED = 3


def render_firing_alerts() -> rx.Component:
    """Render the line that counts the firing alerts, and opens to show them."""
    shown, rules = LiveState.firing, create_row_list_var(LiveState.rules)
    folded = render_folded_panel(
        shown.title,
        rx.cond(shown.labels, _labels(shown.labels, "Shared labels")),
        render_rows(rules, _rule),
        rx.el.p(rx.el.a(rx.cond(shown.more != "", shown.more, "All alerts"), href="?tab=evidence#alerts")),
        name="firing",
    )
    return rx.cond(LiveState.rules, folded)


def render_alert_links(found: tuple[LinkRow, ...]) -> rx.Component:
    """Render an alert's links, which open in a new tab."""
    return rx.cond(found, rx.el.div(rx.foreach(found, _link), class_name="alert-links"))


def render_incident_alerts() -> rx.Component:
    """Render every alert, with its source and the reason why it belongs to this incident."""
    everything = render_server_link("Open the timeline as JSON", f"/api/incidents/{LiveState.head.id}/timeline")
    return render_panel(
        "Alerts",
        render_first_rows(
            create_row_list_var(LiveState.alerts),
            _alert,
            _UNFOLDED,
            render_empty_state("No alerts are stored with this incident."),
        ),
        rx.cond(LiveState.firing.more != "", render_muted_text(LiveState.firing.more, " ", everything)),
        name="alerts",
    )


def _rule(row: RuleRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.cond(
                row.status == "firing",
                render_chip(row.severity, row.severity, "severity"),
                render_chip(row.status, row.status, "status"),
            ),
            rx.el.h3(LongName.create(text=row.name)),
            rx.cond(row.total > 1, render_chip(f"{row.total} alerts")),
            rx.el.p(
                rx.cond(row.service != "", rx.el.span(row.service)),
                rx.el.time("since ", row.began),
                class_name="row-meta",
            ),
            class_name="row-line",
        ),
        rx.cond(row.summary != "", rx.el.p(row.summary)),
        render_expandable(
            "Details",
            rx.cond(row.description != "", rx.el.p(row.description, class_name="alert-text")),
            rx.cond(row.labels, _labels(row.labels)),
            render_rows(row.instances, _instance, class_name="instances"),
            rx.cond(row.more > 0, rx.el.p(rx.el.a(row.more, " more of this rule", href="?tab=evidence#alerts"))),
            render_alert_links(row.links),
            open=rx.Var.create(LiveState.rules).length() == 1,
        ),
        key=row.key,
        class_name="alert",
    )


def _instance(row: InstanceRow) -> rx.Component:
    return rx.el.li(_labels(row.labels), rx.cond(row.text != "", rx.el.p(row.text, class_name="alert-text")))


def _alert(row: IncidentAlertRow) -> rx.Component:
    place = {"service": row.silenced_as, "environment": LiveState.head.environment}
    return rx.el.li(
        render_expandable_line(
            [
                render_chip(row.status, row.status, "status"),
                rx.el.strong(LongName.create(text=row.name)),
                rx.el.span(row.service),
            ],
            rx.cond(row.summary != "", rx.el.p(row.summary, class_name="alert-text")),
            rx.cond(row.labels, _labels(row.labels)),
            rx.el.p(
                rx.el.span(row.severity),
                rx.el.span("from ", row.sources),
                rx.el.time("since ", row.began),
                class_name="row-meta",
            ),
            rx.cond(row.reason != "", rx.el.p("Why it belongs to this incident: ", row.reason, class_name="row-meta")),
        ),
        rx.cond(
            IS_OPEN,
            rx.el.div(
                render_dialog_button("Silence", "silence", "quiet-button", alert=row.name, matchers="", **place),
                render_picker_button("Move", "move", "quiet-button", row.fingerprint, shown=row.name),
                class_name="buttons",
            ),
        ),
        class_name="alert",
    )


def _labels(labels: tuple[str, ...], name: str = "") -> rx.Component:
    first, rest = rx.foreach(labels[:UNFOLDED_LABELS], rx.el.code), rx.foreach(labels[UNFOLDED_LABELS:], rx.el.code)
    return rx.fragment(
        rx.el.p(*([rx.el.span(name)] if name else []), first, class_name="labels"),
        rx.cond(labels[UNFOLDED_LABELS:], render_expandable("Show more labels", rx.el.p(rest, class_name="labels"))),
    )


def _link(link: LinkRow) -> rx.Component:
    return rx.el.a(link.name, render_icon("external-link"), href=link.href, target="_blank", rel="noreferrer")
