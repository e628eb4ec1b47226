"""The status band at the top of the dashboard."""

import reflex as rx

from incident_commander.core.health import ON_CALL_PATH
from incident_commander.web.views.pages.address import PATHS
from incident_commander.web.views.pages.risks import RISKS_TAB

from ..components.dialogs import render_dialog_button
from ..components.icons import render_icon
from ..ops.state import HIDES_REAL_INCIDENTS, LiveState


def render_status_band() -> rx.Component:
    """Render the current situation, or tell a visitor that it needs a sign-in."""
    return rx.cond(HIDES_REAL_INCIDENTS, _render_invitation(), _render_situation())


def _render_invitation() -> rx.Component:
    return rx.el.section(
        render_icon("lock"),
        rx.el.p("Sign in to see real incidents", class_name="band-headline"),
        rx.el.p(
            rx.el.span("This page shows only demo incidents, even during an outage."),
            render_dialog_button("Sign in", "operator", "link-button"),
            class_name="band-people",
        ),
        id="status-band",
        aria_label="Current situation",
        data_tone="hidden",
    )


def _render_situation() -> rx.Component:
    """Render whether there is an outage, who is on call, who is paged next, and any urgent risk."""
    band, health = LiveState.band, LiveState.health_summary
    in_demo = (band.tone == "calm") & (LiveState.demo.state == "running")
    is_emergency = health.emergency != ""
    tone = rx.cond(is_emergency, "critical", rx.cond(in_demo, "demo", band.tone))
    headline = rx.cond(in_demo, "A demo incident is running. No real incident is urgent.", band.headline)
    risk = rx.el.a(band.risk, href=RISKS_TAB)
    risk_leads = (band.risk != "") & (band.href == "") & ~is_emergency
    without_incident = rx.cond(is_emergency, "", rx.cond(risk_leads, risk, headline))
    signs = (
        ("critical", render_icon("siren")),
        ("warning", render_icon("triangle-alert")),
        ("demo", render_icon("flask-conical")),
    )
    return rx.el.section(
        rx.match(tone, *signs, render_icon("circle-check")),
        rx.el.p(
            rx.cond(is_emergency, rx.el.a(health.emergency, ".", href=PATHS["system"])),
            " ",
            rx.cond(band.href != "", rx.el.a(headline, href=band.href), without_incident),
            class_name="band-headline",
        ),
        rx.el.p(
            rx.el.span(band.people),
            rx.el.a(rx.cond(band.unstaffed, "Add a rotation", "View the schedule"), href=ON_CALL_PATH),
            rx.cond(
                (health.state == "down") | (health.state == "degraded"),
                rx.el.a(health.note, href=PATHS["system"]),
            ),
            class_name="band-people",
        ),
        rx.cond((band.risk != "") & ~risk_leads, rx.el.p(risk, class_name="band-risk")),
        id="status-band",
        aria_label="Current situation",
        data_tone=tone,
    )
