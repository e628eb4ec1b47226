"""The link that changes the selection of the Investigate tab."""

import reflex as rx

from ...components.panels import HtmlAttribute


def render_selection_link(*children: rx.Component | str, href: str, **attributes: HtmlAttribute) -> rx.Component:
    """Render a link to another selection. Following it keeps the scroll position."""
    return rx.el.a(*children, href=href, prevent_scroll_reset=True, **attributes)
