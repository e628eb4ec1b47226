"""Builds the /demo page: the result, the playback of the incident, and the folded details below."""

import reflex as rx

from ..components.chrome import render_page
from ..components.first_screen import render_first_screen
from ..components.panels import render_muted_text
from . import assumed, choosing, outcome, playing
from .player import PlayerState
from .state import PATH, DemoState


def render_demo_page() -> rx.Component:
    """Render the page for executives."""
    shown = DemoState.view.origin != "none"
    result = rx.el.div(
        outcome.render_savings_headline(), assumed.render_own_figures(), class_name="panel demo-shown", id="outcome"
    )
    details = rx.fragment(
        outcome.render_response_comparison(),
        outcome.render_demo_timeline(),
        outcome.render_true_cause(),
        outcome.render_checked_predictions(),
    )
    content = rx.el.div(
        rx.el.header(
            rx.el.h1("Incident Commander finds the cause of an outage and fixes it"),
            render_muted_text(
                "Watch its software agents handle a simulated outage at an online shop, and see what that saves."
            ),
            class_name="demo-intro",
        ),
        choosing.render_demo_problems(),
        rx.cond(shown, result, outcome.render_empty_demo()),
        rx.el.div(
            rx.cond(shown, playing.render_player()),
            rx.el.div(choosing.render_scenario_list(), sharing(), class_name="demo-tools"),
            class_name="panel demo-bar",
        ),
        rx.el.div(
            rx.cond(shown, rx.fragment(playing.render_response_steps(), playing.render_running_costs())),
            choosing.render_run_progress(),
            class_name="demo-stage",
        ),
        rx.cond(
            DemoState.scenario != "",
            rx.el.div(
                rx.cond(shown, details),
                outcome.render_stored_cases(),
                assumed.render_assumptions_form(),
                choosing.render_case_form(),
                class_name="demo-details",
            ),
        ),
        class_name="demo",
        data_running=DemoState.running,
        data_present=DemoState.presenting,
    )
    return render_page(
        render_first_screen(content, PATH, DemoState, ready=DemoState.scenario != ""),
        Playback.create(
            cued=rx.State.is_hydrated & PlayerState.cued,
            query=DemoState.query,
            running=DemoState.running,
            on_play=PlayerState.play,
            on_skip=PlayerState.to_the_end,
        ),
        current="/demo",
    )


class Playback(rx.Component):
    """Starts a cued run once the page is visible. If the viewer prefers reduced motion, it skips to the end instead.

    It also brings the progress of a new run into view. It renders nothing.
    """

    library = "$/public/demo.js"
    tag = "Playback"

    cued: rx.Var[bool]
    query: rx.Var[str]
    running: rx.Var[bool]
    on_play: rx.EventHandler[rx.event.no_args_event_spec]  # type: ignore[type-arg, valid-type]
    on_skip: rx.EventHandler[rx.event.no_args_event_spec]  # type: ignore[type-arg, valid-type]


class Sharing(rx.Component):
    """Shows the Copy link and Present buttons, and keeps the browser's URL in sync with the state of the page.

    Attributes:
        ready: Whether the server has read the URL. The URL is not overwritten before that.
        seconds: The position at which playback is paused. It is None during playback and at its end, so that the link
            plays the whole run.
    """

    library = "$/public/demo.js"
    tag = "Sharing"

    ready: rx.Var[bool]
    query: rx.Var[str]
    seconds: rx.Var[float | None]
    presenting: rx.Var[bool]
    on_present: rx.EventHandler[rx.event.passthrough_event_spec(bool)]  # type: ignore[type-arg, valid-type]


def sharing() -> rx.Component:
    """Render the Copy link and Present buttons. They are implemented in the browser, in `assets/demo.js`."""
    is_paused = ~(PlayerState.playing | PlayerState.cued | PlayerState.frame.ended)
    return Sharing.create(
        ready=rx.State.is_hydrated,
        query=DemoState.query,
        seconds=rx.cond(DemoState.running, DemoState.opens_at, rx.cond(is_paused, PlayerState.position, None)),
        presenting=DemoState.presenting,
        on_present=DemoState.present,
    )
