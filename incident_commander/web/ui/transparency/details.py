"""Reveals the details in a tab that a link points to."""

import reflex as rx


class RevealDetails(rx.Component):
    """Opens and focuses the element that the URL's fragment names, as soon as its tab has loaded.

    Without a fragment, it opens the element whose ID is `tab_prefix` followed by the URL's tab, if a prefix is given.
    """

    library = "$/public/transparency.js"
    tag = "RevealDetails"

    tab_prefix: rx.Var[str]
