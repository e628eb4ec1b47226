"""Assembles the view "Why?" of an incident."""

import reflex as rx

from incident_commander.web.ui.components.model_trace import render_model_trace
from incident_commander.web.ui.components.panels import render_columns
from incident_commander.web.ui.reflex_internals import create_row_list_var

from ..ai import render_incident_ai_answers
from ..incident.firing import render_incident_alerts
from ..state import LiveState
from . import evidence, vote
from .what_if import render_incident_what_if


def render_why_view() -> rx.Component:
    """Render how the cause was found and how the fix was chosen."""
    return rx.fragment(
        render_columns(
            [
                evidence.render_hypotheses(),
                evidence.render_changed_metrics(),
                vote.render_predictions_panel(),
                render_incident_ai_answers(),
            ],
            [
                render_incident_alerts(),
                evidence.render_changes_panel(),
                evidence.render_telemetry_gaps(),
                evidence.render_side_notes(),
            ],
        ),
        render_model_trace(create_row_list_var(LiveState.model_traces), LiveState.without_trace),
        render_columns([vote.render_action_panel(), vote.render_plans_panel()], [vote.render_votes_panel()]),
        evidence.render_stages_panel(),
        render_incident_what_if(),
    )
