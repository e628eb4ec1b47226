"""Renders the first clues, for the Investigate tab and the Now tab."""

import reflex as rx

from incident_commander.web.ui.components.panels import folded_panel, panel
from incident_commander.web.views.investigate.clues import ClueRow

from ..state import LiveState
from .browser import FirstTab, Wrappable
from .links import selection_link


def clues() -> rx.Component:
    """Render the clues as a list of links to their rows."""
    return rx.el.ol(rx.foreach(LiveState.clues, _clue), class_name="clues")


def clues_panel() -> rx.Component:
    """Render the clues for the Now tab. They are folded if the cause is known."""
    link = rx.el.a("Investigate", href="?tab=investigate", class_name="quiet-button")
    unfolded = panel("Clues", clues(), name="clues", aside=link)
    return FirstTab.create(
        unfolded, folded_panel("Clues", clues(), link, name="clues"), precedence=LiveState.precedence
    )


def _clue(clue: ClueRow) -> rx.Component:
    return rx.el.li(
        selection_link(
            rx.el.strong(clue.text),
            rx.el.span(clue.began, class_name="item-began"),
            rx.cond(clue.quote != "", rx.el.code(Wrappable.create(text=clue.quote))),
            href=clue.href,
        ),
        key=clue.id,
    )
