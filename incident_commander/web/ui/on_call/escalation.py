"""The Escalation tab: each route as numbered steps, and who would be paged for an alert."""

import reflex as rx

from ..components.operator import render_control_form, render_text_field
from ..components.panels import render_empty_state, render_muted_text, render_panel, render_rows
from .editor import render_edit_button, render_route_steps
from .route_rows import RouteRow
from .search import render_panel_if_listed
from .state import OnCallState


def render_escalation_tab() -> rx.Component:
    """Render the routes, and the form that finds the route of an alert."""
    routes = render_panel(
        "Routes",
        render_muted_text("The first matching route is used. Escalation stops when somebody acknowledges."),
        render_rows(
            OnCallState.routes,
            lambda route: render_route_steps(route, _render_route_buttons(route)),
            render_empty_state("You need the viewer role for all services to see the routes."),
            class_name="routes",
        ),
        name="routes",
        aside=render_edit_button("Add a route", "route", style="secondary"),
    )
    finder = render_panel(
        "Who would be paged now?",
        render_control_form(
            render_text_field(
                "Labels of an alert", "labels", placeholder="service=checkout, severity=critical", max_length=2000
            ),
            rx.el.button("Find out", type="submit", class_name="secondary"),
            on_submit=OnCallState.find_route,
            reset=False,
        ),
        rx.el.div(
            render_rows(OnCallState.found, render_route_steps, class_name="routes"),
            render_muted_text(OnCallState.found_note),
            role="status",
        ),
        name="finder",
    )
    return rx.fragment(render_panel_if_listed(OnCallState.routes, routes), rx.cond(OnCallState.routes, finder))


def _render_route_buttons(route: RouteRow) -> rx.Component:
    options = rx.cond(route.steps, render_edit_button("Step options", "step-options", route.number))
    return rx.el.span(options, render_edit_button("Edit", "route", route.number), class_name="route-buttons")
