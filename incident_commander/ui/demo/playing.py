"""The player of /demo with its chart, and the events so far with both responders."""

import reflex as rx
from reflex_base.event import EventSpec

from ..components.badges import provenance
from ..components.charts import chart
from .narration import Sentence
from .player import SPEEDS, PlayerState
from .state import DemoState


def player() -> rx.Component:
    """The chart with the playback controls."""
    return rx.el.section(
        chart(DemoState.view.chart, PlayerState.at),
        rx.el.div(
            # One button for both, so that it keeps the keyboard focus.
            rx.el.button(
                rx.cond(PlayerState.playing, "Pause", "Play"),
                type="button",
                class_name="primary",
                id="play",
                on_click=rx.cond(PlayerState.playing, PlayerState.pause(), PlayerState.play()),  # type: ignore[misc]
            ),
            _control("Next event", PlayerState.step),
            _control("Replay", [_seek(0), PlayerState.play]),
            _control("To the end", PlayerState.to_the_end),
            rx.el.div(
                *(_speed(speed) for speed in SPEEDS),
                role="group",
                aria_label="Speed, in simulated minutes a second",
                class_name="demo-speeds",
            ),
            class_name="demo-controls",
        ),
        rx.el.div(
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
                    custom_attrs={"aria-valuetext": PlayerState.frame.clock},
                ),
                debounce_timeout=100,
            ),
            rx.el.output(
                rx.el.strong(PlayerState.frame.clock, id="clock"),
                " of ",
                DemoState.view.lasts,
                html_for="position",
            ),
            class_name="demo-position",
        ),
        rx.el.p(
            rx.el.span(
                rx.cond(
                    PlayerState.playing,
                    "Playing.",
                    rx.cond(
                        PlayerState.frame.ended,
                        f"The end: {PlayerState.frame.saved} saved.",
                        f"Paused at {PlayerState.frame.clock}.",
                    ),
                ),
                role="status",
                id="player-status",
            ),
            rx.el.span("Saved so far: ", PlayerState.frame.saved, "."),
            rx.el.span("At 1x a simulated minute passes in a second. This case was ", DemoState.view.when, "."),
            class_name="demo-note demo-sources",
        ),
        class_name="demo-player",
        id="player",
        data_begun=PlayerState.position > 0,
        aria_label="Minute by minute",
    )


def _control(label: str, act: object) -> rx.Component:
    return rx.el.button(label, type="button", class_name="secondary", on_click=act)


def _seek(seconds: float) -> EventSpec:
    return PlayerState.seek(seconds)  # type: ignore[misc]  # mypy cannot read the type of a handler with arguments


def _speed(speed: int) -> rx.Component:
    return rx.el.button(
        f"{speed}x",
        type="button",
        aria_pressed=rx.cond(PlayerState.speed == speed, "true", "false"),
        title=f"{speed} simulated minutes a second",
        on_click=PlayerState.choose_speed(speed),  # type: ignore[misc]
    )


def both_sides() -> rx.Component:
    """The events so far, with Incident Commander and with the engineer."""
    return rx.el.div(
        _side("With Incident Commander", "ours", DemoState.view.ours, provenance("simulated", "practice run")),
        _side(
            "With an engineer, same case", "human", DemoState.view.human, provenance("assumed", "a simulated person")
        ),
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
    return rx.cond(
        sentence.at <= PlayerState.position,
        rx.el.li(
            rx.el.span(sentence.time, class_name="demo-time"),
            rx.el.div(
                rx.el.p(sentence.text),
                rx.cond(sentence.detail != "", rx.el.p(sentence.detail, class_name="muted")),
            ),
            data_tone=sentence.tone,
        ),
    )
