"""The status band at the top of the dashboard."""

import reflex as rx

from ...domain.health import ON_CALL_PATH
from ...views.pages.address import PATHS
from ..components.icons import icon
from ..ops.state import LiveState


def status_band() -> rx.Component:
    """Render whether there is an outage, who is on call and who is paged next."""
    band, health = LiveState.band, LiveState.health_summary
    in_demo = (band.tone == "calm") & (LiveState.demo.state == "running")
    is_emergency = health.emergency != ""
    tone = rx.cond(is_emergency, "critical", rx.cond(in_demo, "demo", band.tone))
    headline = rx.cond(in_demo, "A demo incident is running. No real incident is urgent.", band.headline)
    signs = (("critical", icon("siren")), ("warning", icon("triangle-alert")), ("demo", icon("flask-conical")))
    return rx.el.section(
        rx.match(tone, *signs, icon("circle-check")),
        rx.el.p(
            rx.cond(is_emergency, rx.el.a(health.emergency, ".", href=PATHS["system"])),
            " ",
            rx.cond(band.href != "", rx.el.a(headline, href=band.href), rx.cond(is_emergency, "", headline)),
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
        id="status-band",
        aria_label="Current situation",
        data_tone=tone,
    )
