"""Builds the /transparency page: the list of recordings, and the selected recording with its summary and tabs."""

import reflex as rx

from ..components.badges import chip
from ..components.chrome import page
from ..components.commands import command
from ..components.icons import icon
from ..components.panels import empty, placeholder, question, tabs
from .address import PATH, TABS, YOURS, Place, tab_label
from .analytics import analytics
from .communication import communication
from .confidence import confidence
from .decisions import decisions
from .details import RevealDetails
from .live_faults import live_faults
from .own_run import own_run
from .own_run_state import OwnRunState
from .real_incidents import real_incidents
from .reasoning import reasoning
from .services import services
from .state import CardRow, TransparencyState
from .summary import summary
from .what_if import what_if


def transparency() -> rx.Component:
    """Render the page for engineers."""
    return page(
        rx.el.div(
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
                rx.match(TransparencyState.place, ("own", own_run()), ("live", live_faults()), _recording()),
                class_name="exhibit",
            ),
            class_name="transparency",
        ),
        current=PATH,
    )


def _recording() -> rx.Component:
    return rx.cond(TransparencyState.head.name != "", rx.fragment(summary(), _tabs(), _shown()), _nothing())


def _recordings() -> rx.Component:
    trials = (
        _trial(
            "own",
            "flask-conical",
            "In a private simulation",
        ),
        _trial("live", "radio", "In the running agents"),
    )
    shown = TransparencyState.place == "recording"
    listed = rx.el.details(
        rx.el.summary(rx.el.span("Incidents and recordings"), rx.cond(shown, rx.el.strong(TransparencyState.label))),
        rx.el.ul(real_incidents(), _own_card(), rx.foreach(TransparencyState.cards, _card), class_name="recordings"),
        rx.cond(TransparencyState.loaded | (TransparencyState.problem != ""), rx.fragment(), placeholder(6)),
        id="recordings",
        open=TransparencyState.problem != "",
        data_closes_on_choice=True,
    )
    return rx.el.aside(
        listed,
        rx.el.div(rx.el.h2("Inject faults"), rx.el.ul(*trials, class_name="trial-ways"), class_name="trials"),
        class_name="recordings-list",
        aria_label="Recordings and fault injection",
    )


def _is_here(name: rx.Var[str] | str) -> rx.Var[str]:
    return rx.cond((TransparencyState.place == "recording") & (TransparencyState.name == name), "true", "false")


def _own_card() -> rx.Component:
    ending = OwnRunState.ending
    return rx.cond(
        ending.there,
        rx.el.li(
            rx.el.a(
                rx.el.span("Your own run", class_name="card-label"),
                rx.el.span(ending.scenario, ", case ", ending.seed, class_name="card-title"),
                rx.el.span(
                    chip(ending.status_text, ending.status, "status"),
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
            icon(symbol),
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
                        chip(row.status_text, row.status, "status"),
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
    return tabs({tab: tab_label(tab) for tab in TABS}, TransparencyState.tab, href, "Parts of the recording")


def _shown() -> rx.Component:
    shown = {
        "decisions": ("Why was this plan chosen, and is the vote genuine?", decisions()),
        "confidence": ("How sure were the agents, and how reliable are their probabilities?", confidence()),
        "communication": ("Which messages were written, and for whom?", communication()),
        "services": ("Which AI services were asked, and what did they change?", services()),
        "analytics": ("What did the incident cost, and where did the time go?", analytics()),
        "what-if": ("What would have changed the decision?", what_if()),
    }
    cases = ((tab, rx.fragment(question(asked), content)) for tab, (asked, content) in shown.items())
    return rx.el.div(
        rx.match(TransparencyState.tab, ("reasoning", reasoning()), *cases),
        RevealDetails.create(),
        class_name="tab",
        data_tab=TransparencyState.tab,
    )


def _nothing() -> rx.Component:
    none = rx.el.div(
        rx.el.h1("There are no recordings"),
        empty("This page explains the decisions in recorded incidents. To record some, run this command."),
        command("incident-commander record-scenarios", label="Command that records the scenarios"),
        class_name="panel nothing",
    )
    loading = rx.el.div(rx.el.h1("Transparency"), placeholder(8), class_name="panel nothing")
    is_empty = TransparencyState.loaded & (TransparencyState.name == "")
    return rx.cond(TransparencyState.problem != "", rx.fragment(), rx.cond(is_empty, none, loading))
