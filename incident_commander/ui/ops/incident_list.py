"""The list of incidents with its search, filters and pages."""

import reflex as rx

from ...domain.alert import SEVERITIES
from ...views.pages.address import INCIDENTS, LONGEST, PERIODS
from ...views.pages.incident_list import GroupRow, IncidentRow
from ..components.badges import chip
from ..components.browser import Age
from ..components.operator import choice, field, hidden
from ..components.panels import empty
from ..live import by_row
from .people import command
from .state import LiveState, OpsState


def incident_list(path: str, nothing: rx.Component) -> rx.Component:
    """The list at `path`; `nothing` is shown if there is no incident at all."""
    listing, groups = LiveState.listing, by_row(LiveState.groups)
    return rx.el.div(
        _search(path),
        rx.el.nav(
            rx.el.a("All", href=listing.all_href, aria_current=listing.filters["status"] == ""),
            rx.foreach(groups, _status),
            class_name="statuses",
            aria_label="Status",
        ),
        rx.cond(
            LiveState.incidents,
            rx.fragment(rx.foreach(groups, _group)),
            rx.cond(listing.href == path, nothing, empty("No incident matches. ", rx.el.a("Show all", href=path))),
        ),
        rx.cond(
            listing.position != "",
            rx.el.nav(
                rx.cond(listing.previous != "", rx.el.a("Previous", href=listing.previous, class_name="secondary")),
                rx.el.span(listing.position),
                rx.cond(listing.following != "", rx.el.a("Next", href=listing.following, class_name="secondary")),
                class_name="buttons",
                aria_label="Pages of the list",
            ),
        ),
        id="incidents",
        class_name="column",
    )


def when(row: IncidentRow) -> rx.Component:
    """For how long an incident has lasted, or when it was."""
    return rx.cond(row.since != "", Age.create(since=row.since), rx.el.span(row.when))


def _search(path: str) -> rx.Component:
    listing, chosen = LiveState.listing, LiveState.listing.filters
    options = {
        ("Severity", "severity"): [("", "Any"), *((name, name.capitalize()) for name in SEVERITIES)],
        ("Opened", "since"): [("", "Any time"), *((name, f"In the last {name}") for name in PERIODS)],
        ("Order", "sort"): [("", "Most urgent first"), ("newest", "Newest first"), ("oldest", "Oldest first")],
    }
    return rx.el.form(
        hidden("status", chosen["status"]),
        rx.el.input(
            name="q",
            type="search",
            default_value=chosen["q"],
            placeholder="Text, service, id or label=value",
            aria_label="Search incidents",
            max_length=LONGEST,
        ),
        rx.el.button("Search", type="submit", class_name="secondary"),
        rx.el.details(
            rx.el.summary("Filters"),
            rx.el.div(
                field("Service", "service", wide=False, default_value=chosen["service"]),
                field("Environment", "environment", wide=False, default_value=chosen["environment"]),
                *(choice(label, name, each, default_value=chosen[name]) for (label, name), each in options.items()),
                rx.el.div(
                    rx.el.button("Apply", type="submit", class_name="primary"),
                    rx.el.a("Clear", href=path, class_name="secondary"),
                    class_name="buttons",
                ),
                class_name="control-form",
            ),
            open=listing.filtered,
        ),
        on_submit=OpsState.search,
        reset_on_submit=False,
        key=listing.all_href,
        role="search",
        class_name="list-search",
    )


def _status(group: GroupRow) -> rx.Component:
    current = LiveState.listing.filters["status"] == group.name
    return rx.el.a(
        group.label, rx.el.span(group.total), href=group.href, aria_current=current, prevent_scroll_reset=True
    )


def _group(group: GroupRow) -> rx.Component:
    has_more = (group.total > group.shown) & (LiveState.listing.filters["status"] == "")
    members = rx.foreach(
        by_row(LiveState.incidents), lambda row: rx.fragment(rx.cond(row.group == group.name, _row(row)), key=row.id)
    )
    return rx.cond(
        group.shown > 0,
        rx.el.section(
            rx.el.header(rx.el.h2(group.label), rx.cond(has_more, rx.el.a("All ", group.total, href=group.href))),
            rx.el.ul(members),
            class_name="incident-group",
            data_group=group.name,
        ),
    )


def _row(row: IncidentRow) -> rx.Component:
    return rx.el.li(
        chip(row.severity, row.severity, "severity"),
        rx.el.a(row.title, href=f"{INCIDENTS}{row.id}", class_name="incident-title"),
        rx.el.p(
            rx.cond(row.practice, chip("Practice", "simulated", "clock")),
            when(row),
            rx.cond(row.services != "", rx.el.span(row.services)),
            rx.cond(row.environment != "", rx.el.span(row.environment)),
            rx.cond(
                row.taken_by != "",
                rx.cond(row.group != "taken", rx.el.span(row.taken_by)),
                rx.cond(row.group == "needs_you", rx.el.span("nobody has it")),
            ),
            class_name="incident-meta",
        ),
        rx.el.div(
            rx.cond(
                row.asks,
                rx.el.a("Review", href=f"{INCIDENTS}{row.id}", class_name="primary"),
                rx.cond(
                    row.group == "needs_you",
                    command("I have it", "take", "secondary", incident=row.id),
                    chip(row.state, row.group, "status"),
                ),
            ),
            class_name="incident-next",
        ),
        data_incident=row.id,
    )
