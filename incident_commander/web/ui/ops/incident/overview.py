"""Renders the Overview tab: the latest update, the cause, one plot, the fix card, the alerts, and a question."""

import reflex as rx

from incident_commander.web.ui.components.badges import render_provenance
from incident_commander.web.ui.components.charts import render_plot
from incident_commander.web.ui.components.graph import render_graph_node, render_service_graph
from incident_commander.web.ui.components.panels import (
    render_expandable,
    render_fact,
    render_folded_panel,
    render_muted_text,
    render_warning,
)
from incident_commander.web.ui.reflex_internals import create_row_list_var

from ..coordination.follow_ups import render_follow_ups_panel
from ..coordination.updates import render_updates_panel
from ..state import LiveState
from ..trial_mode import render_withheld_pages
from .ask import render_ask_panel
from .firing import render_firing_alerts
from .fix_card import render_fix_card
from .learning import render_cause_controls
from .people import (
    IS_MERGED,
    IS_REAL,
    IS_STORED,
    MAY_RESPOND,
    add_note,
    render_command_button,
    render_icon_label,
    render_update_button,
)
from .responders import VIEWER_IS_ASKED, render_responders_panel


def render_overview_tab() -> rx.Component:
    """Render the first screen of an incident. Somebody who is asked to help sees that request first."""
    rest = rx.el.div(
        _render_plot(),
        rx.cond(~VIEWER_IS_ASKED, render_responders_panel()),
        rx.cond(
            rx.Var.create(LiveState.coordination.follow_ups).pluck("is_saved").contains(True), render_follow_ups_panel()
        ),
        render_withheld_pages(),
        render_firing_alerts(),
        _render_affected_services(),
        rx.cond(IS_STORED, _render_latest_note()),
        rx.cond(LiveState.about.kind != "fix", render_ask_panel()),
        class_name="column",
    )
    overview = rx.el.div(_render_cause(), render_fix_card(), rest, class_name="incident-overview")
    return rx.fragment(rx.cond(VIEWER_IS_ASKED, render_responders_panel()), render_updates_panel(), overview)


def _render_cause() -> rx.Component:
    overview, cause = LiveState.overview, LiveState.overview.cause
    evidence = rx.el.div(
        rx.foreach(cause.model_notes, lambda note: rx.el.p(note)),
        rx.cond(cause.quotation != "", rx.el.p(cause.quotation)),
        class_name="cause-evidence",
    )
    return rx.el.section(
        rx.cond(overview.warning != "", render_warning(rx.el.p(overview.warning))),
        rx.foreach(LiveState.held_steps, _render_held_step),
        rx.foreach(overview.declarations, lambda declaration: rx.el.p(declaration)),
        rx.el.h2(cause.headline),
        rx.el.p(cause.basis, " ", rx.el.a("Why?", href="?tab=why"), class_name="cause-basis"),
        evidence,
        rx.cond(cause.disagreement != "", rx.el.p(cause.disagreement, id="disagreement")),
        rx.cond(
            cause.missing != "", render_expandable("Some data is missing", rx.el.p(cause.missing), id="missing-data")
        ),
        render_cause_controls(),
        rx.cond(overview.model_offer != "", _render_model_offer()),
        id="cause",
        class_name="panel",
        aria_label="Cause",
        data_certainty=cause.certainty,
    )


def _render_model_offer() -> rx.Component:
    request = render_command_button(render_icon_label("refresh-cw", "Investigate with the model"), "investigate")
    return rx.el.div(render_muted_text(LiveState.overview.model_offer), rx.cond(MAY_RESPOND, request), id="model-offer")


def _render_held_step(sentence: str) -> rx.Component:
    return render_warning(rx.el.p(rx.el.strong("Paging waits. "), sentence), data_held="")


def _render_plot() -> rx.Component:
    about = LiveState.about
    shown = rx.el.section(
        rx.el.h2("Plot", class_name="sr-only"),
        rx.el.div(rx.foreach(create_row_list_var(LiveState.plots), render_plot), class_name="plots"),
        rx.cond(IS_REAL, rx.el.p(render_provenance(about.source_kind, about.source), class_name="row-meta")),
        id="plots",
        class_name="panel",
    )
    return rx.cond(LiveState.plots, shown)


def _render_affected_services() -> rx.Component:
    overview, graph = LiveState.overview, LiveState.topology
    drawing = rx.fragment(
        render_service_graph(graph),
        rx.el.ol(rx.foreach(graph.path, render_graph_node), class_name="graph-path"),
        rx.cond(graph.hidden > 0, render_muted_text(graph.hidden, " more affected services are not shown.")),
    )
    times = rx.el.dl(
        render_fact("Started", overview.began),
        rx.cond(overview.checked != "", render_fact("Last checked", overview.checked)),
        class_name="facts",
    )
    return render_folded_panel(
        "Affected services", rx.cond(graph.nodes, drawing), times, name="topology", note=overview.affected
    )


def _render_latest_note() -> rx.Component:
    note, has_updates = LiveState.overview.note, rx.Var.create(LiveState.coordination.latest).bool()
    post = render_update_button(render_icon_label("megaphone", "Post an update"), "quiet-button")
    return rx.el.div(
        rx.cond(note != "", rx.el.p(note)),
        rx.el.div(add_note(), rx.cond(MAY_RESPOND & ~IS_MERGED & ~has_updates, post), class_name="buttons"),
        id="latest",
    )
