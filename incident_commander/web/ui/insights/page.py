"""Builds /ops/insights: its tabs, the choice of a period and a team, and the list of a figure's incidents."""

import reflex as rx

from incident_commander.web.views.insights.listing import CountedIncidentRow
from incident_commander.web.views.pages.address import PATHS, TABS

from ..components.icons import render_icon
from ..components.operator import render_hidden_field
from ..components.panels import render_empty_state, render_panel
from ..ops.frame import render_live_page, render_page_title
from ..ops.state import LiveState, OpsState
from .results import render_choice_link, render_report_tab, render_results_tab
from .tables import render_insight_tables, render_sign_in_request


def render_insights_page() -> rx.Component:
    """Render the Insights page."""
    period = LiveState.period
    tab = rx.match(
        LiveState.tab, ("results", render_results_tab()), ("report", render_report_tab()), render_insight_tables()
    )
    progress = rx.el.div(
        render_icon("info"),
        rx.el.p(period.progress, " The figures will appear here when it has finished."),
        class_name="callout",
        id="counting",
    )
    content = rx.cond(period.progress != "", progress, rx.cond(LiveState.counted.title != "", _counted(), tab))
    return render_live_page(
        PATHS["insights"],
        render_page_title("Insights", rx.el.p(period.text, id="period", class_name="muted")),
        _tabs(),
        rx.el.div(
            _choices(),
            rx.cond(period.problem != "", rx.el.p(period.problem, class_name="problem", role="alert"), content),
            class_name="column",
            id="insights-page",
        ),
    )


def _tabs() -> rx.Component:
    period = LiveState.period
    hrefs = {"overview": period.overview_href, "results": period.results_href, "report": period.report_href}
    links = (
        rx.cond(
            hrefs[tab] != "",
            rx.el.a(label, href=hrefs[tab], aria_current=rx.cond(LiveState.tab == tab, "page", "false")),
        )
        for tab, label in TABS["insights"].items()
    )
    return rx.el.nav(*links, class_name="tabs", aria_label="Parts of Insights")


def _choices() -> rx.Component:
    period = LiveState.period
    kept = render_hidden_field("tab", LiveState.tab), render_hidden_field("estimate", period.estimate)
    dates = rx.el.form(
        *kept,
        render_hidden_field("team", period.team),
        rx.el.input(type="date", name="from", default_value=period.first_day, aria_label="From", required=True),
        rx.el.span("to", aria_hidden="true"),
        rx.el.input(type="date", name="to", default_value=period.last_day, aria_label="To", required=True),
        rx.el.button("Show", type="submit", class_name="secondary"),
        on_submit=OpsState.search,
        reset_on_submit=False,
    )
    team = rx.el.select(
        rx.el.option("All teams", value=""),
        rx.foreach(period.teams, lambda name: rx.el.option(name, value=name)),
        value=period.team,
        aria_label="Team",
        on_change=lambda name: OpsState.search(
            {"tab": LiveState.tab, "window": period.written, "estimate": period.estimate, "team": name}
        ),
    )
    return rx.el.div(
        rx.el.nav(rx.foreach(period.presets, render_choice_link), class_name="statuses", aria_label="Period"),
        # The key makes the browser fill in the dates of another period.
        rx.foreach(rx.Var.create([period.name]), lambda name: rx.el.div(dates, key=name)),
        rx.cond(rx.Var.create(period.teams).length() + rx.Var.create(period.team).length() > 0, team),
        class_name="period",
    )


def _counted() -> rx.Component:
    """Render the incidents that a figure was computed from."""
    counted = LiveState.counted
    headings = rx.el.tr(
        *(rx.el.th(label, scope="col") for label in ("Incident", "Opened", "Lasted")),
        rx.cond(counted.part != "", rx.el.th(counted.part, scope="col", class_name="number")),
    )
    table = rx.el.table(rx.el.thead(headings), rx.el.tbody(rx.foreach(counted.rows, _incident)), class_name="insight")
    pages = rx.el.nav(
        rx.cond(counted.previous != "", rx.el.a("Newer", href=counted.previous, class_name="quiet-button")),
        rx.cond(counted.following != "", rx.el.a("Older", href=counted.following, class_name="quiet-button")),
        class_name="buttons",
        aria_label="Pages of the list",
    )
    nothing = rx.cond(
        counted.needs_sign_in,
        render_sign_in_request(),
        render_empty_state("No incident that you may see counts for this figure."),
    )
    return rx.fragment(
        rx.el.p(rx.el.a(render_icon("arrow-left"), " Back to all figures", href=counted.back)),
        render_panel(
            counted.title,
            rx.cond(counted.rows, table, nothing),
            rx.cond(counted.previous + counted.following != "", pages),
            name="counted",
            aside=rx.el.span(counted.summary, class_name="muted"),
        ),
    )


def _incident(row: CountedIncidentRow) -> rx.Component:
    return rx.el.tr(
        rx.el.th(rx.el.a(row.title, href=row.href), rx.el.small(row.detail), scope="row"),
        rx.el.td(row.opened, data_label="Opened"),
        rx.el.td(row.lasted, data_label="Lasted"),
        rx.cond(row.part != "", rx.el.td(row.part, data_label=LiveState.counted.part, class_name="number")),
    )
