"""Renders the buttons and dialogs for the commands that people run on an incident."""

import reflex as rx

from incident_commander.core.access.rights import Right
from incident_commander.core.alert import SEVERITIES
from incident_commander.core.texts.unseen_changes import NOT_SHOWN
from incident_commander.core.texts.wording import sentence
from incident_commander.incidents.people.requests import LONGEST_NOTE, LONGEST_POSTMORTEM
from incident_commander.web.ui.components.dialogs import dialog, opener
from incident_commander.web.ui.components.icons import icon
from incident_commander.web.ui.components.operator import (
    SIGNED_IN,
    checkbox,
    choice,
    control_form,
    field,
    for_operators,
    hidden,
    option,
    problem,
    reason,
    submit,
    text_area,
)
from incident_commander.web.ui.components.panels import event_button, expandable, muted
from incident_commander.web.ui.operator import TOAST, OperatorState

from ..bulk.controls import silence_incidents
from ..silence_preview import look_again, silence_preview
from ..state import LiveState
from .commands import DURATIONS
from .dialog_fields import action_fields, close_fields, no_actions, resolve_fields
from .people_choice import colleague_field, colleagues_opener, responder_field
from .people_state import PeopleState
from .picker import choices, picker_opener, search_field
from .responders import VIEWER_HAS_JOINED

IS_REAL = LiveState.about.kind == "real"
IS_STORED = IS_REAL | (LiveState.about.kind == "practice")
IS_OPEN = IS_REAL & ~LiveState.about.ended
_NAMED = ("resolve", "close", "merge")
"""The commands whose dialog shows the incident's title."""
_ORDERS = ("plan", "order")
"""The commands whose dialog has `order_help`, which shows the warning that part of a fix cannot be shown."""
_REFUSAL = rx.Var.create(OperatorState.problem)


def command(
    text: rx.Component | rx.Var[str] | str,
    do: rx.Var[str] | str,
    style: rx.Var[str] | str = "quiet-button",
    /,
    **fields: object,
) -> rx.Component:
    """Render a button that runs a command without opening a dialog.

    The command applies to the displayed incident, unless `fields` specifies another incident.
    """
    asked = {"do": do, "incident": LiveState.head.id, **fields}
    run = PeopleState.command(asked)  # type: ignore[misc]
    action = rx.Var.create(asked).to_string()  # identifies the button that is pressed again after a sign-in
    fill = rx.Var.create({"action": action}).to_string()
    return rx.cond(
        SIGNED_IN,
        event_button(text, style=style, on_click=run, data_fill=fill),
        opener(text, "operator", style, action=action),
    )


def label(symbol: str, text: rx.Var[str] | str) -> rx.Component:
    """Render the content of a button with an icon."""
    return rx.fragment(icon(symbol), rx.el.span(text))


def add_note() -> rx.Component:
    """Render the button that opens the dialog for adding a note."""
    return rx.cond(IS_STORED, opener(label("plus", "Add note"), "note", "quiet-button"))


def note() -> rx.Component:
    """Render the dialog for adding a note to the timeline."""
    return command_dialog("note", "Add note", text_area("Note", "text", rows=4, required=True, max_length=LONGEST_NOTE))


