"""The search field, filters and tabs above the list of incidents."""

import reflex as rx

from incident_commander.core.alert import SEVERITIES
from incident_commander.web.views.pages.address import MAX_PARAMETER_LENGTH, PATHS, PERIODS
from incident_commander.web.views.pages.incident_list import AppliedFilter, IncidentGroupRow
from incident_commander.web.views.pages.risks import RISKS_TAB

from ..components.dialogs import render_dialog_button
from ..components.icons import render_icon
from ..components.operator import SIGNED_IN, render_choice_field, render_hidden_field, render_text_field
from ..reflex_internals import create_row_list_var
from .state import LiveState, OpsState


def list_search(path: str) -> rx.Component:
    """Render the controls that filter the incident list at `path`."""
    listing = LiveState.listing
    return rx.fragment(
        _form(path),
        rx.cond(
            listing.applied, rx.el.p(rx.foreach(listing.applied, _render_applied_filter), class_name="applied-filters")
        ),
        list_tabs(path),
    )


def list_tabs(path: str) -> rx.Component:
    """Render a tab for each group of incidents. The dashboard also has a tab for the risks."""
    listing, risks = LiveState.listing, LiveState.risk_list
    has_risks = path == PATHS["list"]
    shows_incidents = ~rx.Var.create(risks.is_tab) if has_risks else True
    of_risks = rx.el.a(
        "Risks",
        rx.el.span(risks.total),
        href=RISKS_TAB,
        aria_current=risks.is_tab,
        prevent_scroll_reset=True,
        id="risks-tab",
    )
    return rx.el.nav(
        rx.el.a("All", href=listing.all_href, aria_current=(listing.filters["status"] == "") & shows_incidents),
        rx.foreach(create_row_list_var(LiveState.groups), _tab),
        of_risks if has_risks else rx.fragment(),
        class_name="list-tabs",
        aria_label="Status",
    )


def render_silences_link() -> rx.Component:
    """Render the link to the silences and maintenance windows."""
    label = rx.el.span("Silences", class_name="when-wide")
    return rx.el.a(render_icon("bell-off"), label, href=PATHS["silences"], class_name="secondary")


def _form(path: str) -> rx.Component:
    chosen = LiveState.listing.filters
    options = {
        ("Severity", "severity"): [("", "Any"), *((name, name.capitalize()) for name in SEVERITIES)],
        ("Opened", "since"): [("", "Any time"), *((name, f"In the last {name}") for name in PERIODS)],
        ("Order", "sort"): [("", "Most urgent first"), ("newest", "Newest first"), ("oldest", "Oldest first")],
    }
    return rx.el.form(
        render_hidden_field("status", chosen["status"]),
        render_hidden_field("mine", chosen["mine"]),
        rx.el.div(
            rx.el.button(render_icon("search"), type="submit", class_name="icon-button", aria_label="Search"),
            rx.el.input(
                name="q",
                type="search",
                default_value=chosen["q"],
                placeholder="Search alerts, notes, label=value",
                aria_label="Search incidents",
                auto_complete="off",
                max_length=MAX_PARAMETER_LENGTH,
            ),
            rx.el.kbd("/", aria_hidden="true"),
            class_name="search-field",
        ),
        _mine() if path == PATHS["list"] else rx.fragment(),
        render_silences_link() if path == PATHS["list"] else rx.fragment(),
        rx.el.details(
            rx.el.summary(render_icon("list-filter"), "Filters", class_name="secondary"),
            rx.el.div(
                render_text_field("Service", "service", wide=False, default_value=chosen["service"]),
                render_text_field("Environment", "environment", wide=False, default_value=chosen["environment"]),
                *(
                    render_choice_field(label, name, each, default_value=chosen[name])
                    for (label, name), each in options.items()
                ),
                rx.el.div(
                    rx.el.a("Clear", href=path, class_name="quiet-button"),
                    rx.el.button("Apply", type="submit", class_name="primary"),
                    class_name="buttons",
                ),
                class_name="control-form",
            ),
        ),
        on_submit=OpsState.search,
        reset_on_submit=False,
        key=LiveState.listing.all_href,
        role="search",
        class_name="incident-search",
    )


def _mine() -> rx.Component:
    """Render the switch for the viewer's own incidents. A visitor is asked to sign in."""
    is_on = LiveState.listing.filters["mine"] != ""
    switch = rx.el.a(
        rx.cond(is_on, render_icon("check")),
        "Mine",
        href=LiveState.listing.mine_href,
        title="Incidents that you have acknowledged or were notified of",
        aria_current=is_on,
        class_name="secondary mine",
    )
    return rx.cond(SIGNED_IN | is_on, switch, render_dialog_button("Mine", "operator", "secondary mine"))


def _render_applied_filter(applied: AppliedFilter) -> rx.Component:
    return rx.el.a(
        rx.el.span(applied.label), render_icon("x"), href=applied.href, aria_label=f"Remove the filter {applied.label}"
    )


def _tab(group: IncidentGroupRow) -> rx.Component:
    current = LiveState.listing.filters["status"] == group.name
    return rx.el.a(
        group.label, rx.el.span(group.total), href=group.href, aria_current=current, prevent_scroll_reset=True
    )
