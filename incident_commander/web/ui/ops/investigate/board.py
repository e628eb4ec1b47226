"""Renders the lanes of the Investigate tab below their shared time axis."""

import reflex as rx

from incident_commander.web.ui.components.badges import render_provenance
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.views.charts import Tick
from incident_commander.web.views.investigate.axis import MIN_SECONDS
from incident_commander.web.views.investigate.lanes import EventLane, EventMarker
from incident_commander.web.views.investigate.tab import Filter
from incident_commander.web.views.pages.address import MAX_PARAMETER_LENGTH

from ..state import LiveState
from .browser import Board, SearchField
from .links import render_selection_link
from .rows import render_item_row
from .source_query import render_source_query_button, render_source_query_form

_KEYS = "The arrow keys move the cursor. Hold Shift to mark a range, and press Enter to select it. Escape resets it."


def render_telemetry_board() -> rx.Component:
    """Render the axis, the alert's metric, the changes, the findings, the logs and the metrics."""
    view, about = LiveState.investigate, LiveState.about
    markers = rx.el.div(
        rx.foreach(view.changes.markers, _marker),
        rx.el.span(class_name="lane-reading", aria_hidden="true"),
        class_name="lane-plot lane-markers",
    )
    return Board.create(
        _axis(),
        rx.cond(view.alerts.rows, _lane("alerts", "Alert", view.alerts)),
        _lane("changes", "Changes", view.changes, rx.cond(view.changes.markers, markers)),
        rx.cond(view.facts.rows, _lane("facts", "Findings", view.facts)),
        _lane("logs", "Logs", view.logs, _search("logs", "q", "Search the logs", "Search, such as timeout | refused")),
        _lane("metrics", "Metrics", view.metrics, _search("metrics", "find", "Find a metric", "Find a metric by name")),
        rx.el.p(
            rx.cond(about.source_kind != "", render_provenance(about.source_kind, about.source)),
            view.coverage,
            class_name="row-meta",
            id="coverage",
        ),
        axis=view.axis,
        selection=view.href,
        focused=view.focused,
        min_seconds=MIN_SECONDS,
    )


def _axis() -> rx.Component:
    view = LiveState.investigate
    hint = rx.el.span("Drag across a plot to select a time range", class_name="muted")
    return rx.el.div(
        rx.el.div(rx.cond(view.filters, rx.foreach(view.filters, _filter), hint), class_name="applied-filters"),
        rx.el.div(
            _mark("Began", view.axis.onset),
            _mark("Alert", view.axis.alert),
            rx.foreach(view.axis.ticks, _tick),
            rx.el.span(class_name="lane-reading"),
            class_name="lane-plot",
            id="time-axis",
            role="slider",
            tab_index=0,
            aria_label="Time cursor",
            aria_describedby="axis-keys",
            aria_valuemin=0,
            aria_valuemax=100,
            aria_valuenow=0,
        ),
        rx.el.span(view.axis.zone_name, class_name="axis-zone"),
        rx.el.p(_KEYS, id="axis-keys"),
        class_name="axis",
    )


def _mark(name: str, percent: float) -> rx.Component:
    is_on_axis = (percent >= 0) & (percent <= 100)
    return rx.el.span(name, class_name="axis-mark", data_mark=name.lower(), hidden=~rx.Var.create(is_on_axis))


def _filter(applied: Filter) -> rx.Component:
    return render_selection_link(
        rx.el.span(applied.label), render_icon("x"), href=applied.href, aria_label=f"Remove the filter {applied.label}"
    )


def _tick(tick: Tick) -> rx.Component:
    return rx.el.span(tick.text, class_name="axis-tick", custom_attrs={"style": rx.Var.create({"left": f"{tick.at}%"})})


def _marker(marker: EventMarker) -> rx.Component:
    """Render a shortcut for the pointer. With the keyboard, the same events are reached through the lane's rows."""
    return rx.el.span(
        class_name="lane-marker",
        data_href=marker.href,
        data_at=marker.at,
        data_text=marker.text,
        custom_attrs={"style": rx.Var.create({"left": f"{marker.at}%"})},
    )


def _search(signal: str, name: str, label: str, hint: str) -> rx.Component:
    field = SearchField.create(name=name, label=label, hint=hint, max_length=MAX_PARAMETER_LENGTH)
    search = rx.el.div(render_icon("search"), field, class_name="search-field")
    return rx.el.div(search, render_source_query_button(signal), class_name="lane-search")


def _lane(name: str, title: str, lane: EventLane, *controls: rx.Component) -> rx.Component:
    return rx.el.section(
        rx.el.header(rx.el.h2(title, id=f"lane-{name}-title"), *controls),
        render_source_query_form(name) if name in ("metrics", "logs") else rx.fragment(),
        rx.el.ul(rx.foreach(lane.rows, render_item_row)),
        rx.el.p(lane.note, class_name="empty", role="status"),
        rx.cond(
            lane.more != "", render_selection_link(lane.more, href=lane.more_href, class_name="quiet-button lane-more")
        ),
        id=f"lane-{name}",
        class_name="board-lane",
        aria_labelledby=f"lane-{name}-title",
    )
