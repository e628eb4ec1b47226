"""Renders the buttons and dialogs for the commands that people run on an incident."""

import reflex as rx

from incident_commander.core.access.rights import Right
from incident_commander.core.alert import SEVERITIES
from incident_commander.core.texts.wording import format_as_label
from incident_commander.incidents.people.requests import MAX_NOTE_LENGTH, MAX_POSTMORTEM_LENGTH
from incident_commander.web.ui.components.dialogs import render_dialog, render_dialog_button
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.operator import (
    SIGNED_IN,
    has_viewer_right,
    render_choice_field,
    render_choice_option,
    render_control_error,
    render_control_form,
    render_hidden_field,
    render_operator_controls,
    render_reason_field,
    render_submit_button,
    render_text_area,
    render_text_field,
)
from incident_commander.web.ui.components.panels import render_event_button, render_expandable, render_muted_text
from incident_commander.web.ui.operator import TOAST, OperatorState

from ...components.panels import HtmlAttribute
from ..bulk.controls import render_bulk_silence_dialog
from ..silence_preview import create_preview_refresh_event, render_silence_preview
from ..state import LiveState
from .commands import DURATIONS
from .dialog_fields import render_action_fields, render_close_fields, render_no_actions_message, resolve_fields
from .order_review import REVIEW_CONTROL, OrderState, render_order_review_dialog
from .people_choice import render_colleague_field, render_colleagues_button, render_responder_field
from .people_state import PeopleState
from .picker import render_picker_button, render_picker_choices, render_picker_search
from .responders import VIEWER_HAS_JOINED

IS_REAL = LiveState.about.kind == "real"
IS_STORED = IS_REAL | (LiveState.about.kind == "practice")
IS_OPEN = IS_REAL & ~LiveState.about.ended
IS_MERGED = IS_REAL & LiveState.head.is_merged
MAY_RESPOND = IS_REAL & (~SIGNED_IN | has_viewer_right("respond"))
"""Whether to offer a command. A visitor is asked to sign in after choosing it."""
_NAMED = ("resolve", "close", "merge")
"""The commands whose dialog shows the incident's title."""
_ORDERS = ("plan", "order")
"""The commands whose dialog leads to the review of an order."""


def render_command_button(
    text: rx.Component | rx.Var[str] | str,
    do: rx.Var[str] | str,
    style: rx.Var[str] | str = "quiet-button",
    /,
    **fields: HtmlAttribute,
) -> rx.Component:
    """Render a button that runs a command without opening a dialog.

    The command applies to the displayed incident, unless `fields` specifies another incident.
    """
    asked = {"do": do, "incident": LiveState.head.id, **fields}
    run = PeopleState.command(asked)
    action = rx.Var.create(asked).to_string()  # identifies the button that is pressed again after a sign-in
    fill = rx.Var.create({"action": action}).to_string()
    return rx.cond(
        SIGNED_IN,
        render_event_button(text, style=style, on_click=run, data_fill=fill),
        render_dialog_button(text, "operator", style, action=action),
    )


def render_icon_label(symbol: str, text: rx.Component | rx.Var[str] | str) -> rx.Component:
    """Render the content of a button with an icon."""
    return rx.fragment(render_icon(symbol), rx.el.span(text))


def render_undo_merge_button() -> rx.Component:
    """Render the button that makes a merged incident a separate one again."""
    label = render_icon_label("rotate-ccw", "Undo the merge")
    button = render_command_button(label, "reopen", "secondary", is_undo="yes")
    return rx.cond(IS_MERGED, rx.el.div(button, class_name="buttons"))


def add_note() -> rx.Component:
    """Render the button that opens the dialog for adding a note."""
    return rx.cond(IS_STORED, render_dialog_button(render_icon_label("plus", "Add note"), "note", "quiet-button"))


