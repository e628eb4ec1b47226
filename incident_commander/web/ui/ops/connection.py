"""Shows the connection status. The browser determines the status, because the server cannot report its own outage."""

import reflex as rx

from ..components.polling import LinkState
from ..reflex_internals import create_connection_error_var
from .state import LiveState, OpsState


class ConnectionStatus(rx.Component):
    """Shows the status (`connecting`, `live`, `stale` or `error`), the reason for any error, and the ping latency.

    Attributes:
        failure: Why the last attempt to connect failed; empty while connected.
        answered: The timestamp of the last answered ping, according to the browser's clock.
        on_ping: Receives the browser's current time.
    """

    library = "$/public/link.js"
    tag = "Link"

    failure: rx.Var[str]
    loaded: rx.Var[bool]
    trouble: rx.Var[str]
    answered: rx.Var[float]
    on_ping: rx.EventHandler[rx.event.passthrough_event_spec(float)]  # type: ignore[type-arg, valid-type]


def render_connection_status() -> rx.Component:
    """Render the connection indicator in the bar of /ops."""
    return ConnectionStatus.create(
        failure=create_connection_error_var(),
        loaded=LiveState.loaded,
        trouble=rx.cond(OpsState.waiting != "", OpsState.waiting, LiveState.trouble),
        answered=LinkState.answered,
        on_ping=LinkState.ping,
    )
