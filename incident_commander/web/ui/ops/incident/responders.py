"""The panel with the responders of an incident."""

import reflex as rx

from incident_commander.web.ui.components.badges import render_chip
from incident_commander.web.ui.components.panels import render_panel, render_rows
from incident_commander.web.ui.operator import OperatorState
from incident_commander.web.views.pages.incident.responders import ResponderRow

from ..state import LiveState

_VIEWER = rx.Var.create(OperatorState.operator).lower()
VIEWER_IS_ASKED = rx.Var.create(LiveState.responders.waiting).contains(_VIEWER)
VIEWER_HAS_JOINED = rx.Var.create(LiveState.responders.joined).contains(_VIEWER)


def render_responders_panel() -> rx.Component:
    """Render who was added as a responder, and whether they have answered. Render nothing if nobody was added."""
    listed = LiveState.responders.rows
    return rx.cond(listed, render_panel("Responders", render_rows(listed, _responder), name="responders"))


def _responder(row: ResponderRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.strong(row.who), render_chip(row.state, row.tone, "status"), class_name="row-line"),
        rx.el.p(row.asked, class_name="row-meta"),
    )
