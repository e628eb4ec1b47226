"""Shows a postmortem as a document, with its figure after the summary."""

import reflex as rx

from incident_commander.web.views.charts import Tick
from incident_commander.web.views.reports.figure import AlertLane, PeriodBar, PostmortemFigure

from .charts import render_plot


def render_postmortem_document(before: str, figure: PostmortemFigure, after: str) -> rx.Component:
    """Render a document as two blocks of HTML with an optional figure between them.

    All three arguments are state vars.
    """
    return rx.el.div(
        rx.el.div(rx.html(before), class_name="prose"),
        rx.cond(figure.title != "", rx.cond(figure.lanes, _alerts(figure), render_plot(figure.chart))),
        rx.cond(after != "", rx.el.div(rx.html(after), class_name="prose")),
        class_name="postmortem",
    )


def _alerts(figure: PostmortemFigure) -> rx.Component:
    return rx.el.figure(
        rx.el.figcaption(figure.title),
        rx.el.ul(rx.foreach(figure.lanes, _lane)),
        rx.el.div(rx.foreach(figure.ticks, _tick), class_name="lane-times", aria_hidden="true"),
        class_name="lanes",
    )


def _lane(lane: AlertLane) -> rx.Component:
    return rx.el.li(
        rx.el.span(lane.name),
        rx.el.span(rx.foreach(lane.bars, _bar), class_name="lane", role="img", aria_label=lane.summary),
        title=lane.summary,
    )


def _bar(bar: PeriodBar) -> rx.Component:
    place = rx.Var.create({"left": f"{bar.left}%", "width": f"{bar.width}%"})
    return rx.el.span(custom_attrs={"style": place})


def _tick(tick: Tick) -> rx.Component:
    return rx.el.span(tick.text, custom_attrs={"style": rx.Var.create({"left": f"{tick.at}%"})})
