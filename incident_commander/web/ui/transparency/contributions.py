"""The AWS AI services below the picture, each with its part in the run and the origin of its answers."""

import reflex as rx

from incident_commander.web.views.recording.contributions import Contribution

from ..components.badges import render_chip
from ..components.panels import render_muted_text, render_panel
from .details import render_details_link
from .state import TransparencyState


def render_ai_contributions() -> rx.Component:
    """Render every supported service, including those that this run did not use."""
    shown = TransparencyState.contributions
    return render_panel(
        "AWS AI services in this run",
        rx.el.ul(rx.foreach(shown.services, _service)),
        name="contributions",
        aside=render_muted_text(shown.note),
    )


def _service(row: Contribution) -> rx.Component:
    return rx.el.li(
        render_details_link(row.name, tab="services", anchor=row.anchor, class_name="contributor"),
        render_chip(row.origin_text, row.origin),
        render_muted_text(row.text),
        data_contributor=row.service,
    )
