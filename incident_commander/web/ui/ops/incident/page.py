"""Builds the page of one incident."""

import reflex as rx

from incident_commander.web.ui.components.badges import chip
from incident_commander.web.ui.components.browser import LongName, TabTitle
from incident_commander.web.ui.components.dialogs import opener
from incident_commander.web.ui.components.model_trace import model_trace
from incident_commander.web.ui.components.panels import columns, muted, placeholder, question, tabs
from incident_commander.web.ui.reflex_internals import by_row
from incident_commander.web.views.pages.address import PATHS, TABS

from ..ai import ai_of_incident
from ..declaring import declaration_result
from ..frame import hidden_notice, live_page, message
from ..incident_list import when
from ..investigate.browser import FirstTab, OpeningTab
from ..investigate.tab import investigate
from ..state import LiveState
from . import decision, learning, panels, people, review
from .approvals import approvals
from .file_diffs import changed_files
from .firing import alerts
from .now import explanation, now
from .responders import VIEWER_IS_ASKED
from .suggestions import order_dialog, suggestions

_NOT_REAL = {"recording": "Recorded practice", "backtest": "Backtest (no action ran)", "fix": "Not an incident"}


def one_incident() -> rx.Component:
    """Render one live, practice or recorded incident."""
    tab = rx.el.div(_tab(), class_name="column", data_tab=LiveState.tab)
    shown = rx.el.div(
        TabTitle.create(text=LiveState.head.title),
        _head(),
        declaration_result(),
        approvals(),
        changed_files(),
        hidden_notice(),
        _tabs(),
        OpeningTab.create(tab, placeholder(6), precedence=LiveState.precedence, tab=LiveState.tab),
        rx.cond(people.IS_STORED, people.note()),
        rx.cond(people.IS_REAL, rx.fragment(people.menu(), people.dialogs(), order_dialog(), learning.correction())),
        class_name="incident-page",
    )
    unknown = message(
        rx.el.h1("Incident not found"),
        rx.el.p("The link may be incomplete, or from another installation."),
        muted("Details: ", LiveState.missing, "."),
        rx.el.p(rx.el.a("All incidents", href=PATHS["list"])),
    )
    return live_page(PATHS["list"], rx.cond(LiveState.missing != "", unknown, shown))


def _tabs() -> rx.Component:
    has_model = LiveState.suggestions.investigated | (LiveState.tab == "model")
    only_if = dict.fromkeys(("investigate", "evidence", "postmortem", "what-if"), LiveState.about.kind != "fix")
    usual = TABS["incident"]
    orders = ({"investigate": usual["investigate"], **usual}, usual)
    bars = (tabs(each, LiveState.tab, "?tab=", "Parts of the incident", model=has_model, **only_if) for each in orders)
    return FirstTab.create(*bars, precedence=LiveState.precedence)


def _head() -> rx.Component:
    head, about = LiveState.head, LiveState.about
    return rx.el.header(
        rx.el.div(
            chip(head.severity, head.severity, "severity"),
            chip(rx.cond(about.snoozed != "", f"Snoozed until {about.snoozed}", head.state), head.group, "status"),
            rx.cond(
                about.kind != "real",
                chip(rx.match(about.kind, *_NOT_REAL.items(), "Practice"), "simulated", "clock"),
            ),
            rx.cond(head.environment != "", chip(head.environment)),
            when(head),
            class_name="head-marks",
        ),
        rx.el.h1(LongName.create(text=head.title), id="incident-title"),
        rx.el.div(
            rx.el.button(
                people.label("link", "Copy link"), type="button", class_name="secondary copy-link", data_copy=""
            ),
            rx.cond(people.IS_REAL, opener(people.label("ellipsis", "More"), "more", "secondary more-button")),
            rx.cond(people.IS_OPEN, opener(people.label("circle-check", "Resolve"), "resolve", "secondary resolve")),
            rx.cond(people.IS_STORED & ~about.ended, _acknowledge()),
            class_name="buttons",
        ),
        id="incident",
    )


def _acknowledge() -> rx.Component:
    """Render the Acknowledge button. It turns into plain text when pressed, so a second tap has no effect."""
    head = LiveState.head
    style = rx.cond(head.asks, "secondary acknowledge", "primary acknowledge")
    return rx.cond(
        (head.taken_by == "") | VIEWER_IS_ASKED,
        people.command(people.label("hand", "Acknowledge"), "take", style),
        rx.el.span(people.label("check", "Acknowledged"), class_name="acknowledge"),
    )


def _any(items: tuple[object, ...]) -> rx.Var[bool]:
    return rx.Var.create(items).bool()


def _tab() -> rx.Component:
    blind = LiveState.about.blind
    sees = blind.reason == ""
    shown = {
        "evidence": (
            "What points to the root cause, and which data is missing?",
            rx.cond(
                sees,
                columns(
                    [
                        panels.hypotheses(),
                        suggestions(),
                        panels.also_changed(),
                        decision.predictions(),
                        ai_of_incident(),
                    ],
                    [alerts(), panels.changes(), panels.gaps(), panels.side_notes()],
                ),
                rx.fragment(
                    explanation(blind),
                    rx.cond(_any(LiveState.hypotheses) | _any(LiveState.hints), panels.hypotheses()),
                    suggestions(),
                    rx.cond(LiveState.changes, panels.changes()),
                    alerts(),
                    panels.side_notes(),
                    ai_of_incident(),
                ),
            ),
        ),
        "model": (
            "What was the model asked, what did it read, and what did it answer?",
            model_trace(by_row(LiveState.model_traces), LiveState.without_trace),
        ),
        "decision": (
            "Which fix was chosen, who chose it, and did it work?",
            rx.cond(
                sees | _any(LiveState.plans) | (LiveState.action.text != ""),
                rx.fragment(columns([decision.action(), decision.plans()], [decision.ballots()]), panels.stages()),
                rx.fragment(rx.el.p("The agents proposed no fix and did not vote."), explanation(blind)),
            ),
        ),
        "timeline": ("What happened when, and who was notified?", columns([panels.timeline()], [decision.updates()])),
        "postmortem": (
            "What can we learn from this incident?",
            rx.el.div(
                review.postmortem(),
                rx.el.div(review.action_items(), review.versions(), class_name="column"),
                class_name="main-and-side",
            ),
        ),
        "what-if": ("What did the decision depend on?", review.what_if()),
    }
    cases = ((tab, rx.fragment(question(asked), content)) for tab, (asked, content) in shown.items())
    return rx.fragment(rx.match(LiveState.tab, *cases, ("investigate", investigate()), now()))
