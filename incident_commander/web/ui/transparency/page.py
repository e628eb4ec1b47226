"""Builds the /transparency page: the choice of recordings, and the selected one with its summary and tabs."""

import reflex as rx

from ..components.badges import render_chip
from ..components.chrome import render_page
from ..components.commands import render_command
from ..components.first_screen import render_first_screen
from ..components.icons import render_icon
from ..components.panels import render_empty_state, render_placeholder, render_question, render_tabs
from .address import PATH, TABS, YOURS, Place, format_tab_label
from .analytics import render_analytics_tab
from .communication import render_communication_tab
from .confidence import render_confidence_tab
from .decisions import render_decisions_tab
from .details import RevealDetails
from .live_faults import render_live_faults
from .own_run import render_own_run
from .own_run_state import OwnRunState
from .real_incidents import render_real_incidents
from .reasoning import render_reasoning_tab
from .services import render_ai_services_tab
from .state import CardRow, TransparencyState
from .summary import render_recording_summary
from .what_if import render_what_if_tab


def render_transparency_page() -> rx.Component:
    """Render the page for engineers."""
    content = rx.el.div(
        _recordings(),
        rx.el.div(
            rx.cond(
                TransparencyState.problem != "",
                rx.el.div(
                    rx.cond(
                        TransparencyState.head.name == "",
                        rx.el.h1("This recording cannot be shown"),
                        rx.el.h2("Something went wrong"),
                    ),
                    rx.el.p(TransparencyState.problem, id="problem"),
                    class_name="panel problem-panel",
                    role="alert",
                ),
            ),
            rx.match(TransparencyState.place, ("own", render_own_run()), ("live", render_live_faults()), _recording()),
            class_name="exhibit",
        ),
        class_name="transparency",
    )
    is_ready = TransparencyState.loaded | (TransparencyState.problem != "")
    return render_page(render_first_screen(content, PATH, TransparencyState, ready=is_ready), current=PATH)


def _recording() -> rx.Component:
    return rx.cond(
        TransparencyState.head.name != "", rx.fragment(render_recording_summary(), _tabs(), _shown()), _nothing()
    )


def _recordings() -> rx.Component:
    trials = (
        _trial(
            "own",
            "flask-conical",
            "In a private simulation",
        ),
        _trial("live", "radio", "In the running agents"),
    )
    scenarios = rx.el.nav(
        rx.foreach(TransparencyState.scenarios, _render_scenario), id="scenarios", aria_label="Scenarios"
    )
    is_featured = rx.Var.create(TransparencyState.scenarios).pluck("name").contains(TransparencyState.name)
    shown = (TransparencyState.place == "recording") & ~is_featured
    listed = rx.el.details(
        rx.el.summary(rx.el.span("Incidents and recordings"), rx.cond(shown, rx.el.strong(TransparencyState.label))),
        rx.el.ul(
            render_real_incidents(), _own_card(), rx.foreach(TransparencyState.cards, _card), class_name="recordings"
        ),
        rx.cond(TransparencyState.loaded | (TransparencyState.problem != ""), rx.fragment(), render_placeholder(6)),
        id="recordings",
        open=TransparencyState.problem != "",
        data_closes_on_choice=True,
    )
    return rx.el.aside(
        scenarios,
        listed,
        rx.el.div(rx.el.h2("Inject faults"), rx.el.ul(*trials, class_name="trial-ways"), class_name="trials"),
        class_name="recordings-list",
        aria_label="Recordings and fault injection",
    )


def _is_here(name: rx.Var[str] | str) -> rx.Var[str]:
    return rx.cond((TransparencyState.place == "recording") & (TransparencyState.name == name), "true", "false")


def _render_scenario(row: CardRow) -> rx.Component:
    return rx.el.a(
        row.label,
        href=f"{PATH}?{row.query}&tab={TransparencyState.tab}",
        aria_current=_is_here(row.name),
        title=row.title,
        prevent_scroll_reset=True,
    )


def _own_card() -> rx.Component:
    ending = OwnRunState.ending
    return rx.cond(
        ending.there,
        rx.el.li(
            rx.el.a(
                rx.el.span("Your own run", class_name="card-label"),
                rx.el.span(ending.scenario, ", case ", ending.seed, class_name="card-title"),
                rx.el.span(
                    render_chip(ending.status_text, ending.status, "status"),
                    rx.cond(ending.faults, rx.el.span("with faulty agents")),
                    class_name="incident-meta",
                ),
                href=f"{PATH}?recording={YOURS}&tab={TransparencyState.tab}",
                aria_current=_is_here(YOURS),
                prevent_scroll_reset=True,
            )
        ),
    )


def _trial(place: Place, symbol: str, label: str) -> rx.Component:
    return rx.el.li(
        rx.el.a(
            render_icon(symbol),
            label,
            href=f"{PATH}?fail={place}",
            aria_current=rx.cond(TransparencyState.place == place, "true", "false"),
            prevent_scroll_reset=True,
        )
    )


def _card(row: CardRow) -> rx.Component:
    return rx.el.li(
        rx.el.a(
            rx.el.span(row.label, class_name="card-label"),
            rx.cond(
                row.problem == "",
                rx.fragment(
                    rx.el.span(
                        render_chip(row.status_text, row.status, "status"),
                        rx.el.span(row.verdict),
                        class_name="incident-meta",
                    ),
                    rx.cond(row.services != "", rx.el.span(row.services, class_name="card-services")),
                ),
                rx.el.span(rx.el.strong("Cannot be shown. "), row.problem, class_name="card-problem"),
            ),
            href=f"{PATH}?{row.query}&tab={TransparencyState.tab}",
            aria_current=_is_here(row.name),
            title=row.title,
            prevent_scroll_reset=True,
        ),
        data_problem=row.problem != "",
    )


def _tabs() -> rx.Component:
    href = f"{PATH}?recording={TransparencyState.name}&tab="
    return render_tabs(
        {tab: format_tab_label(tab) for tab in TABS}, TransparencyState.tab, href, "Parts of the recording"
    )


def _shown() -> rx.Component:
    shown = {
        "decisions": ("Why was this plan chosen, and is the vote genuine?", render_decisions_tab()),
        "confidence": ("How sure were the agents, and how reliable are their scores?", render_confidence_tab()),
        "communication": ("Which messages were written, and for whom?", render_communication_tab()),
        "services": ("What did each AI service contribute?", render_ai_services_tab()),
        "analytics": ("What did the incident cost, and where did the time go?", render_analytics_tab()),
        "what-if": ("What would have changed the decision?", render_what_if_tab()),
    }
    cases = ((tab, rx.fragment(render_question(asked), content)) for tab, (asked, content) in shown.items())
    return rx.el.div(
        rx.match(TransparencyState.tab, ("reasoning", render_reasoning_tab()), *cases),
        RevealDetails.create(),
        class_name="tab",
        data_tab=TransparencyState.tab,
    )


def _nothing() -> rx.Component:
    none = rx.el.div(
        rx.el.h1("There are no recordings"),
        render_empty_state("This page explains the decisions in recorded incidents. To record some, run this command."),
        render_command("incident-commander record-scenarios", label="Command that records the scenarios"),
        class_name="panel nothing",
    )
    loading = rx.el.div(rx.el.h1("Transparency"), render_placeholder(8), class_name="panel nothing")
    is_empty = TransparencyState.loaded & (TransparencyState.name == "")
    return rx.cond(TransparencyState.problem != "", rx.fragment(), rx.cond(is_empty, none, loading))
