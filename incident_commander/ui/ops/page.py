"""Builds /ops and its pages for automation, practice and the system."""

import reflex as rx

from ...access.overview import ACCOUNT_PATH
from ...ingest.sources import ENDPOINTS
from ...views.pages.address import PATHS, TABS
from ..components.badges import chip
from ..components.commands import first_alert
from ..components.panels import columns, empty, panel, tabs
from ..hosting.links import server_link
from . import board, controls
from .ai import ai
from .backtest import backtest, shadow
from .frame import live_page, message, page_title
from .incident_list import incident_list
from .memory import memory
from .results import report, results
from .state import LiveState, OpsState


def ops() -> rx.Component:
    """The real incidents."""
    quiet = message(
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
    return live_page(PATHS["list"], page_title("Incidents", notify), incident_list(PATHS["list"], quiet))


def automation() -> rx.Component:
    """How far the agents may go, and how well they do."""
    state = rx.cond(
        LiveState.kill_switch.on, chip("Actions stopped", "unmet", "status"), chip("Actions may run", "met", "status")
    )
    return live_page(
        PATHS["automation"],
        page_title("Automation", state),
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
    return live_page(
        PATHS["practice"], page_title("Practice"), rx.el.div(board.practice(), listed, class_name="side-and-main")
    )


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
    return live_page(PATHS["system"], page_title("System"), columns([board.health()], [sources, operators]))