def render_note_dialog() -> rx.Component:
    """Render the dialog for adding a note to the timeline."""
    return render_command_dialog(
        "note",
        "Add note",
        render_text_area("Note", "text", rows=4, required=True, max_length=MAX_NOTE_LENGTH),
        rx.cond(IS_REAL, render_muted_text("A note notifies only the people whom you mention with @, as in @ana.")),
    )


def render_update_button(label: rx.Component | str, style: str = "") -> rx.Component:
    """Render the button that opens the dialog for an update, with its draft."""
    shown = LiveState.coordination
    return render_dialog_button(label, "update", style, text={"draft": shown.draft}, channel=shown.channel)


def render_publish_button(label: rx.Component | str, style: str = "") -> rx.Component:
    """Render the button that opens the dialog for a public update, with its draft."""
    return render_dialog_button(label, "publish-update", style, text={"draft": LiveState.coordination.public_draft})


def render_call_button(label: rx.Component | str, style: str = "") -> rx.Component:
    """Render the button that opens the dialog for the link to the call."""
    return render_dialog_button(label, "call", style, link=LiveState.coordination.call)


def render_command_menu() -> rx.Component:
    """Render the menu of commands for the current incident. Those that are seldom needed are in groups."""
    head, about = LiveState.head, LiveState.about
    editing = (
        render_dialog_button(
            render_icon_label("pencil", "Change title or severity"),
            "edit",
            "",
            title=head.title,
            severity=head.severity,
        ),
        rx.cond(
            about.public,
            render_command_button(render_icon_label("lock", "Hide from Transparency"), "edit", "", public="false"),
            render_dialog_button(render_icon_label("globe", "Show on Transparency"), "make-public", ""),
        ),
    )
    post = render_update_button(render_icon_label("megaphone", "Post an update"))
    publish = render_publish_button(render_icon_label("globe", "Update the status page"))
    follow_up = render_colleagues_button(render_icon_label("list-todo", "Add a follow-up"), "follow-up")
    while_open = rx.fragment(
        post,
        rx.cond(
            ((head.taken_by != "") | VIEWER_HAS_JOINED) & (head.taken_by != OperatorState.operator),
            render_command_button(render_icon_label("hand", "Take over"), "take", "", take_over="yes"),
        ),
        render_colleagues_button(render_icon_label("user-round-plus", "Add a responder"), "add-responder"),
        render_colleagues_button(render_icon_label("arrow-right-left", "Hand over"), "hand-over"),
        render_command_button(render_icon_label("refresh-cw", "Investigate again"), "investigate", ""),
        render_dialog_button(render_icon_label("lightbulb", "Give the agents a hint"), "hint", ""),
        render_dialog_button(render_icon_label("play", "Run a fix"), "order", "", target=about.service),
        rx.el.hr(),
        _render_menu_group(
            "Roles, call and status page",
            render_colleagues_button(render_icon_label("users", "Assign a role"), "role"),
            render_call_button(render_icon_label("phone", "Link to the call")),
            publish,
            follow_up,
            open=LiveState.coordination.team != "",
        ),
        _render_menu_group("Stop notifications", *_render_quiet_commands()),
        _render_menu_group(
            "Edit, merge or close",
            *editing,
            render_picker_button(render_icon_label("git-merge", "Merge with another incident"), "merge", ""),
            render_dialog_button(render_icon_label("circle-x", "Close without a fix"), "close", ""),
        ),
    )
    reopen = render_dialog_button(render_icon_label("rotate-ccw", "Reopen"), "reopen", "")
    after_end = rx.fragment(rx.cond(~IS_MERGED, rx.fragment(post, publish, follow_up, reopen)), *editing)
    return render_dialog("more", "This incident", rx.cond(IS_OPEN, while_open, after_end), kind="menu")


def _render_menu_group(title: str, *commands: rx.Component, **attributes: HtmlAttribute) -> rx.Component:
    return rx.el.details(rx.el.summary(title), *commands, class_name="menu-group", **attributes)


