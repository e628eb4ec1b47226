"""The tiles of the AI services and of the installation's health."""

import reflex as rx

from incident_commander.web.views.dashboard.health import HealthGroup
from incident_commander.web.views.dashboard.tiles import Tile
from incident_commander.web.views.pages.address import PATHS

from ..components.badges import render_chip
from ..components.icons import render_icon
from ..components.panels import render_fact
from ..ops.state import LiveState
from ..reflex_internals import create_row_list_var

_TILES = {
    "q-business": ("Q Business", "book-open", "ai"),
    "nova": ("Nova", "zap", "ai"),
    "memory": ("Agent memory", "brain", "memory"),
    "bedrock": ("Bedrock usage", "gauge", "ai"),
    "model": ("Model usage", "gauge", "ai"),
    "local-search": ("Similar incidents", "book-open", "memory"),
    "local-analysis": ("Built-in checks", "zap", "agents"),
    "no-model": ("Model usage", "gauge", "ai"),
}
"""The title and icon of each tile, and the tab that shows the tile's details."""
_AWS_SERVICES = f"{PATHS['settings']}?tab=ai"
_ADDITIONS = {
    "local-search": ("Add your documents with Q Business", _AWS_SERVICES),
    "local-analysis": ("Add Amazon Nova", _AWS_SERVICES),
    "memory": ("Add AgentCore Memory", _AWS_SERVICES),
    "no-model": ("Connect Bedrock or another model", "/ops/setup#ai"),
}
"""What can be connected in addition to each local tile, and the page that explains how."""


def render_tiles() -> rx.Component:
    """Render the tiles. Render nothing for viewers whose access is limited to specific services."""
    return rx.cond(
        LiveState.tiles,
        rx.el.section(
            rx.el.ul(rx.foreach(create_row_list_var(LiveState.tiles), _tile), _health()),
            id="tiles",
            aria_label="AI services and health",
        ),
    )


def _tile(tile: Tile) -> rx.Component:
    titles = (
        (name, rx.el.a(render_icon(sign), title, href=f"{PATHS['settings']}?tab={tab}"))
        for name, (title, sign, tab) in _TILES.items()
    )
    additions = (
        (name, rx.el.a(label, render_icon("arrow-right"), href=href)) for name, (label, href) in _ADDITIONS.items()
    )
    return rx.el.li(
        rx.el.header(rx.el.h2(rx.match(tile.name, *titles, rx.fragment())), render_chip(tile.source, tile.source)),
        rx.el.p(
            rx.cond(tile.value != "", tile.value, "No data yet"),
            rx.cond(tile.practice, render_chip("Demo", "simulated", "clock")),
            class_name="tile-value",
            data_known=tile.value != "",
        ),
        rx.el.p(tile.note, class_name="tile-note"),
        rx.el.dl(rx.foreach(tile.lines, lambda line: render_fact(line.name, line.value))),
        rx.cond(tile.source == "Local", rx.match(tile.name, *additions, rx.fragment())),
        class_name="panel tile",
        data_tile=tile.name,
        data_practice=tile.practice,
        key=tile.name,
    )


def _health() -> rx.Component:
    return rx.el.li(
        rx.el.header(rx.el.h2(rx.el.a(render_icon("heart-pulse"), "System health", href=PATHS["system"]))),
        rx.el.dl(rx.foreach(LiveState.health_summary.groups, _group)),
        rx.el.a("Open the setup checklist", render_icon("arrow-right"), href="/ops/setup"),
        class_name="panel tile",
        data_tile="health",
    )


def _group(group: HealthGroup) -> rx.Component:
    return rx.el.div(
        rx.el.dt(rx.el.span(class_name="dot", aria_hidden="true"), group.text),
        rx.el.dd(group.names),
        data_state=group.state,
    )
