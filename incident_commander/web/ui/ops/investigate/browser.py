"""Wraps the components in assets/investigate.js."""

import reflex as rx

from incident_commander.web.views.investigate.axis import AxisView


class _InBrowser(rx.Component):
    library = "$/public/investigate.js"


class Board(_InBrowser):
    """Gives the plots inside it one cursor, selects the time range that is dragged over, and opens the `focused` item.

    `selection` changes when the rows of another selection arrive. A range is at least `min_seconds` long.
    """

    tag = "Board"

    axis: rx.Var[AxisView]
    selection: rx.Var[str]
    focused: rx.Var[str]
    min_seconds: rx.Var[int]


class SearchField(_InBrowser):
    """A text field whose text is the address's parameter `name`. The address changes shortly after each keystroke."""

    tag = "SearchField"

    name: rx.Var[str]
    label: rx.Var[str]
    hint: rx.Var[str]
    max_length: rx.Var[int]


class Wrappable(_InBrowser):
    """Shows text that wraps at spaces. Only a long word may also wrap, after punctuation such as a slash."""

    tag = "Wrappable"

    text: rx.Var[str]
