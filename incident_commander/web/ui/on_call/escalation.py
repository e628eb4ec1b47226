"""The Escalation tab: each route as numbered steps, and who would be paged for an alert."""

import reflex as rx

from ..components.operator import control_form, field
from ..components.panels import empty, muted, panel, rows
from .editor import edit_button, route_steps
from .search import if_listed
from .state import OnCallState


def escalation_tab() -> rx.Component:
    """Render the routes, and the form that finds the route of an alert."""
    routes = panel(
        "Routes",
        muted("The first matching route is used. Escalation stops when somebody acknowledges."),
        rows(
            OnCallState.routes,
            lambda route: route_steps(route, edit_button("Edit", "route", route.number)),
            empty("You need the viewer role for all services to see the routes."),
            class_name="routes",
        ),
        name="routes",
        aside=edit_button("Add a route", "route", style="secondary"),
    )
    finder = panel(
        "Who would be paged now?",
        control_form(
            field("Labels of an alert", "labels", placeholder="service=checkout, severity=critical", max_length=2000),
            rx.el.button("Find out", type="submit", class_name="secondary"),
            on_submit=OnCallState.find_route,
            reset=False,
        ),
        rx.el.div(
            rows(OnCallState.found, route_steps, class_name="routes"),
            muted(OnCallState.found_note),
            role="status",
        ),
        name="finder",
    )
    return rx.fragment(if_listed(OnCallState.routes, routes), rx.cond(OnCallState.routes, finder))
