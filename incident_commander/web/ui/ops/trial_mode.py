"""Trial mode on the pages: the banner on every page, and the pages that an incident would have sent."""

import reflex as rx

from incident_commander.core.health import ON_CALL_PATH
from incident_commander.oncall.trial_mode.rehearsal import MAX_RECORDED_ROUNDS
from incident_commander.web.views.trial_mode import WithheldRow

from ..components.panels import render_first_rows, render_muted_text, render_panel
from .state import LiveState

SHOWN_PAGES = 4


def render_trial_mode_banner() -> rx.Component:
    """Render a banner across the page while trial mode is on."""
    trial = LiveState.trial_mode
    banner = rx.el.p(
        rx.el.strong(trial.headline),
        " Real alerts do not page anybody, and no action runs automatically. ",
        rx.cond(trial.by != "", rx.el.a("Manage trial mode", href=ON_CALL_PATH)),
        class_name="kill-banner trial-banner",
        id="trial-banner",
    )
    return rx.el.div(rx.cond(trial.on, banner), role="status", class_name="kill-banner-place")


def render_withheld_pages() -> rx.Component:
    """Render who would have been paged for an incident. The panel is left out if no page was withheld."""
    return rx.cond(
        LiveState.withheld,
        render_panel(
            "Who would have been paged",
            render_first_rows(LiveState.withheld, _withheld, SHOWN_PAGES),
            render_muted_text(
                "Trial mode was on, so none of these pages was sent. "
                f"Each step appears when it would have paged, for up to {MAX_RECORDED_ROUNDS} rounds."
            ),
            name="withheld",
        ),
    )


def _withheld(row: WithheldRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.p(rx.el.strong(row.who), " by ", row.how), render_muted_text(row.at, " · ", row.why))
    )
