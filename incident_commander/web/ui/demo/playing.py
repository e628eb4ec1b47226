"""Renders the parts of /demo that change during playback: the player, the agents' steps and the running costs."""

import reflex as rx

from ..components.charts import render_chart
from ..components.icons import render_icon
from ..components.panels import render_muted_text
from ..components.votes import render_voter_mark
from .frames import Side
from .pace import PLAYBACK_SECONDS
from .player import PlayerState
from .state import DemoState
from .steps import ResponseStep, StepUpdate
from .view import RESPONDERS


def render_player() -> rx.Component:
    """Render the Play button, the position slider and the simulated time."""
    frame = PlayerState.frame
    status = rx.cond(PlayerState.playing, "Playing.", rx.cond(frame.ended, "Finished.", f"Paused at {frame.clock}."))
    return rx.el.section(
        # One button for both, so that it keeps the keyboard focus.
        rx.el.button(
            rx.cond(PlayerState.playing, render_icon("pause"), render_icon("play")),
            rx.cond(PlayerState.playing, "Pause", rx.cond(frame.ended, "Play (1 min)", "Play")),
            type="button",
            class_name="primary",
            id="play",
            on_click=rx.cond(PlayerState.playing, PlayerState.pause(), PlayerState.play()),
        ),
        # A plain input goes back to its old value until the server answers, which triggers a second change event.
        rx.debounce_input(
            rx.el.input(
                type="range",
                id="position",
                min=0,
                max=PLAYBACK_SECONDS,
                step=0.5,
                value=PlayerState.playback_seconds,
                on_change=PlayerState.seek,
                aria_label="Position in simulated time",
                custom_attrs={"aria-valuetext": frame.clock},
            ),
            debounce_timeout=100,
        ),
        rx.el.p(rx.el.strong(frame.clock, id="clock"), rx.el.span(" since the start"), class_name="demo-clock"),
        rx.el.span(status, role="status", id="player-status", class_name="sr-only"),
        class_name="demo-player",
        id="player",
        aria_label="Playback",
    )


def render_response_steps() -> rx.Component:
    """Render the steps of the response, each with its latest event."""
    return rx.el.section(
        rx.el.h2("What the agents do"),
        rx.el.ol(rx.foreach(DemoState.view.steps, _step), data_playing=PlayerState.playing),
        class_name="panel demo-agents",
        id="agents-at-work",
        aria_label="What the agents do",
    )


def render_running_costs() -> rx.Component:
    """Render each responder's cost so far. The three figures are also the legend of the chart below them."""
    totals = (_total(course, name, getattr(PlayerState.frame, course)) for course, name in RESPONDERS.items())
    return rx.el.section(
        render_chart(DemoState.view.chart, PlayerState.at, legend=rx.el.ul(*totals, class_name="demo-totals")),
        class_name="panel demo-curves",
        aria_label="Cost over time",
    )


def _total(course: str, name: str, side: Side) -> rx.Component:
    return rx.el.li(
        rx.el.span(rx.el.span(class_name="chart-key", data_tone=course, aria_hidden="true"), name),
        rx.el.strong(side.usd.text, id=f"running-{course}"),
        rx.el.span(side.status, class_name="muted"),
        data_tone=course,
    )


def _step(step: ResponseStep) -> rx.Component:
    """Render a step. All of its texts lie on top of each other, so its height does not change during playback."""
    reached = step.at <= PlayerState.position
    return rx.el.li(
        rx.el.span(
            rx.match(
                step.tone, ("warn", "bad", rx.el.span("!")), ("quiet", render_icon("minus")), render_icon("check")
            ),
            class_name="demo-marker",
            aria_hidden="true",
        ),
        rx.el.h3(step.name),
        rx.el.div(
            rx.el.p(step.purpose, class_name="muted", data_shown=~reached),
            rx.foreach(step.updates, lambda update: _update(step, update)),
            class_name="demo-updates",
        ),
        data_step=step.name,
        data_reached=reached,
        data_tone=step.tone,
    )


def _update(step: ResponseStep, update: StepUpdate) -> rx.Component:
    reasoning = rx.el.a("See the reasoning", href=DemoState.reasoning_href, class_name="demo-reasoning")
    has_reasoning = (step.name == "Diagnose") & (DemoState.reasoning_href != "")
    return rx.el.div(
        rx.el.span(update.time, class_name="demo-time"),
        rx.el.p(update.text, rx.cond(has_reasoning, rx.fragment(" ", reasoning))),
        rx.cond(update.detail != "", render_muted_text(update.detail)),
        rx.cond(update.votes, rx.el.ul(rx.foreach(update.votes, render_voter_mark), class_name="demo-votes")),
        data_shown=(update.at <= PlayerState.position) & (update.until > PlayerState.position),
    )
