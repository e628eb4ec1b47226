"""The search field and the filters above the list of incidents."""

import reflex as rx

from incident_commander.core.alert import SEVERITIES
from incident_commander.web.views.pages.address import MAX_PARAMETER_LENGTH, PATHS, PERIODS
from incident_commander.web.views.pages.incident_list import AppliedFilter, IncidentGroupRow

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
    )


def _form(path: str) -> rx.Component:
    chosen = LiveState.listing.filters
    options = {
        ("Severity", "severity"): [("", "Any"), *((name, name.capitalize()) for name in SEVERITIES)],
        ("Opened", "since"): [("", "Any time"), *((name, f"In the last {name}") for name in PERIODS)],
        ("Order", "sort"): [("", "Most urgent first"), ("newest", "Newest first"), ("oldest", "Oldest first")],
    }
    return rx.el.form(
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
        rx.el.details(
            rx.el.summary(render_icon("list-filter"), "Filters", class_name="secondary"),
            rx.el.div(
                _status(),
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
        key=LiveState.listing.href,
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


def _status() -> rx.Component:
    """Render the choice of a group of incidents, with the number of incidents in each."""

    def render_option(group: IncidentGroupRow) -> rx.Component:
        return rx.el.option(f"{group.label} ({group.total})", value=group.name)

    options = rx.el.option("Any", value=""), rx.foreach(create_row_list_var(LiveState.groups), render_option)
    return rx.el.label(
        rx.el.span("Status"), rx.el.select(*options, name="status", default_value=LiveState.listing.filters["status"])
    )
