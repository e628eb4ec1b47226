"""The row of key figures."""

import reflex as rx

from incident_commander.web.views.dashboard.key_figures import DAYS, WINDOW, KeyFigure
from incident_commander.web.views.pages.address import PATHS

from ..components.panels import render_panel
from ..ops.state import LiveState
from ..reflex_internals import create_row_list_var

_RESULTS = f"{PATHS['insights']}?tab=results&window={WINDOW}"


def render_figures_strip() -> rx.Component:
    """Render the key figures of real incidents.

    If there has been no real incident yet, render the figures of demo incidents and label them as such.
    """
    figures = create_row_list_var(LiveState.key_figures)
    title = rx.cond(LiveState.only_demo, "Demo results", f"Last {DAYS} days")
    # Viewers who are limited to some services get no health, and cannot open the results either.
    link = rx.cond(LiveState.health_summary.state != "", rx.el.a("Insights", href=_RESULTS))
    return render_panel(
        title,
        rx.el.ul(rx.foreach(figures, lambda figure: rx.cond(figure.value != "", _figure(figure)))),
        rx.el.p("No data yet: ", rx.foreach(figures, _name_if_empty), class_name="key-missing"),
        name="key-figures",
        aside=link,
    )


def _figure(figure: KeyFigure) -> rx.Component:
    return rx.el.li(
        rx.el.h3(figure.label),
        rx.el.p(figure.value, class_name="key-value"),
        rx.el.span(rx.foreach(figure.days, _bar), class_name="key-days", aria_hidden="true"),
        rx.el.p(figure.note, class_name="key-change", data_tone=figure.tone),
        title=figure.meaning,
        data_figure=figure.key,
        data_practice=figure.practice,
        key=figure.key,
    )


def _name_if_empty(figure: KeyFigure) -> rx.Component:
    return rx.cond(figure.value == "", rx.el.span(figure.label, title=figure.note))


def _bar(percent: int) -> rx.Component:
    return rx.el.span(style={"--height": f"{percent}%"}, data_empty=percent == 0)
