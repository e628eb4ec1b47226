"""Builds the /demo page: the form, the finished comparison with its player, and the details below."""

import reflex as rx

from ..components.chrome import page
from . import assumed, choosing, outcome, playing
from .player import PlayerState
from .state import DemoState


def demo() -> rx.Component:
    """Render the page for executives."""
    shown = DemoState.view.origin != "none"
    return page(
        rx.el.div(
            rx.el.header(rx.el.h1("What would the next outage cost?"), sharing(), class_name="demo-intro"),
            rx.el.div(choosing.chooser(), assumed.own_figures(), class_name="demo-choice"),
            choosing.progress(),
            rx.cond(
                shown,
                rx.el.div(
                    rx.el.div(outcome.headline(), class_name="panel demo-shown", id="outcome"),
                    playing.plot(),
                    playing.player(),
                    rx.el.div(outcome.comparison(), class_name="panel demo-compared"),
                    playing.both_sides(),
                    class_name="demo-run",
                ),
                outcome.nothing(),
            ),
            rx.cond(shown, rx.el.div(outcome.ending(), outcome.predictions(), class_name="demo-pair demo-told")),
            rx.cond(DemoState.scenario != "", rx.fragment(outcome.many_cases(), assumed.assumptions())),
            class_name="demo",
            data_running=DemoState.running,
            data_present=DemoState.presenting,
        ),
        current="/demo",
    )


class Sharing(rx.Component):
    """Shows the Copy link and Present buttons, and keeps the browser's URL in sync with the state of the page.

    Attributes:
        ready: Whether the server has read the URL. The URL is not overwritten before that.
        seconds: The playback position. It is None at the end of the run, because a URL without a position opens at the
            end.
    """

    library = "$/public/demo.js"
    tag = "Sharing"

    ready: rx.Var[bool]
    query: rx.Var[str]
    seconds: rx.Var[float | None]
    playing: rx.Var[bool]
    presenting: rx.Var[bool]
    on_present: rx.EventHandler[rx.event.passthrough_event_spec(bool)]  # type: ignore[type-arg, valid-type]


def sharing() -> rx.Component:
    """Render the buttons next to the heading. They are implemented in the browser, in `assets/demo.js`."""
    return Sharing.create(
        ready=rx.State.is_hydrated,
        query=DemoState.query,
        seconds=rx.cond(
            DemoState.running, DemoState.opens_at, rx.cond(PlayerState.frame.ended, None, PlayerState.position)
        ),
        playing=PlayerState.playing,
        presenting=DemoState.presenting,
        on_present=DemoState.present,
    )
