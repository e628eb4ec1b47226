"""Renders the map on which the viewer selects a service."""

import reflex as rx

from ....views.investigate.service_map import ServiceRow
from ...components.icons import icon
from ...components.panels import panel
from ..state import LiveState
from .links import selection_link

_ICONS = {"alerting": "bell-ring", "abnormal": "triangle-alert", "normal": "check"}


def service_map() -> rx.Component:
    """Render the services from callers to dependencies. Narrow screens show the same links without the drawing."""
    services = LiveState.investigate.services
    graph = services.graph
    edges = (rx.el.svg.path(d=graph.edges), rx.el.svg.path(d=graph.assumed_edges, stroke_dasharray="4 4"))
    drawing = rx.el.div(
        rx.el.svg(*edges, view_box="0 0 100 100", preserve_aspect_ratio="none", aria_hidden="true"),
        rx.el.ul(rx.foreach(services.drawn, _service)),
        class_name="service-drawing",
        custom_attrs={"style": rx.Var.create({"--rows": graph.rows, "--width": f"{graph.width}%"})},
    )
    shown = panel(
        "Services",
        rx.cond(services.drawn, drawing),
        rx.cond(services.listed, rx.el.ul(rx.foreach(services.listed, _service), class_name="service-list")),
        rx.cond(services.more != "", selection_link(services.more, href=services.more_href, class_name="quiet-button")),
        name="service-map",
        aside=rx.el.span("Select one to filter", class_name="muted"),
    )
    return rx.cond(rx.Var.create(services.drawn).bool() | rx.Var.create(services.listed).bool(), shown)


def _service(service: ServiceRow) -> rx.Component:
    return rx.el.li(
        selection_link(
            rx.match(service.state, *((state, icon(name)) for state, name in _ICONS.items()), icon("eye-off")),
            rx.el.span(service.name, class_name="service-name"),
            rx.el.span(", ", service.note, class_name="sr-only"),
            href=service.href,
            title=f"{service.name}: {service.note}",
            aria_current=service.is_selected,
            data_state=service.state,
        ),
        key=service.name,
        custom_attrs={"style": rx.Var.create({"--x": f"{service.x}%", "--y": f"{service.y}%"})},
    )