def menu() -> rx.Component:
    """Render the menu of all commands for the current incident."""
    head, about = LiveState.head, LiveState.about
    while_open = rx.fragment(
        rx.cond(
            ((head.taken_by != "") | VIEWER_HAS_JOINED) & (head.taken_by != OperatorState.operator),
            command(label("hand", "Take over"), "take", "", take_over="yes"),
        ),
        rx.cond(head.taken_by == "", command(label("hand", "Acknowledge for all teams"), "take", "", all_teams="yes")),
        colleagues_opener(label("user-round-plus", "Add a responder"), "add-responder"),
        colleagues_opener(label("arrow-right-left", "Hand over"), "hand-over"),
        rx.cond(
            about.snoozed != "",
            command(label("alarm-clock-off", "End the snooze"), "snooze", ""),
            opener(label("alarm-clock", "Snooze"), "snooze", ""),
        ),
        opener(label("bell-off", "Silence"), "bulk-silence", ""),
        rx.el.hr(),
        command(label("refresh-cw", "Investigate again"), "investigate", ""),
        opener(label("lightbulb", "Give the agents a hint"), "hint", ""),
        opener(label("play", "Run an action"), "order", "", target=about.service),
        rx.el.hr(),
        picker_opener(label("git-merge", "Merge with another incident"), "merge", ""),
        opener(label("circle-x", "Close without a fix"), "close", ""),
    )
    return dialog(
        "more",
        "This incident",
        opener(label("message-square-plus", "Add note"), "note", ""),
        opener(label("pencil", "Change title or severity"), "edit", "", title=head.title, severity=head.severity),
        rx.cond(
            about.public,
            command(label("lock", "Make private"), "edit", "", public="false"),
            opener(label("globe", "Make public"), "make-public", ""),
        ),
        rx.el.hr(),
        rx.cond(IS_OPEN, while_open, opener(label("rotate-ccw", "Reopen"), "reopen", "")),
        kind="menu",
    )


def dialogs() -> rx.Component:
    """Render the dialogs of the commands that need further input."""
    hints = (
        ("look_at", "Look at this service"),
        ("rule_out", "Rule out this service"),
        ("ignore_change", "Ignore this change"),
    )
    new = option("other", "", "A new incident", rx.el.small("The alert is split off and investigated separately."))
    return rx.fragment(
        command_dialog(
            "add-responder",
            "Add a responder",
            responder_field(),
            field("Message (optional)", "message", max_length=300),
            muted("They are paged immediately. The incident is not handed over, and its escalation does not change."),
            button="Page responder",
        ),
        command_dialog(
            "hand-over",
            "Hand over",
            colleague_field(),
            field("Message (optional)", "reason", max_length=300),
            muted("The person is paged immediately, and the incident escalates until somebody acknowledges it."),
        ),
        command_dialog(
            "edit",
            "Change title or severity",
            field("Title", "title", required=True, max_length=300),
            choice("Severity", "severity", ((name, sentence(name)) for name in SEVERITIES)),
            button="Save",
        ),
        command_dialog(
            "edit",
            "Make public",
            hidden("public", "true"),
            muted(
                "Anyone who visits the Transparency page will be able to read this incident, with its alerts, "
                "evidence and notes."
            ),
            name="make-public",
        ),
        command_dialog("resolve", "Resolve incident", *resolve_fields()),
        command_dialog("close", "Close incident", *close_fields()),
        command_dialog("reopen", "Reopen", reason()),
        command_dialog(
            "snooze",
            "Snooze",
            _lasts(),
            muted("Nobody is notified during this time, unless the incident gets worse or has a new urgent alert."),
        ),
        command_dialog(
            "hint",
            "Give the agents a hint",
            choice("Hint", "kind", hints),
            field("Service name or change reference", "subject", required=True),
            muted("A hint changes the order of the possible causes. It cannot confirm a cause."),
            button="Send hint",
        ),
        command_dialog(
            "merge",
            "Merge with another incident",
            choices("Incident to merge into this one"),
            reason("Reason (optional)", required=False),
            muted("A merge cannot be undone, but you can move individual alerts out again."),
            above=search_field(),
            button="Merge",
        ),
        command_dialog(
            "move",
            "Move alert",
            filled("fingerprint"),
            choices("Move it to", new),
            reason("Reason (optional)", required=False),
            above=rx.fragment(
                rx.el.div(field("Alert", "shown", read_only=True), class_name="control-form"), search_field()
            ),
        ),
        command_dialog(
            "plan", "Run this plan", filled("plan"), field("Plan", "shown", read_only=True), reason(), order_help()
        ),
        rx.cond(
            LiveState.about.actions,
            command_dialog(
                "order",
                "Run an action",
                action_fields(),
                field("Service", "target", required=True),
                reason(),
                order_help(),
                button="Run action",
            ),
            dialog("order", "Run an action", no_actions()),
        ),
        _postmortem(
            "postmortem", "internal", "Save the postmortem", "Markdown (leave it empty to restore the generated text)"
        ),
        _postmortem(
            "publish",
            "public",
            "Publish the postmortem",
            "Text for customers. Leave it empty to withdraw the postmortem.",
        ),
        silence(),
        silence_incidents(LiveState.head.id, rx.el.p(LiveState.head.title, class_name="selection-names")),
    )


