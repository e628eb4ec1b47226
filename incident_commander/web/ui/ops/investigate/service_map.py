"""Renders the map on which the viewer selects a service."""

import reflex as rx

from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.panels import render_panel
from incident_commander.web.views.investigate.service_map import ServiceMapRow

from ..state import LiveState
from .links import render_selection_link

_ICONS = {
    "alerting": "bell-ring",
    "abnormal": "triangle-alert",
    "suspected": "search",
    "partly_read": "minus",
    "normal": "check",
}


def render_service_map() -> rx.Component:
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
    shown = render_panel(
        "Services",
        _group("troubled", rx.cond(services.drawn, "Affected, with no known calls", "Affected"), services.troubled),
        rx.cond(services.drawn, drawing),
        _group("others", "Other services", services.others),
        _group("hosts", "Hosts", services.hosts),
        rx.cond(
            services.more != "",
            render_selection_link(services.more, href=services.more_href, class_name="quiet-button"),
        ),
        name="service-map",
        aside=rx.el.span("Select one to filter", class_name="muted"),
    )
    drawn, troubled, others, hosts = (
        rx.Var.create(rows).bool() for rows in (services.drawn, services.troubled, services.others, services.hosts)
    )
    return rx.cond(drawn | troubled | others | hosts, shown)


def _group(name: str, label: rx.Var[str] | str, services: tuple[ServiceMapRow, ...]) -> rx.Component:
    listed = rx.el.ul(rx.foreach(services, _service))
    return rx.cond(services, rx.el.div(rx.el.h3(label), listed, class_name="service-group", data_group=name))


def _service(service: ServiceMapRow) -> rx.Component:
    return rx.el.li(
        render_selection_link(
            rx.match(
                service.state, *((state, render_icon(name)) for state, name in _ICONS.items()), render_icon("eye-off")
            ),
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
