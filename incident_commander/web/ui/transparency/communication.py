"""The Communication tab: the messages sent to people, and the postmortem."""

import reflex as rx

from incident_commander.web.views.recording.communication import MessageRow

from ..components.badges import chip
from ..components.panels import columns, empty, expandable, folded_panel, line, panel, rows
from ..components.postmortem import document
from .evidence import produced_by
from .state import TransparencyState


def communication() -> rx.Component:
    """Render the messages in order, with the postmortem next to them."""
    return columns([_messages()], [_postmortem()])


def _messages() -> rx.Component:
    shown = TransparencyState.communication
    return panel(
        "Messages",
        rows(
            shown.messages,
            _message,
            empty("No alert fired, so there are no messages."),
            ordered=True,
            class_name="rows messages",
        ),
        expandable("How the messages are written", produced_by(shown.producer)),
        name="messages",
        aside=rx.el.span(shown.summary, class_name="muted"),
    )


def _message(row: MessageRow) -> rx.Component:
    return rx.el.li(
        line(
            [rx.el.time(row.at, class_name="muted"), rx.el.strong(row.subject)],
            rx.el.p(
                rx.el.span(row.after, " after detection"),
                rx.el.span("To: ", rx.el.strong(row.audience)),
                rx.el.span("From: ", row.author),
                class_name="row-meta",
            ),
            rx.el.p(row.body, class_name="message-body"),
            rx.el.p(
                chip(rx.cond(row.sent, "Sent", rx.cond(row.failed, "Not delivered", "Timeline only"))),
                rx.el.span(row.channel),
                class_name="row-meta",
                data_bad=row.failed,
            ),
        )
    )


def _postmortem() -> rx.Component:
    return folded_panel(
        "Postmortem",
        rx.cond(
            TransparencyState.postmortem != "",
            document(TransparencyState.postmortem, TransparencyState.figure, TransparencyState.postmortem_after),
            empty("No postmortem was written for this run."),
        ),
        name="postmortem",
        note="Generated from the ledger",
    )
