"""The first tab of Insights: alerts, people, causes that repeat, and open follow-ups."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import reflex as rx

from incident_commander.core.health import ON_CALL_PATH
from incident_commander.web.views.insights.tables import FigureLink, InsightRowView, InsightTableView

from ..components.dialogs import render_dialog_button
from ..components.icons import render_icon
from ..components.operator import SIGNED_IN, has_viewer_right
from ..components.panels import render_empty_state, render_event_button, render_expandable, render_panel, render_warning
from ..hosting.links import render_server_link
from ..ops.bulk.state import BulkState
from ..ops.state import LiveState


class _LastColumn(NamedTuple):
    """The column that follows a table's figures."""

    heading: str
    render: Callable[[InsightRowView], rx.Component]


def render_insight_tables() -> rx.Component:
    """Render the four tables."""
    return rx.fragment(_alerts(), _people(), _causes(), _follow_ups())


def render_sign_in_request() -> rx.Component:
    """Render what a visitor sees in place of figures about people."""
    return render_empty_state(
        render_dialog_button("Sign in", "operator", "link-button"), " to see who was on call and who was woken."
    )


def _alerts() -> rx.Component:
    shown = LiveState.insight_tables
    reason = rx.cond(
        shown.has_channels,
        " The Incidents column is the better measure of noise for them.",
        rx.fragment(" No channel is set up. ", rx.el.a("Set up on-call paging", href=ON_CALL_PATH), "."),
    )
    unpaged = render_warning(rx.el.p(rx.el.a(shown.unpaged.text, href=shown.unpaged.href), reason), id="unpaged")
    nothing = render_empty_state("No alert opened an incident in this period. Demo incidents are not counted.")
    return _panel(
        "Noisiest alerts",
        "noisy-alerts",
        shown.alerts,
        rx.cond(shown.unpaged.href != "", unpaged),
        _table(shown.alerts, nothing, _LastColumn("Suggested change", _suggestion), note=shown.alerts_note),
    )


def _people() -> rx.Component:
    shown = LiveState.insight_tables
    nobody = render_empty_state(
        "Nobody was on call, was paged or acknowledged an incident in this period. ",
        rx.cond(~rx.Var.create(shown.has_rotation), rx.el.a("Set up a rotation", href=ON_CALL_PATH)),
    )
    note = (
        "This is the median, measured from when the incident was opened, so it includes the time before an escalation. "
        "MTTA under Results is the mean, without false alarms and duplicates."
    )
    breakdowns = (
        render_expandable(
            f"Time to acknowledge by {name}", _table(table, note=note), _download(table, f"CSV by {name}"), id=key
        )
        for key, name, table in (("by-service", "service", shown.services), ("by-hour", "hour of day", shown.hours))
    )
    return _panel(
        "Load on people",
        "people-load",
        shown.people,
        rx.cond(shown.has_people, _table(shown.people, nobody, note=shown.people_note), render_sign_in_request()),
        rx.cond(shown.has_incidents, rx.el.div(*breakdowns, class_name="breakdowns")),
    )


def _causes() -> rx.Component:
    table = LiveState.insight_tables.causes
    nothing = render_empty_state("No cause was found in more than one incident of this period.")
    fixes = _LastColumn("Fixes that held", lambda row: _remark(row.remark, "No fix is known to have worked."))
    note = "A fix held if it passed its checks and ended that incident, even if the failure returned as a new one."
    return _panel("Causes that repeat", "repeated-causes", table, _table(table, nothing, fixes, note))


def _follow_ups() -> rx.Component:
    table, done = LiveState.insight_tables.follow_ups, LiveState.insight_tables.done_follow_ups
    nothing = render_empty_state("There are no open follow-ups.")
    note = "These are the follow-ups of all incidents, in any period. Closing an issue does not mark one as done."
    complete = partial(_actions, "complete-item", rx.fragment(render_icon("check"), "Mark done"))
    reopen = partial(_actions, "reopen-item", rx.fragment("Reopen"))
    recent = render_expandable("Recently done", _table(done, last=_LastColumn("Actions", reopen)), id="done-follow-ups")
    return _panel(
        "Open follow-ups",
        "follow-ups",
        table,
        _table(table, nothing, _LastColumn("Owner and date", complete), note),
        rx.cond(done.rows, recent),
    )


def _panel(title: str, name: str, table: InsightTableView, *content: rx.Component) -> rx.Component:
    return render_panel(title, *content, name=name, aside=_download(table, "Export CSV"))


def _download(table: InsightTableView, label: str) -> rx.Component:
    return rx.cond(table.rows, render_server_link(label, table.csv_href, "quiet-button"))


def _table(
    table: InsightTableView, otherwise: rx.Component | None = None, last: _LastColumn | None = None, note: str = ""
) -> rx.Component:
    def render_row(row: InsightRowView) -> rx.Component:
        return rx.el.tr(
            rx.el.th(row.name, rx.cond(row.detail != "", rx.el.small(row.detail)), scope="row"),
            rx.foreach(row.figures, _figure),
            *([last.render(row)] if last else []),
        )

    headings = rx.el.tr(
        rx.el.th(table.subject, scope="col"),
        rx.foreach(table.columns, lambda label: rx.el.th(label, scope="col", class_name="number")),
        *([rx.el.th(last.heading, scope="col", class_name="remark")] if last else []),
    )
    content = rx.fragment(
        rx.el.table(rx.el.thead(headings), rx.el.tbody(rx.foreach(table.rows, render_row)), class_name="insight"),
        rx.cond(
            table.more_href != "",
            rx.el.a("Show all", href=table.more_href, prevent_scroll_reset=True, class_name="quiet-button"),
        ),
        rx.el.p(table.cut, " ", note, class_name="row-meta"),
    )
    return rx.cond(table.rows, content, otherwise or rx.fragment())


def _figure(figure: FigureLink) -> rx.Component:
    link = rx.el.a(figure.text, href=figure.href, title="Show the incidents")
    return rx.el.td(
        rx.cond(figure.href != "", link, rx.el.span(figure.text, class_name="muted")),
        class_name="number",
        data_label=figure.label,
    )


def _suggestion(row: InsightRowView) -> rx.Component:
    link = rx.cond(row.remark_href != "", rx.el.a("Show them", href=row.remark_href))
    return rx.el.td(row.remark, " ", link, class_name="remark", data_empty=row.remark == "")


def _remark(text: str, otherwise: str) -> rx.Component:
    return rx.el.td(rx.cond(text != "", text, rx.el.span(otherwise, class_name="muted")), class_name="remark")


def _actions(name: str, label: rx.Component, row: InsightRowView) -> rx.Component:
    command = {"do": name, "item": row.item, "text": row.name, "incidents": row.incidents}
    button = rx.cond(
        SIGNED_IN,
        rx.cond(has_viewer_right("respond"), render_event_button(label, on_click=BulkState.run(command))),
        render_dialog_button(label, "operator", "secondary"),
    )
    issue = rx.cond(row.url != "", rx.el.a("Open the issue", href=row.url, target="_blank", rel="noreferrer"))
    terms = rx.cond(row.remark != "", rx.el.p(row.remark))
    return rx.el.td(terms, rx.el.div(button, issue, class_name="buttons"), class_name="remark")