def silence() -> rx.Component:
    """Render the dialog for silencing alerts, either immediately or during a maintenance window."""
    return command_dialog(
        "silence",
        "Silence",
        *(
            field(name.capitalize(), name, wide=False, placeholder="all", on_change=look_again(), on_focus=look_again())
            for name in ("alert", "service", "environment")
        ),
        field("Labels", "matchers", placeholder='team="data", instance=~"db-.*"', on_change=look_again()),
        silence_preview(),
        _lasts(),
        expandable(
            "Maintenance window",
            field(f"From ({OperatorState.time_zone})", "from", type="datetime-local"),
            field(f"Until ({OperatorState.time_zone})", "until", type="datetime-local"),
            hidden("zone", OperatorState.time_zone),
        ),
        reason(),
        muted(
            "Silenced alerts are stored and investigated. No notifications are sent for them, and the agents do not "
            "act on them."
        ),
    )


def _postmortem(do: str, audience: str, title: str, caption: str) -> rx.Component:
    shown = LiveState.postmortem
    editor = text_area(
        caption,
        "markdown",
        rows=22,
        default_value=rx.cond(shown.audience == audience, shown.source, ""),
        max_length=LONGEST_POSTMORTEM,
        # Opening another text replaces what was typed; somebody else's edit does not.
        key=f"{LiveState.head.id}-{shown.audience}-{rx.cond(shown.number == shown.revision, -1, shown.number)}",
    )
    return command_dialog(do, title, filled("revision"), editor)


def command_dialog(
    do: str,
    title: str,
    *fields: rx.Component,
    button: str = "",
    name: str = "",
    above: rx.Component | None = None,
    right: Right = "respond",
) -> rx.Component:
    """Render the dialog of a command.

    By default, the dialog is named after the command, and its submit button has the same text as its title.
    """
    form = control_form(
        hidden("do", do),
        hidden("incident", LiveState.head.id),
        *fields,
        for_operators(submit(button or title, TOAST + do), to="do this", right=right),
        on_submit=PeopleState.command,
        reset=False,
    )
    subject = rx.el.p(LiveState.head.title, class_name="dialog-subject") if do in _NAMED else rx.fragment()
    error = rx.cond(~_REFUSAL.contains(NOT_SHOWN), problem(TOAST + do)) if do in _ORDERS else problem(TOAST + do)
    return dialog(name or do, title, subject, above or rx.fragment(), form, error)


def filled(name: str) -> rx.Component:
    """Render a hidden field whose value is set by the button that opens the dialog."""
    return rx.el.input(name=name, hidden=True, read_only=True)


def _lasts() -> rx.Component:
    return choice("For", "lasts", zip(DURATIONS, DURATIONS, strict=True))


def order_help() -> rx.Component:
    """Render the safeguards of a manually ordered action, and the warning that has stopped the first attempt."""
    warning = rx.el.div(
        icon("triangle-alert"), rx.el.p(_REFUSAL), class_name="callout wide", data_tone="warn", role="alert"
    )
    # The focus scrolls the checkbox out from under the sticky button.
    accept = checkbox(
        "Run it although I cannot see all of it", name="accepted", value=_REFUSAL, wide=True, auto_focus=True
    )
    return rx.fragment(_safeguards(), rx.cond(_REFUSAL.contains(NOT_SHOWN), rx.fragment(warning, accept)))


def _safeguards() -> rx.Component:
    return muted(
        "The action runs without a vote. The policy and the kill switch still apply. If its checks fail, it is rolled "
        "back. Some actions, such as a restart or a webhook, cannot be rolled back."
    )