def _render_quiet_commands() -> tuple[rx.Component, ...]:
    return (
        rx.cond(
            LiveState.head.taken_by == "",
            render_command_button(render_icon_label("hand", "Acknowledge for all teams"), "take", "", all_teams="yes"),
        ),
        rx.cond(
            LiveState.about.snoozed != "",
            render_command_button(render_icon_label("alarm-clock-off", "End the snooze"), "snooze", ""),
            render_dialog_button(render_icon_label("alarm-clock", "Snooze"), "snooze", ""),
        ),
        render_dialog_button(render_icon_label("bell-off", "Silence"), "bulk-silence", ""),
    )


def render_command_dialogs() -> rx.Component:
    """Render the dialogs of the commands that need further input."""
    hints = (
        ("look_at", "Look at this service"),
        ("rule_out", "Rule out this service"),
        ("ignore_change", "Ignore this change"),
    )
    new = render_choice_option(
        "other", "", "A new incident", rx.el.small("The alert is split off and investigated separately.")
    )
    return rx.fragment(
        render_command_dialog(
            "add-responder",
            "Add a responder",
            render_responder_field(),
            render_text_field("Message (optional)", "message", max_length=300),
            render_muted_text(
                "They are paged immediately. The incident is not handed over, and its escalation does not change."
            ),
            button="Page responder",
        ),
        render_command_dialog(
            "hand-over",
            "Hand over",
            render_colleague_field(),
            render_text_field("Message (optional)", "reason", max_length=300),
            render_muted_text(
                "The person is paged immediately with a summary, and becomes the lead when they acknowledge. "
                "Until then, the incident escalates."
            ),
        ),
        render_command_dialog(
            "edit",
            "Change title or severity",
            render_text_field("Title", "title", required=True, max_length=300),
            render_choice_field("Severity", "severity", ((name, format_as_label(name)) for name in SEVERITIES)),
            button="Save",
        ),
        render_command_dialog(
            "edit",
            "Show on Transparency",
            render_hidden_field("public", "true"),
            render_muted_text(
                "Anyone who visits the Transparency page will be able to read this incident, with its alerts, "
                "evidence, notes and internal updates. To inform customers, update the status page instead."
            ),
            name="make-public",
        ),
        render_command_dialog("resolve", "Resolve incident", *resolve_fields()),
        render_command_dialog("close", "Close incident", *render_close_fields()),
        render_command_dialog("reopen", "Reopen", render_reason_field()),
        render_command_dialog(
            "snooze",
            "Snooze",
            _lasts(),
            render_muted_text(
                "Nobody is notified during this time, unless the incident gets worse or has a new urgent alert."
            ),
        ),
        render_command_dialog(
            "hint",
            "Give the agents a hint",
            render_choice_field("Hint", "kind", hints),
            render_text_field("Service name or change reference", "subject", required=True),
            render_muted_text("A hint changes the order of the possible causes. It cannot confirm a cause."),
            button="Send hint",
        ),
        render_command_dialog(
            "merge",
            "Merge with another incident",
            render_picker_choices("Incident to merge into this one"),
            render_reason_field("Reason (optional)", required=False),
            render_muted_text(
                "The other incident's title and updates are not carried over. To keep them, open that incident and "
                "merge this one into it. You can undo the merge, unless the other incident has already ended."
            ),
            above=render_picker_search(),
            button="Merge",
        ),
        render_command_dialog(
            "move",
            "Move alert",
            render_prefilled_field("fingerprint"),
            render_picker_choices("Move it to", new),
            render_reason_field("Reason (optional)", required=False),
            above=rx.fragment(
                rx.el.div(render_text_field("Alert", "shown", read_only=True), class_name="control-form"),
                render_picker_search(),
            ),
        ),
        render_command_dialog(
            "plan",
            "Run this fix",
            render_prefilled_field("plan"),
            render_text_field("Fix", "shown", read_only=True),
            render_reason_field(),
            render_order_help(),
            button="Review fix",
        ),
        render_order_review_dialog(),
        rx.cond(
            LiveState.about.actions,
            render_command_dialog(
                "order",
                "Run a fix",
                render_action_fields(),
                render_text_field("Service", "target", required=True),
                render_reason_field(),
                render_order_help(),
                button="Review fix",
            ),
            render_dialog("order", "Run a fix", render_no_actions_message()),
        ),
        render_command_dialog(
            "undo-fix",
            "Undo the last fix",
            render_prefilled_field("plan"),
            render_text_area("What will run", "shown", rows=3, read_only=True),
            render_muted_text("This may bring the problem back. The people on call are paged with the result."),
            render_reason_field(),
            button="Undo the fix",
            right="approve",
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
        render_silence_dialog(),
        render_bulk_silence_dialog(LiveState.head.id, rx.el.p(LiveState.head.title, class_name="selection-names")),
    )


def render_silence_dialog() -> rx.Component:
    """Render the dialog for silencing alerts, either immediately or during a maintenance window."""
    return render_command_dialog(
        "silence",
        "Silence",
        *(
            render_text_field(
                name.capitalize(),
                name,
                wide=False,
                placeholder="all",
                on_change=create_preview_refresh_event(),
                on_focus=create_preview_refresh_event(),
            )
            for name in ("alert", "service", "environment")
        ),
        render_text_field(
            "Labels", "matchers", placeholder='team="data", instance=~"db-.*"', on_change=create_preview_refresh_event()
        ),
        render_silence_preview(),
        _lasts(),
        render_expandable(
            "Maintenance window",
            render_text_field(f"From ({OperatorState.time_zone})", "from", type="datetime-local"),
            render_text_field(f"Until ({OperatorState.time_zone})", "until", type="datetime-local"),
            render_hidden_field("zone", OperatorState.time_zone),
        ),
        render_reason_field(),
        render_muted_text(
            "Silenced alerts are stored and investigated. No notifications are sent for them, and the agents do not "
            "act on them."
        ),
    )


def _postmortem(do: str, audience: str, title: str, caption: str) -> rx.Component:
    shown = LiveState.postmortem
    editor = render_text_area(
        caption,
        "markdown",
        rows=22,
        default_value=rx.cond(shown.audience == audience, shown.source, ""),
        max_length=MAX_POSTMORTEM_LENGTH,
        # Opening another text replaces what was typed; somebody else's edit does not.
        key=f"{LiveState.head.id}-{shown.audience}-{rx.cond(shown.number == shown.revision, -1, shown.number)}",
    )
    return render_command_dialog(do, title, render_prefilled_field("revision"), editor)


def render_command_dialog(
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
    control = REVIEW_CONTROL if do in _ORDERS else TOAST + do
    form = render_control_form(
        render_hidden_field("do", do),
        render_hidden_field("incident", LiveState.head.id),
        *fields,
        render_operator_controls(render_submit_button(button or title, control), to="do this", right=right),
        on_submit=OrderState.review if do in _ORDERS else PeopleState.command,
        reset=False,
    )
    subject = rx.el.p(LiveState.head.title, class_name="dialog-subject") if do in _NAMED else rx.fragment()
    return render_dialog(name or do, title, subject, above or rx.fragment(), form, render_control_error(control))


def render_prefilled_field(name: str) -> rx.Component:
    """Render a hidden field whose value is set by the button that opens the dialog."""
    return rx.el.input(name=name, hidden=True, read_only=True)


def _lasts() -> rx.Component:
    return render_choice_field("For", "lasts", zip(DURATIONS, DURATIONS, strict=True))


def render_order_help() -> rx.Component:
    """Render the safeguards of a manually ordered action."""
    return render_muted_text(
        "Nothing runs until you have reviewed the fix. It then runs without a vote, but the policy and the kill switch "
        "still apply."
    )
