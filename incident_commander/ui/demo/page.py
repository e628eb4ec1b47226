"""Builds the page /demo: the form, the amount saved with the player, and the details below."""

import reflex as rx

from ..components.chrome import page
from . import assumed, choosing, outcome, playing
from .sharing import sharing
from .state import DemoState


def demo() -> rx.Component:
    """The page for executives."""
    shown = DemoState.view.origin != "none"
    return page(
        rx.el.div(
            rx.el.header(rx.el.h1("What would the next outage cost?"), sharing(), class_name="demo-intro"),
            rx.el.div(choosing.chooser(), assumed.own_figures(), class_name="demo-choice"),
            choosing.progress(),
            rx.cond(
                shown,
                rx.el.div(outcome.headline(), playing.player(), class_name="panel demo-shown", id="outcome"),
                outcome.nothing(),
            ),
            rx.cond(shown, playing.both_sides()),
            outcome.many_cases(),
            assumed.assumptions(),
            rx.cond(
                shown,
                rx.el.div(
                    outcome.comparison(),
                    rx.el.div(outcome.ending(), outcome.predictions(), class_name="demo-pair"),
                    class_name="demo-told",
                ),
            ),
            class_name="demo",
            data_running=DemoState.running,
            data_present=DemoState.presenting,
        ),
        current="/demo",
    )
