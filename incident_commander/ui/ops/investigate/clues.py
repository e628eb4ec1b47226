"""Renders the first clues, for the Investigate tab and the Now tab."""

import reflex as rx

from ....views.investigate.clues import ClueRow
from ...components.panels import panel
from ..state import LiveState
from .browser import Wrappable
from .links import selection_link


def clues() -> rx.Component:
    """Render the clues as a list of links to their rows."""
    return rx.el.ol(rx.foreach(LiveState.clues, _clue), class_name="clues")


def clues_panel() -> rx.Component:
    """Render the clues for the Now tab."""
    link = rx.el.a("Investigate", href="?tab=investigate", class_name="quiet-button")
    return panel("Clues", clues(), name="clues", aside=link)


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
