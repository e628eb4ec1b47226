"""Renders the first clues, for the Investigate tab and the Now tab."""

import reflex as rx

from incident_commander.web.ui.components.panels import render_folded_panel, render_panel
from incident_commander.web.views.investigate.clues import ClueRow

from ..state import LiveState
from .browser import FirstTab, Wrappable
from .links import render_selection_link


def render_clues() -> rx.Component:
    """Render the clues as a list of links to their rows."""
    return rx.el.ol(rx.foreach(LiveState.clues, _clue), class_name="clues")


def render_clues_panel() -> rx.Component:
    """Render the clues for the Now tab. They are folded if the cause is known."""
    link = rx.el.a("Investigate", href="?tab=investigate", class_name="quiet-button")
    unfolded = render_panel("Clues", render_clues(), name="clues", aside=link)
    return FirstTab.create(
        unfolded, render_folded_panel("Clues", render_clues(), link, name="clues"), precedence=LiveState.precedence
    )


def _clue(clue: ClueRow) -> rx.Component:
    return rx.el.li(
        render_selection_link(
            rx.el.strong(clue.text),
            rx.el.span(clue.began, class_name="item-began"),
            rx.cond(clue.quote != "", rx.el.code(Wrappable.create(text=clue.quote))),
            href=clue.href,
        ),
        key=clue.id,
    )
