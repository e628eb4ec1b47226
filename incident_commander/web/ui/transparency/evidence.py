"""Renders the agents' statements, which can be expanded to show their evidence, their metric and their method."""

import reflex as rx
from reflex.event import EventSpec

from incident_commander.web.views.recording.claims import ClaimRow
from incident_commander.web.views.recording.evidence import EvidenceView, ObservationRow
from incident_commander.web.views.recording.producers import ProducerRow

from ..components.badges import render_chip, render_provenance
from ..components.charts import render_chart, render_sparkline
from ..components.panels import render_fact, render_placeholder
from .state import TransparencyState

WEIGHTS = (
    "Each weight is a log-likelihood ratio. Evidence with a weight of +0.7 doubles the odds that a statement is "
    "true, and a weight of +2.3 multiplies them by ten."
)
HOW_CHECKED = "To check the predictions, the same incident is simulated again with nobody responding."


def render_claim(row: ClaimRow) -> rx.Component:
    """Render a statement that can be expanded."""
    return rx.el.li(
        rx.el.details(
            rx.el.summary(
                rx.el.span(
                    rx.el.span(row.text, class_name="claim-text"),
                    rx.cond(row.state_text != "", render_chip(row.state_text, row.state, "status")),
                    rx.cond(row.detail != "", rx.el.span(row.detail, class_name="claim-detail")),
                    class_name="claim-words",
                ),
                rx.el.span(
                    rx.cond(row.figure != "", rx.el.strong(row.figure)),
                    rx.cond(row.figure_name != "", rx.el.span(row.figure_name)),
                    class_name="claim-figure",
                ),
                rx.cond(
                    row.share >= 0,
                    rx.el.meter(value=row.share, min=0, max=1, aria_label=row.figure_name),
                    rx.el.span(class_name="claim-blank"),
                ),
                rx.el.span(row.opens, class_name="claim-opens"),
                on_click=ask_for(row.id),
            ),
            render_claim_evidence(row.id),
        ),
        id="claim-" + row.id,
        class_name="claim",
        data_state=row.state,
        data_claim=row.id,
    )


def ask_for(claim_id: rx.Var[str] | str) -> EventSpec:
    """Return the event that loads the evidence of a statement."""
    return TransparencyState.open_claim(claim_id)


def render_claim_evidence(claim_id: rx.Var[str] | str) -> rx.Component:
    """Render the evidence of a statement, or a placeholder until it is loaded."""
    return rx.el.div(
        rx.cond(
            TransparencyState.opened.contains(claim_id),  # type: ignore[attr-defined]  # a Var, on the class
            _render_loaded_evidence(TransparencyState.opened[claim_id]),  # type: ignore[index]
            render_placeholder(2),
        ),
        class_name="opened",
    )


def _render_loaded_evidence(evidence: EvidenceView) -> rx.Component:
    return rx.fragment(
        rx.cond(
            evidence.facts,
            rx.el.dl(rx.foreach(evidence.facts, lambda row: render_fact(row.name, row.text)), class_name="fact-list"),
        ),
        rx.cond(evidence.chart.curves, rx.el.div(render_chart(evidence.chart), class_name="metric")),
        rx.cond(
            evidence.balance != "",
            rx.el.div(
                rx.el.p("Total weight: ", rx.el.strong(evidence.balance), class_name="balance"),
                rx.el.p(WEIGHTS, class_name="read"),
                rx.el.ul(
                    rx.foreach(evidence.pro, _observation),
                    rx.foreach(evidence.contra, _observation),
                    class_name="observations",
                ),
            ),
        ),
        rx.cond(evidence.note != "", rx.el.p(evidence.note, class_name="note")),
        render_claim_producer(evidence.producer),
    )


def _observation(row: ObservationRow) -> rx.Component:
    against = row.log_odds < 0
    return rx.el.li(
        rx.el.span(
            rx.el.span(class_name="weight-bar", style={"--share": f"{row.share}%"}, aria_hidden="true"),
            rx.el.span(row.weight_text, class_name="weight-figure"),
            class_name="weight",
        ),
        rx.el.div(
            rx.el.p(rx.el.span(row.what), render_sparkline(row.plot), class_name="row-line"),
            rx.el.p(
                rx.el.strong(rx.cond(against, "against", "for")),
                rx.el.span(row.signal),
                rx.cond(row.service != "", rx.el.span(row.service)),
                rx.el.time(row.at),
                _other_source(row.kind, row.source),
                rx.el.code(
                    row.reference, title="The first characters of this observation's hash, which votes use to cite it"
                ),
                class_name="row-meta",
            ),
        ),
        data_side=rx.cond(against, "against", "for"),
    )


def render_claim_producer(row: ProducerRow) -> rx.Component:
    """Render the method that produced a statement, and whether a language model was involved."""
    return rx.el.p(
        rx.el.span(rx.el.strong(row.label), ": ", row.what),
        rx.cond(row.models != "", rx.el.span(row.models)),
        _other_source(row.kind, row.source),
        class_name="producer",
    )


def _other_source(kind: str, source: str) -> rx.Component:
    """Render a source, unless the top of the page already states it."""
    return rx.cond((kind != "") & (source != "local") & (source != "practice company"), render_provenance(kind, source))
