"""The row of key figures."""

import reflex as rx

from incident_commander.web.views.dashboard.key_figures import DAYS, WINDOW, KeyFigure
from incident_commander.web.views.pages.address import PATHS

from ..ops.state import LiveState
from ..reflex_internals import create_row_list_var

_RESULTS = f"{PATHS['insights']}?tab=results&window={WINDOW}"


def render_figures_strip() -> rx.Component:
    """Render the key figures of real incidents.

    If there has been no real incident yet, render the figures of demo incidents and label them as such.
    """
    return rx.el.section(
        rx.el.ul(rx.foreach(create_row_list_var(LiveState.key_figures), _figure)),
        id="key-figures",
        aria_label=f"Results of the last {DAYS} days",
    )


def _figure(figure: KeyFigure) -> rx.Component:
    known = figure.value != ""
    label = (figure.label, rx.el.span(rx.cond(figure.practice, "Demo", f"{DAYS} days"), class_name="key-period"))
    return rx.el.li(
        # Viewers who are limited to some services get no health, and cannot open the results either.
        rx.el.h3(rx.cond(LiveState.health_summary.state != "", rx.el.a(*label, href=_RESULTS), rx.el.span(*label))),
        rx.el.p(rx.cond(known, figure.value, "No data yet"), class_name="key-value", data_known=known),
        rx.el.span(rx.foreach(figure.days, _bar), class_name="key-days", aria_hidden="true"),
        rx.el.p(figure.note, class_name="key-change", data_tone=figure.tone),
        title=figure.meaning,
        data_figure=figure.key,
        data_practice=figure.practice,
        key=figure.key,
    )


def _bar(percent: int) -> rx.Component:
    return rx.el.span(style={"--height": f"{percent}%"}, data_empty=percent == 0)
