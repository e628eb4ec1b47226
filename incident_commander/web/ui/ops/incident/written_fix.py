"""Renders the review of a patch or a command that a model wrote. No part of it is ever shortened or folded away."""

import reflex as rx

from incident_commander.web.ui.components.browser import ReplacementGuard
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.operator import SIGNED_IN
from incident_commander.web.ui.components.panels import (
    render_event_button,
    render_muted_text,
    render_rows,
    render_warning,
)
from incident_commander.web.views.pages.incident.written_fix import (
    BorrowedRow,
    ReviewFact,
    TextLine,
    TextPiece,
    WrittenFixView,
)

from ..state import LiveState

_HIDDEN = "A model wrote this fix. Its text can quote the files and logs of any service, so "


def render_written_fix(view: WrittenFixView, *answers: rx.Component) -> rx.Component:
    """Render the whole review, and then `answers`, such as the Approve button. They appear only below the text."""
    copy = render_event_button(render_icon("copy"), "Copy the command", data_copy=view.text)
    review = rx.el.div(
        _render_caution(view.doubt),
        rx.el.div(rx.el.h3(view.heading, class_name="fix-summary"), render_muted_text(view.place)),
        _render_lines(view),
        _render_dangers(view),
        _render_caution(view.rights_warning),
        rx.el.dl(rx.foreach(view.facts, _render_fact), class_name="review-facts"),
        _render_advice(view),
        render_rows(view.history, rx.el.li, heading=rx.el.h4("History"), class_name="review-history"),
        _render_caution(view.stale_warning),
        rx.cond(view.kind == "copy", rx.el.div(copy, class_name="buttons")),
        *answers,
        class_name="written-fix",
        data_written_fix=view.digest,
    )
    guarded = ReplacementGuard.create(review, subject=LiveState.about.name, version=view.digest)
    return rx.cond(view.lines, guarded, _render_why_hidden())


def render_written_text(view: WrittenFixView) -> rx.Component:
    """Render the text, the place and the output of a fix that was already approved. Render nothing for other fixes."""
    output = rx.cond(view.output != "", rx.el.p(view.output))
    shown = rx.el.div(render_muted_text(view.place), _render_lines(view), output, class_name="written-fix")
    return rx.cond(view.digest != "", rx.cond(view.lines, shown, _render_why_hidden()))


def _render_why_hidden() -> rx.Component:
    sign_in = rx.el.p(_HIDDEN, "you must ", render_dialog_button("sign in", "operator", "link-button"), " to see it.")
    limited = rx.el.p(_HIDDEN, "you need a role for all services to see it.")
    missing = rx.el.p("A model wrote this fix. Its text is no longer stored, or has changed since it was checked.")
    return rx.cond(SIGNED_IN, rx.cond(LiveState.hidden_notice != "", limited, missing), sign_in)


def _render_caution(sentence: str) -> rx.Component:
    return rx.cond(sentence != "", render_warning(rx.el.p(sentence)))


def _render_lines(view: WrittenFixView) -> rx.Component:
    def render_piece(piece: TextPiece) -> rx.Component:
        return rx.cond(piece.is_borrowed, rx.el.mark(piece.text), rx.el.span(piece.text))

    def render_line(line: TextLine) -> rx.Component:
        label = rx.el.span(line.label, " ", class_name="line-label")
        return rx.el.div(label, rx.el.code(rx.foreach(line.pieces, render_piece)), data_kind=line.kind)

    return rx.el.div(rx.foreach(view.lines, render_line), class_name="written-text", custom_attrs={"translate": "no"})


def _render_dangers(view: WrittenFixView) -> rx.Component:
    def render_danger(*content: rx.Component) -> rx.Component:
        return rx.el.div(render_icon("octagon-alert"), rx.el.div(*content), class_name="callout", data_tone="bad")

    def render_borrowed(borrowed: BorrowedRow) -> rx.Component:
        return rx.el.p(rx.el.mark(rx.el.code(borrowed.quote)), " ", borrowed.explanation)

    planted = render_danger(
        rx.el.p(rx.el.strong("The highlighted text could come from an attacker.")),
        rx.foreach(view.borrowed, render_borrowed),
        rx.el.p("Use this fix only if the measurements below justify the highlighted text."),
    )
    found = rx.foreach(view.warnings, lambda warning: render_danger(rx.el.p(rx.el.strong(warning))))
    return rx.fragment(rx.cond(view.borrowed, planted), found)


def _render_fact(fact: ReviewFact) -> rx.Component:
    sentences = rx.el.dd(rx.foreach(fact.sentences, rx.el.p))
    return rx.cond(fact.sentences, rx.el.div(rx.el.dt(fact.name), sentences, data_risk=fact.is_risk))


def _render_advice(view: WrittenFixView) -> rx.Component:
    advice = rx.el.div(
        rx.el.h4("Advice from a model, which may be wrong"), rx.el.p(view.advice, class_name="model-advice")
    )
    return rx.cond(view.advice != "", advice, render_muted_text("No model has given advice on this text."))
