"""The Investigate tab: what was read, the first clues, the services, and all telemetry on one time axis."""

import reflex as rx

from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.panels import render_muted_text, render_panel

from ..incident.fix_card import render_remedy
from ..state import LiveState
from .board import render_telemetry_board
from .clues import render_clues
from .model_steps import render_model_progress, render_standalone_citation
from .service_map import render_service_map
from .source_query import render_source_query_button, render_source_query_form


def render_investigate_tab() -> rx.Component:
    """Render the tab, or the reason why it has nothing to show."""
    view = LiveState.investigate
    first_clues = rx.cond(LiveState.clues, render_panel("Look at these first", render_clues(), name="first-clues"))
    shown = rx.fragment(
        rx.el.div(first_clues, render_service_map(), class_name="clues-and-map"), render_telemetry_board()
    )
    return rx.el.div(
        render_standalone_citation(),
        _state(),
        rx.cond(view.overview.unread != "", _overview()),
        render_model_progress(),
        rx.cond(view.nothing != "", _nothing(), shown),
        class_name="investigate",
    )


def _state() -> rx.Component:
    view = LiveState.investigate
    cause = view.cause
    return rx.el.p(
        rx.el.span(rx.el.strong(cause.headline), " ", cause.basis, " ", view.next_step),
        rx.el.a("Why?", href="?tab=why"),
        id="investigate-state",
    )


def _overview() -> rx.Component:
    view = LiveState.investigate
    overview = view.overview
    gaps = rx.el.details(rx.el.summary(overview.unread), rx.el.ul(rx.foreach(overview.gaps, lambda gap: rx.el.li(gap))))
    return rx.el.section(
        rx.el.dl(
            _line("triangle-alert", "Abnormal", overview.abnormal, "abnormal"),
            rx.cond(
                overview.has_healthy,
                _line("check", "Normal", overview.normal, "normal"),
                _line("minus", "Normal", overview.normal, "unknown"),
            ),
            _line(
                "eye-off",
                "Not read",
                rx.cond(overview.gaps, gaps, rx.el.span(overview.unread)),
                rx.cond(overview.has_failures, "failed", "unread"),
            ),
        ),
        rx.foreach(view.notices, lambda notice: rx.el.p(render_icon("info"), notice, class_name="overview-notice")),
        id="overview",
        class_name="panel",
        aria_label="What was read",
    )


def _line(symbol: str, name: str, value: rx.Component | str, state: rx.Var[str] | str) -> rx.Component:
    return rx.el.div(rx.el.dt(render_icon(symbol), name), rx.el.dd(value), data_state=state)


def _nothing() -> rx.Component:
    view = LiveState.investigate
    return rx.el.section(
        rx.el.h2(view.nothing),
        rx.cond(view.nothing_detail != "", render_muted_text(view.nothing_detail)),
        render_remedy(LiveState.about.blind),
        *(
            part
            for signal in ("metrics", "logs")
            for part in (render_source_query_button(signal), render_source_query_form(signal))
        ),
        id="nothing-to-investigate",
        class_name="panel nothing",
    )
