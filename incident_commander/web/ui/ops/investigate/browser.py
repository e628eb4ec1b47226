"""Wraps the components in assets/investigate.js."""

import reflex as rx

from incident_commander.web.views.investigate.axis import AxisView
from incident_commander.web.views.investigate.tab import Precedence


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


class FirstTab(_InBrowser):
    """Shows its first child if Investigate was the first tab when the page opened, and its second child otherwise.

    The tabs therefore never change places under the reader. On a phone, it also scrolls the current tab into view.
    """

    tag = "FirstTab"

    precedence: rx.Var[Precedence]


class OpeningTab(_InBrowser):
    """Replaces an address without a tab by that of Investigate, if the incident opens with that tab.

    It does so only when the page opens. It shows its second child until that tab has arrived, and then its first child.
    """

    tag = "OpeningTab"

    precedence: rx.Var[Precedence]
    tab: rx.Var[str]
