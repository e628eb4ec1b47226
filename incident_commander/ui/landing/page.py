"""Builds the landing page."""

import reflex as rx

from ..components.chrome import page
from ..components.commands import alertmanager, first_alert, prometheus
from ..hosting.links import server_link
from .state import LandingState

STEPS = (
    ("Diagnose", "Alerts are grouped into incidents; root causes are ranked with the evidence for and against each."),
    ("Decide", "Five agents vote, each from its own evidence. An action needs 4 of 5 signed votes."),
    ("Fix", "One action from a limited catalogue, within your policy. Its checks are set before it runs."),
    ("Verify", "The checks decide whether it worked. If not, the action is rolled back and a person is notified."),
)


def applied() -> rx.Component:
    """The landing page: an introduction, links to the other pages, and how to send alerts."""
    return page(
        rx.el.section(
            rx.el.h1("From alert to verified fix"),
            rx.el.p(
                "Incident Commander receives alerts, finds the root cause with evidence, chooses a fix by a signed "
                "vote, applies it within your policy, checks that it worked and records every step. If it is not sure, "
                "it says so and calls a person.",
                class_name="lead",
            ),
            rx.el.p(
                rx.el.a("Open operations", href="/ops", class_name="primary"),
                server_link("API reference", "/docs", class_name="secondary"),
                class_name="ways",
            ),
            rx.el.p(
                rx.el.span(class_name="dot", aria_hidden="true"),
                rx.el.span(
                    rx.el.strong("This installation: "),
                    rx.cond(LandingState.health != "", LandingState.health, "asking the server"),
                ),
                id="installation",
                class_name="installation",
                role="status",
                data_state=LandingState.health_state,
            ),
            class_name="hero",
        ),
        rx.el.ol(*(rx.el.li(rx.el.h2(name), rx.el.p(what)) for name, what in STEPS), class_name="steps"),
        rx.el.section(
            rx.el.h2("Try it"),
            rx.el.div(
                rx.el.article(
                    rx.el.h3("Practice"),
                    rx.el.p(
                        "The practice company is simulated: its latencies and errors follow from its load and from the "
                        "faults injected into it, and actions change it. Start one of its scenarios on ",
                        rx.el.a("operations", href="/ops"),
                        " and watch the response. Every figure that comes from it is marked simulated.",
                    ),
                ),
                rx.el.article(
                    rx.el.h3("Send an alert"),
                    rx.el.p("The response comes when the alert is stored. It opens an incident at once."),
                    first_alert(LandingState.origin),
                ),
                rx.el.article(
                    rx.el.h3("From Alertmanager"),
                    rx.el.p("Add a receiver to alertmanager.yml and route to it."),
                    alertmanager(LandingState.origin),
                ),
                rx.el.article(
                    rx.el.h3("From Prometheus itself"),
                    rx.el.p("Without an Alertmanager, add this server as one in prometheus.yml."),
                    prometheus(LandingState.address, LandingState.target_options),
                ),
                class_name="first-steps",
            ),
        ),
        current="/",
    )
