"""The buttons and dialogs of what people do with an incident."""

from typing import get_args

import reflex as rx

from ...actions.catalogue import load_catalogue
from ...domain.alert import SEVERITIES
from ...domain.manual import Closure
from ...domain.texts.wording import sentence
from ...response.people.requests import LONGEST_NOTE, LONGEST_POSTMORTEM
from ..components.dialogs import dialog, opener
from ..components.operator import SIGNED_IN, choice, control_form, field, for_operators, hidden, problem, reason, submit
from ..components.panels import expandable
from ..operator import TOAST
from .commands import DURATIONS
from .people_state import PeopleState
from .state import LiveState

IS_REAL = LiveState.about.kind == "real"
IS_STORED = IS_REAL | (LiveState.about.kind == "practice")
IS_OPEN = IS_REAL & (LiveState.head.group != "over")


def command(label: rx.Var[str] | str, do: str, style: str = "quiet-button", /, **fields: object) -> rx.Component:
    """A button that runs a command at once, on the incident shown unless `fields` name another."""
    run = PeopleState.command({"do": do, "incident": LiveState.head.id, **fields})  # type: ignore[misc]
    return rx.cond(
        SIGNED_IN, rx.el.button(label, type="button", class_name=style, on_click=run), opener(label, "operator", style)
    )


def menu() -> rx.Component:
    """Everything that can be done with the incident shown."""
    head, about = LiveState.head, LiveState.about
    return dialog(
        "more",
        "This incident",
        rx.cond(
            IS_OPEN,
            rx.fragment(
                rx.cond(head.taken_by == "", command("Acknowledge", "take", "")),
                opener("Hand over", "hand-over", ""),
                command("Investigate again", "investigate", ""),
                opener("Give the agents a hint", "hint", ""),
                opener("Run an action", "order", "", target=about.service),
                rx.cond(about.snoozed != "", command("End the snooze", "snooze", ""), opener("Snooze", "snooze", "")),
                opener("Silence", "silence", "", alert="", service=about.service, environment=head.environment),
                opener("Merge another into this one", "merge", ""),
                opener("Close the incident", "close", ""),
            ),
            opener("Reopen", "reopen", ""),
        ),
        opener("Write a note", "note", ""),
        opener("Change title or severity", "edit", "", title=head.title, severity=head.severity),
        rx.cond(
            about.public,
            command("Remove from the public list", "edit", "", public="false"),
            command("List for everybody on Transparency", "edit", "", public="true"),
        ),
        kind="menu",
    )


def dialogs() -> rx.Component:
    """The dialog of each command that needs more than a tap."""
    hints = (
        ("look_at", "Look at this service"),
        ("rule_out", "It is not this service"),
        ("ignore_change", "Ignore this change"),
    )
    closures = [*((name, sentence(name)) for name in get_args(Closure)), ("", "Something else")]
    firing = (("", "Silence for now"), ("ended", "Mark as ended"))
    return rx.fragment(
        _dialog("hand-over", "Hand over", field("To (empty: nobody)", "to", max_length=64)),
        _dialog("note", "Add the note", _text("Note", "text", rows=4, required=True, max_length=LONGEST_NOTE)),
        _dialog(
            "edit",
            "Change the incident",
            field("Title", "title", required=True, max_length=300),
            choice("Severity", "severity", ((name, sentence(name)) for name in SEVERITIES)),
        ),
        _dialog(
            "close",
            "Close the incident",
            choice("Why", "closure", closures),
            reason("Details", required=False),
            choice("Alerts that are still firing", "alerts", firing),
        ),
        _dialog("reopen", "Reopen", reason()),
        _dialog("snooze", "Snooze", _lasts(), _help("Nobody is notified until then, unless it gets worse.")),
        _dialog(
            "hint",
            "Give the hint",
            choice("Hint", "kind", hints),
            field("Service, or reference of the change", "subject", required=True),
            _help("A hint reorders the causes that the telemetry shows. It cannot confirm one."),
        ),
        _dialog("merge", "Merge", field("The other incident's link or id", "other", required=True), reason()),
        _dialog(
            "move",
            "Move the alert",
            _filled("fingerprint"),
            field("Alert", "shown", read_only=True),
            field("To the incident with this link or id (empty: split it off as a new one)", "other"),
            reason(),
        ),
        _dialog(
            "plan", "Run this plan", _filled("plan"), field("Plan", "shown", read_only=True), reason(), _order_help()
        ),
        _order(),
        _postmortem("postmortem", "internal", "Save the postmortem", "Markdown (empty: return to the written one)"),
        _postmortem("publish", "public", "Publish the postmortem", "Text for customers (empty: withdraw it)"),
        silence(),
    )


def silence() -> rx.Component:
    """The dialog to silence alerts, now or in a maintenance window."""
    return _dialog(
        "silence",
        "Silence",
        field("Alert", "alert", wide=False, placeholder="all"),
        field("Service", "service", wide=False, placeholder="all"),
        field("Environment", "environment", wide=False, placeholder="all"),
        _lasts(),
        expandable(
            "Maintenance window",
            field("From (UTC)", "from", type="datetime-local"),
            field("Until (UTC)", "until", type="datetime-local"),
        ),
        reason(),
        _help("Silenced alerts are stored and investigated. They notify nobody, and the agents do not act on them."),
    )


def _postmortem(do: str, audience: str, title: str, label: str) -> rx.Component:
    shown = LiveState.postmortem
    editor = _text(
        label,
        "markdown",
        rows=22,
        default_value=rx.cond(shown.audience == audience, shown.source, ""),
        max_length=LONGEST_POSTMORTEM,
        # Opening another text replaces what was typed; somebody else's edit does not.
        key=f"{LiveState.head.id}-{shown.audience}-{rx.cond(shown.number == shown.revision, -1, shown.number)}",
    )
    return _dialog(do, title, _filled("revision"), editor)


def _order() -> rx.Component:
    actions = load_catalogue().actions
    arguments = (
        rx.el.p(f"{sentence(action)}: ", rx.el.code(name), f", {argument.describe}")
        for action, spec in actions.items()
        for name, argument in spec.arguments.items()
    )
    return _dialog(
        "order",
        "Run the action",
        choice("Action", "action", ((name, sentence(name)) for name in actions)),
        field("Service", "target", wide=False, required=True),
        field("Arguments (empty: the defaults)", "arguments", placeholder="name=value, name=value"),
        expandable("What each action takes", *arguments),
        reason(),
        _order_help(),
    )


def _dialog(do: str, title: str, *fields: rx.Component) -> rx.Component:
    form = control_form(
        hidden("do", do),
        hidden("incident", LiveState.head.id),
        *fields,
        for_operators(submit(title, TOAST + do), to="do this"),
        on_submit=PeopleState.command,
        reset=False,
    )
    return dialog(do, title, form, problem(TOAST + do))


def _filled(name: str) -> rx.Component:
    """A hidden field that the dialog's opener sets."""
    return rx.el.input(name=name, hidden=True, read_only=True)


def _text(label: str, name: str, **attributes: object) -> rx.Component:
    return rx.el.label(rx.el.span(label), rx.el.textarea(name=name, **attributes), class_name="wide")


def _lasts() -> rx.Component:
    return choice("For", "lasts", zip(DURATIONS, DURATIONS, strict=True))


def _help(text: str) -> rx.Component:
    return rx.el.p(text, class_name="muted")


def _order_help() -> rx.Component:
    return _help("Your order replaces the vote. Policy, checks, the kill switch and rollback still apply.")
