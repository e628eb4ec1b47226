"""Renders the first clues of the Investigate tab."""

import reflex as rx

from incident_commander.web.views.investigate.clues import ClueRow

from ..state import LiveState
from .browser import Wrappable
from .links import render_selection_link


def render_clues() -> rx.Component:
    """Render the clues as a list of links to their rows."""
    return rx.el.ol(rx.foreach(LiveState.clues, _clue), class_name="clues")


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
