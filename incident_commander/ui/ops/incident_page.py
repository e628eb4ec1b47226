"""Builds the page of one incident."""

import reflex as rx

from ...views.pages.address import PATHS, TABS
from ..components.badges import chip
from ..components.browser import TabTitle
from ..components.dialogs import opener
from ..components.operator import SIGNED_IN
from ..components.panels import columns, question, tabs
from ..operator import OperatorState
from . import decision, incident, people, review
from .ai import ai_of_incident
from .approvals import approvals
from .frame import live_page, message
from .incident_list import when
from .now import now
from .state import LiveState

_NOT_REAL = {"recording": "Recorded practice", "backtest": "Backtest: nothing was done"}


def one_incident() -> rx.Component:
    """One live, practice or recorded incident."""
    shown = rx.el.div(
        TabTitle.create(text=LiveState.head.title),
        _head(),
        approvals(),
        tabs(TABS["incident"], LiveState.tab, "?tab=", "Parts of the incident"),
        rx.el.div(_tab(), class_name="column", data_tab=LiveState.tab),
        rx.cond(people.IS_REAL, rx.fragment(people.menu(), people.dialogs())),
        class_name="incident-page",
    )
    unknown = message(
        rx.el.h1("There is no such incident"),
        rx.el.p("The link may be incomplete, or from another installation: ", LiveState.missing, "."),
        rx.el.p(rx.el.a("All incidents", href=PATHS["list"])),
    )
    return live_page(PATHS["list"], rx.cond(LiveState.missing != "", unknown, shown))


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
        rx.el.h1(head.title, id="incident-title"),
        rx.el.div(
            rx.el.button("Copy link", type="button", class_name="secondary", data_copy=""),
            rx.cond(people.IS_REAL, opener("More", "more")),
            rx.cond(
                people.IS_OPEN & ~head.asks,
                rx.cond(
                    SIGNED_IN & (head.taken_by == OperatorState.operator),
                    opener("Close", "close", "primary"),
                    people.command("Acknowledge", "take", "primary"),
                ),
            ),
            class_name="buttons",
        ),
        id="incident",
    )


def _tab() -> rx.Component:
    shown = {
        "evidence": (
            "What points to this cause, and what was not seen?",
            columns(
                [incident.hypotheses(), decision.predictions(), ai_of_incident()],
                [incident.alerts(), incident.changes(), incident.gaps()],
            ),
        ),
        "decision": (
            "What was decided, by whom, and did it work?",
            rx.fragment(columns([decision.action(), decision.plans()], [decision.ballots()]), incident.stages()),
        ),
        "timeline": ("What happened when, and who was notified?", columns([incident.timeline()], [decision.updates()])),
        "postmortem": (
            "What do we learn from it?",
            rx.el.div(
                review.postmortem(),
                rx.el.div(review.action_items(), review.versions(), class_name="column"),
                class_name="main-and-side",
            ),
        ),
        "what-if": ("What did the decision depend on?", review.what_if()),
    }
    cases = ((tab, rx.fragment(question(asked), content)) for tab, (asked, content) in shown.items())
    return rx.fragment(rx.match(LiveState.tab, *cases, now()))
