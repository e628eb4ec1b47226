"""The panel "Ask about this incident": the conversation, and the field for the next question."""

import reflex as rx

from incident_commander.core.llm.questions import MAX_QUESTION_LENGTH, CitableFact, Exchange, LocalAnswer, Statement
from incident_commander.web.ui.components.commands import render_command
from incident_commander.web.ui.components.operator import render_hidden_field
from incident_commander.web.ui.components.panels import render_expandable, render_panel, render_rows

from ..state import LiveState
from .ask_state import AskState


def render_ask_panel() -> rx.Component:
    """Render the panel. The newest answer is next to the field."""
    has_conversation = (AskState.about == LiveState.about.name) & rx.Var.create(AskState.exchanges).bool()
    clear = rx.el.form(
        render_hidden_field("incident", LiveState.about.name),
        rx.el.button("Clear", type="submit", class_name="quiet-button", aria_label="Clear the conversation"),
        on_submit=AskState.clear,
    )
    conversation = rx.el.div(
        render_rows(AskState.exchanges, _exchange, ordered=True, class_name=None),
        class_name="conversation",
        tab_index=0,
        role="region",
        aria_label="Conversation",
    )
    return render_panel(
        "Ask about this incident",
        rx.el.div(rx.cond(has_conversation, conversation), aria_live="polite"),
        rx.el.form(
            render_hidden_field("incident", LiveState.about.name),
            rx.el.input(
                name="question",
                aria_label="Question",
                placeholder="What should I do?",
                required=True,
                max_length=MAX_QUESTION_LENGTH,
                auto_complete="off",
            ),
            rx.el.button("Ask", type="submit", class_name="secondary"),
            on_submit=AskState.ask,
            reset_on_submit=True,
            class_name="list-search",
        ),
        rx.el.p(AskState.trouble, role="alert", class_name="problem control-outcome"),
        name="ask",
        aside=rx.cond(has_conversation, clear),
    )


def _exchange(exchange: Exchange) -> rx.Component:
    by_model = rx.fragment(
        rx.foreach(exchange.statements, _statement),
        rx.el.p(exchange.by, class_name="row-meta"),
        render_expandable("Answer without the model", _render_stored_answer(exchange.stored)),
    )
    return rx.el.li(
        rx.el.p(exchange.question, class_name="asked"),
        rx.cond(exchange.statements, by_model, _render_stored_answer(exchange.stored)),
        rx.cond(
            exchange.tools,
            rx.el.p("Tools used: ", rx.Var.create(exchange.tools).join(", "), class_name="row-meta"),
        ),
        rx.cond(exchange.note != "", rx.el.p(exchange.note, class_name="answer-note")),
        rx.cond(exchange.is_running, rx.el.p("The model is working on its answer…", class_name="answer-note")),
    )


def _statement(statement: Statement) -> rx.Component:
    return rx.el.div(rx.el.p(statement.text), render_rows(statement.facts, _fact, class_name="reasons"))


def _render_stored_answer(answer: LocalAnswer) -> rx.Component:
    return rx.el.div(
        rx.el.p(answer.text),
        rx.cond(answer.command != "", render_command(answer.command, label="Suggested command")),
        render_rows(answer.facts, _fact, class_name="reasons"),
        rx.el.p(answer.by, class_name="row-meta"),
    )


def _fact(cited: CitableFact) -> rx.Component:
    source = rx.el.span("(", cited.source, ")", class_name="muted")
    return rx.el.li(cited.text, " ", rx.cond(cited.href != "", rx.el.a("Show", href=cited.href), source))
