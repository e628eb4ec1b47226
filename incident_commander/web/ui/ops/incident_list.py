"""Renders the incident list. Its sections do not reorder while the pointer is over them."""

from typing import cast

import reflex as rx

from incident_commander.web.views.charts import ChartView
from incident_commander.web.views.dashboard.situation import OutageView
from incident_commander.web.views.pages.address import INCIDENTS
from incident_commander.web.views.pages.incident_list import SectionRow
from incident_commander.web.views.pages.incident_row import IncidentSummaryRow
from incident_commander.web.views.pipeline import PIPELINE

from ..components.browser import Age
from ..components.charts import render_chart
from ..components.icons import render_icon
from ..components.operator import has_viewer_right
from ..components.panels import render_empty_state
from ..reflex_internals import create_row_list_var
from .bulk.controls import render_selection_controls
from .incident.people import render_command_button
from .list_hooks import create_hook_var
from .list_search import list_search
from .state import LiveState

_ICONS = {
    "needs_you": "bell-ring", "taken": "user-check", "working": "bot", "practice": "flask-conical",
    "low": "circle-dashed", "quiet": "bell-off", "merged": "git-merge", "over": "circle-check",
}  # fmt: skip


class ShownRow(IncidentSummaryRow):
    """A row of the incident list, with the fields that assets/incident-list.js adds in the browser.

    Attributes:
        action: The row's button: `acknowledge`, `review`, or empty if the row has no button.
        moved: Whether the row has just moved or its button has just changed. A tap on such a row was probably aimed at
            the row or button that was previously in that position.
        large: Whether the row is the card of the most urgent critical incident. Only then are `outage` and `plot` set.
    """

    action: str
    selectable: bool
    selected: bool
    moved: bool
    large: bool
    outage: OutageView
    plot: ChartView


class ShownSection(SectionRow):
    """A section with its rows. `selected` is `true`, `false` or `mixed`. It is empty if no row can be selected.

    The folded rows are in `older` instead of `rows`.
    """

    key: str
    rows: tuple[ShownRow, ...]
    older: tuple[ShownRow, ...]
    selected: str


def render_incident_list(path: str, nothing: rx.Component) -> rx.Component:
    """Render the incident list of the page at `path`. The component `nothing` is shown if there are no incidents."""
    listing = LiveState.listing
    given = (
        LiveState.sections,
        create_row_list_var(LiveState.incidents),
        listing.href,
        LiveState.outage,
        LiveState.outage_plot,
    )
    sections = create_hook_var("useSections", tuple[ShownSection, ...], *given)
    has_any = rx.Var.create(LiveState.incidents).bool()
    return rx.el.div(
        rx.cond(has_any | (listing.href != path), rx.cond(has_viewer_right("read"), list_search(path)), nothing),
        rx.el.div(rx.foreach(cast(tuple[ShownSection, ...], sections), _section), class_name="incident-rows"),
        rx.cond(~has_any & (listing.href != path), _no_match(path)),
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
        render_selection_controls(),
        id="incidents",
        class_name="column",
    )


def render_list_skip_button() -> rx.Component:
    """Render a button for keyboard users. assets/incident-list.js moves the focus to the first incident."""
    button = rx.el.button("Skip to the first incident", type="button", class_name="skip", data_skips_to_incident="")
    return rx.cond(LiveState.incidents, button)


def render_incident_time(row: IncidentSummaryRow) -> rx.Component:
    """Render an incident's duration, or the time at which it occurred."""
    return rx.cond(row.since != "", Age.create(since=row.since), rx.el.span(row.when))


def _no_match(path: str) -> rx.Component:
    return rx.el.div(
        render_icon("search-x"),
        rx.el.strong("No incident matches"),
        render_empty_state(
            "The search covers titles, services, alerts, labels and notes. Archived incidents are not included."
        ),
        rx.el.a("Show all incidents", href=path, class_name="secondary"),
        class_name="no-match",
    )


def _section(section: ShownSection) -> rx.Component:
    scope = rx.cond(section.total > section.shown, "the incidents shown", "all")
    return rx.el.section(
        rx.el.header(
            rx.cond(section.selected != "", _checkbox(section.selected, f"Select {scope} in {section.label}")),
            rx.match(section.group, *((name, render_icon(sign)) for name, sign in _ICONS.items()), rx.fragment()),
            rx.el.h2(section.label),
            rx.el.span(section.total),
            rx.cond(section.href != "", rx.el.a("Show all", href=section.href)),
        ),
        rx.el.ul(rx.foreach(section.rows, _row)),
        rx.cond(section.older, _older(section.older)),
        class_name="incident-group",
        data_group=section.group,
        key=section.key,
    )


