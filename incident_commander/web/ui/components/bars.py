"""Renders bar plots side by side. The bars are sized in percent, so they fit any screen."""

import reflex as rx

from incident_commander.web.views.charts import Tick
from incident_commander.web.views.trend_plots import BarPlot, TrendBar


def render_bar_plots(plots: tuple[BarPlot, ...]) -> rx.Component:
    """Render the bar plots that a state var contains."""
    return rx.el.div(rx.foreach(plots, _plot), class_name="bar-plots")


def _plot(plot: BarPlot) -> rx.Component:
    return rx.el.figure(
        rx.el.figcaption(rx.el.strong(plot.title), rx.foreach(plot.legend, lambda name: rx.el.span(name))),
        rx.el.div(
            rx.foreach(plot.ticks, _tick),
            rx.foreach(plot.bars, _bar),
            rx.foreach(plot.labels, _label),
            class_name="bar-plot",
            role="img",
            aria_label=plot.summary,
        ),
    )


def _tick(tick: Tick) -> rx.Component:
    return rx.el.span(rx.el.span(tick.text), class_name="bar-tick", style={"bottom": f"{tick.at}%"})


def _bar(bar: TrendBar) -> rx.Component:
    return rx.el.div(
        rx.el.div(rx.el.div(style={"height": f"{bar.marked}%"}), style={"height": f"{bar.height}%"}),
        class_name="bar-step",
        title=f"{bar.label}: {rx.cond(bar.text != '', bar.text, 'no data')}",
    )


def _label(tick: Tick) -> rx.Component:
    return rx.el.span(tick.text, class_name="bar-label", style={"left": f"{tick.at}%"})
