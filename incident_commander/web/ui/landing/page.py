"""Builds the landing page."""

import reflex as rx

from incident_commander.web.views.pipeline import PIPELINE

from ..components.chrome import render_page
from ..components.icons import render_icon
from ..components.panels import render_muted_text
from ..hosting.links import render_server_link
from ..ops.demo import render_demo_button
from .state import LandingState

_STEPS = (
    ("radar", "Related alerts become one incident, and the person on call is paged at once."),
    ("stethoscope", "The built-in checks look for the cause. So does the model, if you connect one."),
    ("vote", "Five agents vote on a fix, which needs four votes. A model's fix needs your approval."),
    ("wrench", "Your policy decides which fixes may run, and which need an approval."),
    ("shield-check", "If the metrics do not recover, the fix is undone and a person is notified."),
)
"""The icon and the description of each step of the pipeline."""
_DASHBOARDS = (
    (
        "/ops", "activity", "Operations", "For the engineer on call",
        "See which incidents need you, and follow the agents and their votes live.",
    ),
    (
        "/demo", "presentation", "Demo", "For executives",
        "Watch the agents fix an outage in a minute, and see what that saves.",
    ),
    (
        "/transparency", "scan-search", "Transparency", "For engineers who want the details",
        "Read the evidence behind each conclusion, and verify each signed vote.",
    ),
)  # fmt: skip


def render_landing_page() -> rx.Component:
    """Render the landing page: what the product does, the two ways to start, and the three dashboards."""
    return render_page(
        rx.el.div(
            rx.el.section(
                rx.el.h1("From alert to verified fix"),
                rx.el.p(
                    "Incident Commander is an open-source incident response tool. It pages the right person from your "
                    "on-call schedules at once. Meanwhile, its agents and a language model of your choice look for "
                    "the cause, propose a fix and check that it worked.",
                    class_name="lead",
                ),
                rx.el.div(
                    render_demo_button("primary"),
                    rx.el.a(
                        render_icon("plug"), "Connect your alerts", href="/ops/setup#alerts", class_name="secondary"
                    ),
                    class_name="ways",
                ),
                render_muted_text("The demo takes about a minute. Nobody is notified."),
                class_name="hero",
            ),
            rx.el.nav(*(_dashboard(*each) for each in _DASHBOARDS), class_name="dashboards", aria_label="Dashboards"),
            rx.el.ol(
                *(_step(name, *step) for name, step in zip(PIPELINE, _STEPS, strict=True)),
                class_name="steps",
                aria_label="How it works",
            ),
            rx.el.footer(
                rx.el.p(
                    rx.el.span(class_name="dot", aria_hidden="true"),
                    rx.el.span(rx.cond(LandingState.health != "", LandingState.health, "Checking the health.")),
                    id="installation",
                    class_name="installation",
                    role="status",
                    data_state=LandingState.health_state,
                ),
                render_server_link("API reference", "/docs", class_name="quiet-button"),
            ),
            class_name="landing",
        ),
        current="/",
    )


def _step(name: str, sign: str, what: str) -> rx.Component:
    return rx.el.li(rx.el.h2(render_icon(sign), name), rx.el.p(what))


def _dashboard(href: str, sign: str, name: str, reader: str, what: str) -> rx.Component:
    return rx.el.a(
        rx.el.span(render_icon(sign), class_name="large-icon"),
        rx.el.h2(name, render_icon("arrow-right")),
        rx.el.p(reader, class_name="reader"),
        rx.el.p(what),
        href=href,
        class_name="panel",
    )
