"""Links from the picture to the details in a tab."""

import reflex as rx

from .address import PATH
from .state import TransparencyState


class RevealDetails(rx.Component):
    """Opens and focuses the element that the URL's fragment names, as soon as its tab has loaded.

    Without a fragment, it opens the element whose ID is `tab_prefix` followed by the URL's tab, if a prefix is given.
    """

    library = "$/public/transparency.js"
    tag = "RevealDetails"

    tab_prefix: rx.Var[str]


def render_details_link(label: str, *, tab: str, anchor: str, class_name: str) -> rx.Component:
    """Render a link to the element with the ID `anchor` in a tab of the displayed recording."""
    href = f"{PATH}?recording={TransparencyState.name}&tab={tab}#{anchor}"
    return rx.el.a(label, href=href, class_name=class_name, prevent_scroll_reset=True)
