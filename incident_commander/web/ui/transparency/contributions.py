"""The AWS AI services below the picture, each with its part in the run and the origin of its answers."""

import reflex as rx

from incident_commander.web.views.recording.contributions import Contribution

from ..components.badges import chip
from ..components.panels import muted, panel
from .details import details_link
from .state import TransparencyState


def contributions() -> rx.Component:
    """Render every supported service, including those that this run did not use."""
    shown = TransparencyState.contributions
    return panel(
        "AWS AI services in this run",
        rx.el.ul(rx.foreach(shown.services, _service)),
        name="contributions",
        aside=muted(shown.note),
    )


def _service(row: Contribution) -> rx.Component:
    return rx.el.li(
        details_link(row.name, tab="services", anchor=row.anchor, class_name="contributor"),
        chip(row.origin_text, row.origin),
        muted(row.text),
        data_contributor=row.service,
    )
