"""Builds the pages under /ops."""

import reflex as rx

from ...access.overview import ACCOUNT_PATH
from ...ingest.sources import ENDPOINTS
from ...views.pages.address import PATHS, TABS
from ..components.badges import chip
from ..components.browser import IfCurrent
from ..components.chrome import page
from ..components.commands import first_alert
from ..components.dialogs import opener
from ..components.operator import SIGNED_IN
from ..components.panels import columns, empty, panel, placeholder, question, tabs
from ..hosting.links import server_link
from ..operator import OperatorState
from . import board, controls, decision, incident, people, review
from .ai import ai, ai_of_incident
from .approvals import approvals
from .backtest import backtest, shadow
from .connection import connection
from .incident_list import incident_list, when
from .memory import memory
from .now import now
from .results import report, results
from .state import LiveState, OpsState

_NOT_REAL = {"recording": "Recorded practice", "backtest": "Backtest: nothing was done"}


def ops() -> rx.Component:
    """The real incidents."""
    quiet = _message(
        rx.el.h2("All quiet"),
        rx.el.p(
            "There are no incidents. ",
            rx.el.a("Start a practice scenario", href=PATHS["practice"]),
            ", ",
            rx.el.a("connect your alerts", href=PATHS["system"]),
            ", or send one by hand:",
        ),
        first_alert(OpsState.origin),
    )
    notify = rx.el.button("Notify me here", type="button", class_name="quiet-button", data_notify="")
    return _page(PATHS["list"], _title("Incidents", notify), incident_list(PATHS["list"], quiet))


def one_incident() -> rx.Component:
    """One live, practice or recorded incident."""
    shown = rx.el.div(
        _head(),
        approvals(),
        tabs(TABS["incident"], LiveState.tab, "?tab=", "Parts of the incident"),
        rx.el.div(_tab(), class_name="column", data_tab=LiveState.tab),
        rx.cond(people.IS_REAL, rx.fragment(people.menu(), people.dialogs())),
        class_name="incident-page",
    )
    unknown = _message(
        rx.el.h1("There is no such incident"),
        rx.el.p("The link may be incomplete, or from another installation: ", LiveState.missing, "."),
        rx.el.p(rx.el.a("All incidents", href=PATHS["list"])),
    )
    return _page(PATHS["list"], rx.cond(LiveState.missing != "", unknown, shown))


def automation() -> rx.Component:
    """How far the agents may go, and how well they do."""
    state = rx.cond(
        LiveState.kill_switch.on, chip("Actions stopped", "unmet", "status"), chip("Actions may run", "met", "status")
    )
    return _page(
        PATHS["automation"],
        _title("Automation", state),
        controls.faults(),
        controls.quarantined(),
        tabs(TABS["automation"], LiveState.tab, "?tab=", "Parts of the automation"),
        rx.match(
            LiveState.tab,
            ("backtest", backtest()),
            ("shadow", shadow()),
            ("silences", board.silences()),
            ("agents", board.agents()),
            ("memory", memory()),
            ("ai", ai()),
            ("results", results()),
            ("report", report()),
            controls.trust(),
        ),
    )


def practice() -> rx.Component:
    """The practice company and its incidents."""
    listed = incident_list(
        PATHS["practice"], empty("No practice incident yet. Start a scenario; nothing real is touched.")
    )
    return _page(PATHS["practice"], _title("Practice"), rx.el.div(board.practice(), listed, class_name="side-and-main"))


def system() -> rx.Component:
    """The health of the installation, where alerts go, and who is signed in."""
    sources = panel(
        "Where to send alerts",
        rx.el.ul(
            *(
                rx.el.li(rx.el.code(OpsState.origin, each.path), rx.el.p(each.takes, class_name="muted"))
                for each in ENDPOINTS
            ),
            class_name="rows",
        ),
        name="sources",
        aside=server_link("All routes", "/docs", class_name="quiet-button"),
    )
    operators = panel(
        "People",
        rx.el.p("People have accounts with roles. The operator token is an admin's: keep it for emergencies."),
        name="operators",
        aside=rx.el.a("Account and people", href=ACCOUNT_PATH, class_name="quiet-button"),
    )
    return _page(PATHS["system"], _title("System"), columns([board.health()], [sources, operators]))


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
                    people.command("I have it", "take", "primary"),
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


def _page(current: str, *content: object) -> rx.Component:
    """A page that is loading, cannot be read, or shows its content; the bar says if that is stale."""
    not_running = _message(
        rx.el.h1("The incident response is not running"),
        rx.el.p(OpsState.waiting, class_name="problem", role="alert"),
        rx.el.p(
            "Until it runs, alerts are refused and their senders are asked to repeat them. This page "
            "updates itself when it runs. The ",
            rx.el.a("demo", href="/demo"),
            " and the ",
            rx.el.a("recordings", href="/transparency"),
            " work without it.",
        ),
    )
    unreadable = _message(rx.el.h1("This page cannot be shown"), rx.el.p(LiveState.trouble, class_name="problem"))
    shown = IfCurrent.create(
        rx.el.div(rx.cond(LiveState.readable, rx.fragment(*content), unreadable), class_name="console", data_ready=""),
        rx.el.div(rx.cond(OpsState.waiting != "", not_running, placeholder(8)), class_name="console"),
        path=rx.cond(OpsState.waiting == "", LiveState.path, ""),
    )
    return page(shown, current=current, status=connection())


def _title(title: str, *aside: rx.Component) -> rx.Component:
    return rx.el.header(rx.el.h1(title), *aside, class_name="page-title")


def _message(*content: rx.Component) -> rx.Component:
    return rx.el.section(*content, id="nothing-shown", class_name="panel nothing")
