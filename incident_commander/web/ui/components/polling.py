"""Repeats an event while a page is visible, and never before the server has answered the previous one."""

import reflex as rx
from reflex.event import EventCallback, no_args_event_spec


class LinkState(rx.State):
    """The state for answering pings. It is a separate state, so that the reply to a ping redraws nothing else."""

    answered: float = 0

    @rx.event()
    def ping(self, sent: float) -> None:
        """Return the timestamp of a browser's ping, so that the browser can measure the round trip."""
        self.answered = float(sent)


class Every(rx.Component):
    """Calls `on_tick` and then `on_ping`, and does so again `seconds` after the ping is answered."""

    library = "$/public/link.js"
    tag = "Every"

    seconds: rx.Var[int]
    answered: rx.Var[float]
    on_tick: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]
    on_ping: rx.EventHandler[rx.event.passthrough_event_spec(float)]  # type: ignore[type-arg, valid-type]


def render_polling(seconds: int, handler: EventCallback[()]) -> rx.Component:
    """Call a handler again `seconds` after each answer. It must not be a background handler, which a ping overtakes."""
    # `temporal` drops the events while the server is away, so that none pile up.
    ping = LinkState.ping.temporal
    return Every.create(seconds=seconds, answered=LinkState.answered, on_tick=handler.temporal, on_ping=ping)
