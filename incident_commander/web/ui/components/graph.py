"""Draws a graph of services."""

import reflex as rx

from incident_commander.web.views.pages.topology import TopologyNode, TopologyView


def render_service_graph(graph: TopologyView) -> rx.Component:
    """Render the services from callers to dependencies. Narrow screens hide the drawing."""
    lines = (rx.el.svg.path(d=graph.edges), rx.el.svg.path(d=graph.assumed_edges, stroke_dasharray="4 4"))
    return rx.el.div(
        rx.el.svg(*lines, view_box="0 0 100 100", preserve_aspect_ratio="none", aria_hidden="true"),
        rx.el.ul(rx.foreach(graph.nodes, render_graph_node)),
        class_name="graph",
        style={"--rows": graph.rows, "--width": f"{graph.width}%"},
    )


def render_graph_node(node: TopologyNode) -> rx.Component:
    place = {"--x": f"{node.x}%", "--y": f"{node.y}%"}
    return rx.el.li(
        rx.el.strong(node.name),
        rx.el.span(node.note, title=node.note),
        title=node.name,
        data_role=node.role,
        style=place,
    )
