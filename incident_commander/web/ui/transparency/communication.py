"""The Communication tab: the messages sent to people, and the postmortem."""

import reflex as rx

from incident_commander.web.views.incident.messages import MessageRow

from ..components.badges import render_chip
from ..components.panels import (
    render_columns,
    render_empty_state,
    render_expandable,
    render_expandable_line,
    render_folded_panel,
    render_panel,
    render_rows,
)
from ..components.postmortem import render_postmortem_document
from .evidence import render_claim_producer
from .state import TransparencyState


def render_communication_tab() -> rx.Component:
    """Render the messages in order, with the postmortem next to them."""
    return render_columns([_messages()], [_postmortem()])


def _messages() -> rx.Component:
    shown = TransparencyState.communication
    return render_panel(
        "Messages",
        render_rows(
            shown.messages,
            _message,
            render_empty_state("No alert fired, so there are no messages."),
            ordered=True,
            class_name="rows messages",
        ),
        render_expandable("How the messages are written", render_claim_producer(shown.producer)),
        name="messages",
        aside=rx.el.span(shown.summary, class_name="muted"),
    )


def _message(row: MessageRow) -> rx.Component:
    return rx.el.li(
        render_expandable_line(
            [rx.el.time(row.at, class_name="muted"), rx.el.strong(row.subject)],
            rx.el.p(
                rx.el.span(row.after, " after detection"),
                rx.el.span("To: ", rx.el.strong(row.audience)),
                rx.el.span("From: ", row.author),
                class_name="row-meta",
            ),
            rx.el.p(row.body, class_name="message-body"),
            rx.el.p(
                render_chip(rx.cond(row.sent, "Sent", rx.cond(row.failed, "Not delivered", "Timeline only"))),
                rx.el.span(row.channel),
                class_name="row-meta",
                data_bad=row.failed,
            ),
        )
    )


def _postmortem() -> rx.Component:
    shown = TransparencyState.postmortem
    return render_folded_panel(
        "Postmortem",
        rx.cond(
            shown.html != "",
            render_postmortem_document(shown.html, shown.figure, shown.html_after),
            render_empty_state("No postmortem was written for this run."),
        ),
        name="postmortem",
        note="Generated from the ledger",
    )
