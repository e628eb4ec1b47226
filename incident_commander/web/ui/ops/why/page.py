"""Assembles the view "Why?" of an incident."""

import reflex as rx

from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.model_trace import render_model_investigations, render_model_zone_note
from incident_commander.web.ui.components.panels import render_folded_panel, render_muted_text
from incident_commander.web.ui.reflex_internals import create_row_list_var
from incident_commander.web.ui.transparency.details import RevealDetails
from incident_commander.web.ui.transparency.picture import render_diagram

from ..incident.suggestions import render_offered_action
from ..state import LiveState
from .evidence import render_evidence_part
from .vote import render_vote_part
from .what_if import render_what_if_part

_PART_PREFIX = "why-"
"""Followed by one of `WHY_PARTS`, this is the ID of the part that an address opens."""


def render_why_view() -> rx.Component:
    """Render the story's cause, the picture of how it and the fix were found, and the folded details."""
    why = LiveState.why
    picture = rx.el.section(
        render_diagram(why.picture, "?tab="),
        rx.cond(why.cause.found_by == "model", render_model_zone_note()),
        id="picture",
        class_name="panel",
        aria_label="The reasoning, from the alert to the fix",
    )
    return rx.el.div(
        _render_head(),
        rx.cond(LiveState.about.kind != "fix", picture),
        rx.el.div(
            _render_part("evidence", "Evidence", why.evidence_note, render_evidence_part()),
            _render_part("model", "The model's steps", why.model_note, _render_model_part()),
            _render_part("decision", "The vote", why.picture.vote.title, render_vote_part()),
            _render_part("what-if", "What if", "Repeat the vote with one thing left out", render_what_if_part()),
            class_name="why-parts",
        ),
        RevealDetails.create(tab_prefix=_PART_PREFIX),
        class_name="why-view column",
    )


def _render_head() -> rx.Component:
    cause = LiveState.why.cause
    return rx.el.header(
        rx.el.a(render_icon("arrow-left"), "Back to Overview", href="?tab=now", class_name="why-back"),
        rx.el.h2(cause.headline, id="why-cause"),
        rx.cond(cause.basis != "", render_muted_text(cause.basis)),
        rx.cond(cause.disagreement != "", rx.el.p(cause.disagreement)),
    )


def _render_part(tab: str, title: str, note: str, content: rx.Component) -> rx.Component:
    return render_folded_panel(title, content, name=_PART_PREFIX + tab, note=note)


def _render_model_part() -> rx.Component:
    suggestions = LiveState.suggestions
    return rx.el.div(
        render_model_investigations(create_row_list_var(LiveState.model_traces), LiveState.without_trace),
        rx.cond(suggestions.proposal != "", rx.el.p(suggestions.proposal, data_proposal="")),
        rx.el.div(
            rx.foreach(suggestions.rows, lambda row: rx.foreach(row.offers, render_offered_action)),
            class_name="buttons",
        ),
        id="model-trace",
    )
