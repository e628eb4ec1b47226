"""The controls that find something on a long tab: the search field, and the links to the side panels."""

from collections.abc import Sequence

import reflex as rx

from incident_commander.web.views.on_call.listing import MAX_SEARCH_CHARACTERS

from ..components.panels import render_muted_text
from .state import PATH, OnCallState


def render_on_call_search() -> rx.Component:
    """Render the field that filters the current tab, if the tab has enough entries to need one."""
    tab, search = OnCallState.tab, OnCallState.search
    label = rx.match(tab, ("escalation", "Search routes"), ("people", "Search people and teams"), "Search schedules")
    form = rx.el.form(
        rx.el.input(
            name="q",
            type="search",
            default_value=search,
            placeholder=label,
            aria_label=label,
            auto_complete="off",
            max_length=MAX_SEARCH_CHARACTERS,
        ),
        rx.el.button("Search", type="submit", class_name="secondary"),
        rx.cond(search != "", rx.el.a("Show all", href=f"{PATH}?tab={tab}", class_name="quiet-button")),
        on_submit=OnCallState.search_tab,
        reset_on_submit=False,
        key=f"{tab} {search}",
        role="search",
        class_name="list-search",
    )
    nothing = rx.cond(OnCallState.finds_nothing, render_muted_text("Nothing on this tab matches your search."))
    return rx.cond(OnCallState.is_searchable, rx.el.div(form, rx.el.div(nothing, role="status")))


def render_side_links() -> rx.Component:
    """Render links to the side panels, which follow a long list on a narrow screen."""

    def link(label: str, panel: str) -> rx.Component:
        return rx.el.a(label, href=f"{OnCallState.page_href}{OnCallState.page}#{panel}", class_name="quiet-button")

    links = rx.el.nav(
        rx.cond(
            (OnCallState.tab == "people") & rx.Var.create(OnCallState.providers).bool(),
            link("Connections", "providers"),
        ),
        rx.cond(OnCallState.last_import.summary != "", link("Last import", "last-import")),
        link("Recent changes", "changes"),
        class_name="side-links",
        aria_label="Further down this page",
    )
    return rx.cond(OnCallState.is_searchable, links)


def render_panel_if_listed(entries: Sequence[object], panel: rx.Component) -> rx.Component:
    """Render a list's panel, unless the search or the page number has left it without entries."""
    is_whole = (OnCallState.search == "") & (OnCallState.page == 1)
    return rx.cond(is_whole | rx.Var.create(entries).bool(), panel)