def _older(rows: tuple[ShownRow, ...]) -> rx.Component:
    count = rx.Var.create(rows).length()
    return rx.el.details(
        rx.el.summary(count, rx.cond(count == 1, " older warning", " older warnings")),
        rx.el.ul(rx.foreach(rows, _row)),
        class_name="older-warnings",
    )


def _row(row: ShownRow) -> rx.Component:
    return rx.el.li(
        rx.cond(row.selectable, _checkbox(row.selected, f"Select {row.title}")),
        rx.el.span(class_name="severity-mark", data_severity=row.severity, aria_hidden="true"),
        rx.el.a(row.title, href=f"{INCIDENTS}{row.id}", class_name="incident-title"),
        rx.el.p(
            rx.el.span(row.severity, class_name="severity-word", data_severity=row.severity),
            rx.cond((row.since != "") | (row.when != ""), render_incident_time(row)),
            rx.cond(row.firing > 0, rx.el.span(row.firing, " firing")),
            rx.cond(row.other_services != "", rx.el.span(row.other_services)),
            rx.cond((row.environment != "") & (row.environment != "production"), rx.el.span(row.environment)),
            class_name="incident-facts",
        ),
        rx.el.div(_holder(row), _button(row), class_name="incident-next"),
        _story(row),
        rx.cond(row.large, _progress(row)),
        data_incident=row.id,
        data_large=row.large,
        data_moved=row.moved,
        key=row.id,
    )


def _story(row: ShownRow) -> rx.Component:
    """Render the cause, the state of the fix and the next step. The large card adds the reasons for them."""
    is_large = rx.Var.create(row.large)
    source = rx.cond(row.by_model & ~is_large, rx.el.mark("From the model"))
    summary = rx.el.p(
        rx.cond(row.found_in != "", rx.el.mark(row.found_in), source), row.summary, class_name="incident-summary"
    )
    bars = rx.el.span(
        *(rx.el.i(data_reached=row.step > number) for number in range(len(PIPELINE))),
        class_name="incident-step",
        aria_hidden="true",
    )
    return rx.el.div(
        rx.cond((row.summary != "") | (row.found_in != ""), summary),
        rx.cond(is_large & (row.outage.basis != ""), rx.el.p(row.outage.basis, class_name="outage-basis")),
        rx.el.p(
            rx.el.strong(row.fix_label, data_fix=row.fix_state),
            rx.cond((row.step > 0) & ~is_large, bars),
            " ",
            row.fix_detail,
            rx.cond(row.large, f" {row.outage.obstacle}", ""),
            class_name="incident-fix",
        ),
        rx.cond(row.held != "", rx.el.p(rx.el.b("Paging waits. "), row.held, class_name="incident-held")),
        rx.cond(row.next_step != "", rx.el.p(rx.el.b("Next step: "), row.next_step, class_name="incident-advice")),
        class_name="incident-story",
    )


def _progress(row: ShownRow) -> rx.Component:
    """Render the steps and the plot of the large card."""
    steps = (
        rx.el.span(label, data_reached=row.step >= number, aria_current=rx.cond(row.step == number, "step", "false"))
        for number, label in enumerate(PIPELINE, 1)
    )
    return rx.el.div(
        rx.cond(row.step > 0, rx.el.p(*steps, class_name="outage-steps")),
        rx.cond(row.plot.title != "", rx.el.div(render_chart(row.plot, legend=rx.fragment()), class_name="demo-plot")),
        class_name="outage",
    )


def _checkbox(checked: str | bool, label: str) -> rx.Component:
    """Render a checkbox for selecting incidents.

    assets/incident-list.js handles its clicks, because selection depends on the Shift key and on the other rows.
    """
    return rx.el.button(type="button", role="checkbox", aria_checked=checked, aria_label=label, class_name="select")


def _holder(row: ShownRow) -> rx.Component:
    name = f"Acknowledged by {row.taken_by}"
    return rx.cond(
        row.taken_by != "", rx.el.span(row.initials, class_name="initials", role="img", aria_label=name, title=name)
    )


def _button(row: ShownRow) -> rx.Component:
    return rx.match(
        row.action,
        ("review", rx.el.a("Review", href=f"{INCIDENTS}{row.id}", class_name="primary")),
        ("acknowledge", render_command_button("Acknowledge", "take", "secondary", incident=row.id)),
        rx.fragment(),
    )
