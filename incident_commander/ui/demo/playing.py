"""Renders the player on /demo, the cost chart, and each responder's events up to the playback position."""

import reflex as rx
from reflex.event import EventSpec

from ..components.badges import provenance
from ..components.charts import chart
from ..components.icons import icon
from ..components.panels import event_button, muted
from .narration import Sentence
from .player import SPEEDS, PlayerState
from .state import DemoState


def plot() -> rx.Component:
    """Render the chart of cost over time, with controls to replay, skip ahead and change the speed."""
    return rx.el.section(
        chart(DemoState.view.chart, PlayerState.at),
        rx.el.div(
            event_button("Replay", on_click=[_seek(0), PlayerState.play]),
            event_button("Next event", on_click=PlayerState.step),
            event_button("To the end", on_click=PlayerState.to_the_end),
            rx.el.div(
                *(_speed(speed) for speed in SPEEDS),
                role="group",
                aria_label="Speed, in simulated minutes per second",
                class_name="demo-speeds",
            ),
            class_name="demo-controls",
        ),
        rx.el.p(
            "At 1x, a simulated minute takes one second. This case was ",
            DemoState.view.when,
            ".",
            class_name="demo-note",
        ),
        class_name="panel demo-curves",
        aria_label="Cost over time",
    )


def player() -> rx.Component:
    """Render the Play button and the position slider. On a small screen, the bar stays in view below the chart."""
    frame = PlayerState.frame
    status = rx.cond(PlayerState.playing, "Playing.", rx.cond(frame.ended, "Finished.", f"Paused at {frame.clock}."))
    return rx.el.section(
        # One button for both, so that it keeps the keyboard focus.
        rx.el.button(
            rx.cond(PlayerState.playing, icon("pause"), icon("play")),
            rx.cond(PlayerState.playing, "Pause", "Play"),
            type="button",
            class_name="primary",
            id="play",
            on_click=rx.cond(PlayerState.playing, PlayerState.pause(), PlayerState.play()),  # type: ignore[misc]
        ),
        # A plain input goes back to its old value until the server answers, which triggers a second change event.
        rx.debounce_input(
            rx.el.input(
                type="range",
                id="position",
                min=0,
                max=DemoState.view.seconds,
                step=15,
                value=PlayerState.position,
                on_change=PlayerState.seek,
                aria_label="Position in simulated time",
                custom_attrs={"aria-valuetext": frame.clock},
            ),
            debounce_timeout=100,
        ),
        rx.el.output(
            rx.el.strong(frame.clock, id="clock"), rx.el.span(" of ", DemoState.view.lasts), html_for="position"
        ),
        rx.el.span(status, role="status", id="player-status"),
        class_name="demo-player",
        id="player",
        aria_label="Playback",
    )


def _seek(seconds: float) -> EventSpec:
    return PlayerState.seek(seconds)  # type: ignore[misc]  # mypy cannot read the type of a handler with arguments


def _speed(speed: int) -> rx.Component:
    return rx.el.button(
        f"{speed}x",
        type="button",
        aria_pressed=rx.cond(PlayerState.speed == speed, "true", "false"),
        title=f"{speed} simulated minutes per second",
        on_click=PlayerState.choose_speed(speed),  # type: ignore[misc]
    )


def both_sides() -> rx.Component:
    """Render the events so far side by side, for Incident Commander and for the engineer."""
    return rx.el.div(
        _side("With Incident Commander", "ours", DemoState.view.ours, provenance("simulated", "")),
        _side("With an engineer on call", "human", DemoState.view.human, provenance("assumed", "response times")),
        class_name="demo-pair demo-sides",
    )


def _side(title: str, course: str, sentences: tuple[Sentence, ...], source: rx.Component) -> rx.Component:
    return rx.el.section(
        rx.el.header(
            rx.el.h2(rx.el.span(class_name="chart-key", data_tone=course, aria_hidden="true"), title),
            source,
            class_name="panel-head",
        ),
        rx.el.ol(rx.foreach(sentences, _sentence), class_name="demo-story"),
        class_name="panel",
        id=f"side-{course}",
        aria_label=title,
    )


def _sentence(sentence: Sentence) -> rx.Component:
    """Render an event. Future events are hidden but keep their space, so the layout does not shift."""
    return rx.el.li(
        rx.el.span(sentence.time, class_name="demo-time"),
        rx.el.div(rx.el.p(sentence.text), rx.cond(sentence.detail != "", muted(sentence.detail))),
        data_tone=sentence.tone,
        data_ahead=sentence.at > PlayerState.position,
    )
