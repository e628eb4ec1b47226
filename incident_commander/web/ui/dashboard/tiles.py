"""The tiles of the AI services and of the installation's health."""

import reflex as rx

from incident_commander.web.views.dashboard.tiles import Tile, TileLine
from incident_commander.web.views.pages.address import PATHS

from ..components.badges import render_chip
from ..components.icons import render_icon
from ..ops.state import HIDES_REAL_INCIDENTS, LiveState
from ..reflex_internals import create_row_list_var

_TILES = {
    "q-business": ("Q Business", "book-open", "ai"),
    "nova": ("Nova", "zap", "ai"),
    "memory": ("Agent memory", "brain", "memory"),
    "bedrock": ("Bedrock", "gauge", "ai"),
}
"""The title and icon of each tile, and the tab that shows the tile's details."""


def render_tiles() -> rx.Component:
    """Render the tiles. Render nothing for viewers whose access is limited to specific services."""
    return rx.cond(
        LiveState.tiles,
        rx.el.section(
            rx.el.ul(rx.foreach(create_row_list_var(LiveState.tiles), _tile)),
            rx.cond(~HIDES_REAL_INCIDENTS, _health()),
            id="tiles",
            class_name="panel",
            aria_label="AI services and health",
        ),
    )


def _tile(tile: Tile) -> rx.Component:
    titles = (
        (name, rx.el.a(render_icon(sign), title, href=f"{PATHS['settings']}?tab={tab}"))
        for name, (title, sign, tab) in _TILES.items()
    )
    return rx.el.li(
        rx.el.header(rx.el.h2(rx.match(tile.name, *titles, rx.fragment())), render_chip(tile.source, tile.source)),
        rx.el.p(tile.origin, class_name="tile-origin"),
        rx.el.p(
            rx.cond(tile.value != "", tile.value, "No data yet"),
            rx.cond(tile.practice, render_chip("Demo", "simulated", "clock")),
            class_name="tile-value",
            data_known=tile.value != "",
        ),
        rx.cond(tile.note != "", rx.el.p(tile.note, class_name="tile-note")),
        rx.el.dl(rx.foreach(tile.lines, _line)),
        class_name="tile",
        data_tile=tile.name,
        data_practice=tile.practice,
        key=tile.name,
    )


def _line(line: TileLine) -> rx.Component:
    name = rx.cond(line.href != "", rx.el.a(line.name, href=line.href), line.name)
    return rx.el.div(rx.el.dt(name, title=line.name), rx.el.dd(line.value))


def _health() -> rx.Component:
    health = LiveState.health_summary
    return rx.el.p(
        rx.el.span(class_name="dot", aria_hidden="true"),
        rx.el.a("System health: ", health.text, href=PATHS["system"]),
        rx.cond(health.state == "ok", rx.el.span(health.note)),
        rx.el.span(
            rx.el.span("Server CPU: ", LiveState.server_load.cpu),
            rx.el.span("Server memory: ", LiveState.server_load.memory),
            title="These figures are for the server's main process, without the processes that it starts.",
            class_name="server-load",
        ),
        class_name="health-line",
        data_state=health.state,
    )
