"""Builds the page of one incident."""

from typing import Any

import reflex as rx

from incident_commander.core.health import SETUP_PATH
from incident_commander.web.ui.components.badges import render_chip
from incident_commander.web.ui.components.browser import LongName, TabTitle
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.operator import SIGNED_IN, has_viewer_right, render_access_denied
from incident_commander.web.ui.components.panels import (
    render_muted_text,
    render_question,
    render_tabs,
)
from incident_commander.web.views.pages.address import PATHS, TABS

from ..coordination.follow_ups import HAS_FOLLOW_UPS, render_follow_up_dialogs, render_follow_ups_panel
from ..coordination.team import render_team_dialogs, render_team_line
from ..coordination.updates import render_update_dialogs
from ..declaring import render_declaration_result
from ..frame import render_hidden_notice, render_live_page, render_page_message
from ..incident_list import render_incident_time
from ..investigate.tab import render_investigate_tab
from ..state import LiveState
from ..timeline import render_timeline_tab
from ..why.page import render_why_view
from . import learning, people, review
from .approvals import render_approval_bar
from .overview import render_overview_tab
from .responders import VIEWER_IS_ASKED
from .suggestions import render_order_dialog

_NOT_REAL = {"recording": "Recorded demo", "backtest": "Backtest (no action ran)", "fix": "Not an incident"}


def render_incident_page() -> rx.Component:
    """Render one live, demo or recorded incident."""
    shown = rx.el.div(
        TabTitle.create(text=LiveState.head.title),
        _head(),
        render_declaration_result(),
        _tabs(),
        rx.el.div(
            rx.cond(LiveState.tab != "now", render_approval_bar()), _tab(), class_name="column", data_tab=LiveState.tab
        ),
        render_hidden_notice(),
        rx.cond(people.IS_STORED, people.render_note_dialog()),
        rx.cond(HAS_FOLLOW_UPS, render_follow_up_dialogs()),
        rx.cond(
            people.IS_REAL,
            rx.fragment(
                people.render_command_menu(),
                people.render_command_dialogs(),
                render_order_dialog(),
                render_update_dialogs(),
                render_team_dialogs(),
                learning.render_correct_cause_dialog(),
            ),
        ),
        class_name="incident-page",
        key=LiveState.head.id,  # discards what was typed about another incident
    )
    unknown = render_page_message(
        rx.el.h1("Incident not found"),
        rx.el.p("The link may be incomplete, or from another installation."),
        render_muted_text("Details: ", LiveState.missing, "."),
        rx.el.p(rx.el.a("All incidents", href=PATHS["list"])),
    )
    refusal = rx.cond(SIGNED_IN | has_viewer_right("read"), unknown, render_access_denied())
    return render_live_page(PATHS["list"], rx.cond(LiveState.missing != "", refusal, shown))


def _tabs() -> rx.Component:
    is_incident = LiveState.about.kind != "fix"
    has_postmortem = is_incident & ((LiveState.about.ended & ~people.IS_MERGED) | (LiveState.tab == "postmortem"))
    only_if: dict[str, Any] = {"investigate": is_incident, "postmortem": has_postmortem}
    return render_tabs(TABS["incident"], LiveState.tab, "?tab=", "Parts of the incident", **only_if)


def _head() -> rx.Component:
    head, about = LiveState.head, LiveState.about
    return rx.el.header(
        rx.el.div(
            render_chip(head.severity, head.severity, "severity"),
            render_chip(
                rx.cond(about.snoozed != "", f"Snoozed until {about.snoozed}", head.state),
                rx.cond(head.is_merged, "merged", head.group),
                "status",
            ),
            rx.cond(
                about.kind != "real",
                render_chip(rx.match(about.kind, *_NOT_REAL.items(), "Demo"), "simulated", "clock"),
            ),
            rx.cond(head.environment != "", render_chip(head.environment)),
            render_incident_time(head),
            class_name="head-marks",
        ),
        rx.el.h1(LongName.create(text=head.title), id="incident-title"),
        rx.cond(about.symptom != "", rx.el.p(about.symptom, id="symptom")),
        render_team_line(),
        rx.cond(about.is_self_test, rx.el.p(rx.el.a("Back to the self-test", href=f"{SETUP_PATH}#self-test"))),
        rx.el.div(
            rx.el.button(
                people.render_icon_label("link", "Copy link"),
                type="button",
                class_name="secondary copy-link",
                data_copy="",
            ),
            rx.cond(
                people.IS_REAL,
                render_dialog_button(people.render_icon_label("ellipsis", "More"), "more", "secondary more-button"),
            ),
            rx.cond(
                people.IS_OPEN,
                render_dialog_button(
                    people.render_icon_label("circle-check", "Resolve"), "resolve", "secondary resolve"
                ),
            ),
            rx.cond(people.IS_STORED & ~about.ended, _acknowledge()),
            class_name="buttons",
        ),
        id="incident",
    )


def _acknowledge() -> rx.Component:
    """Render the Acknowledge button. It turns into plain text when pressed, so a second tap has no effect."""
    head = LiveState.head
    # While an approval waits, the state beside the severity does not say who has acknowledged.
    done = rx.fragment("Acknowledged", rx.cond(head.asks, rx.el.small(" by ", head.taken_by)))
    style = rx.cond(head.asks, "secondary acknowledge", "primary acknowledge")
    return rx.cond(
        (head.taken_by == "") | VIEWER_IS_ASKED,
        people.render_command_button(
            people.render_icon_label("hand", rx.cond(head.taken_by == "", "Acknowledge", "Join")), "take", style
        ),
        rx.el.span(people.render_icon_label("check", done), class_name="acknowledge"),
    )


def _tab() -> rx.Component:
    shown = {
        "timeline": (
            "What happened when, and who was notified?",
            render_timeline_tab(),
        ),
        "postmortem": (
            "What can we learn from this incident?",
            rx.el.div(
                review.render_postmortem_tab(),
                rx.el.div(render_follow_ups_panel(), review.render_postmortem_versions(), class_name="column"),
                class_name="main-and-side",
            ),
        ),
    }
    cases = ((tab, rx.fragment(render_question(asked), content)) for tab, (asked, content) in shown.items())
    return rx.fragment(
        rx.match(
            LiveState.tab,
            *cases,
            ("investigate", render_investigate_tab()),
            ("why", render_why_view()),
            render_overview_tab(),
        )
    )
