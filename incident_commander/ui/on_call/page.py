"""Builds the on-call page: the schedules with their overrides, and the people and channels with their test pages."""

import reflex as rx

from ...domain.health import SETUP_PATH
from ..components.badges import chip
from ..components.browser import Every, LocalTime
from ..components.chrome import page
from ..components.commands import command
from ..components.dialogs import opener
from ..components.operator import closed, for_operators, hidden, may, outcome
from ..components.panels import empty, expandable, panel, placeholder, rows
from ..operator import OperatorState
from ..ops.connection import connection
from .dialogs import dialogs
from .rows import OverrideRow, RecipientRow, ScheduleCard, TurnRow
from .state import PATH, TEST, ChangeRow, OnCallState

LOOK_SECONDS = 5
_SETUP = f"{SETUP_PATH}#notifications"

_PERSON = """[people.ana]
notify = "ntfys://ntfy.example.com/ana"

[people.ben]
notify = "ntfys://ntfy.example.com/ben"

"""
_SCHEDULE = """[schedules.primary]
time_zone = "Europe/Berlin"

[[schedules.primary.layers]]
people = ["ana", "ben"]
rotation = "weekly"
start = 2026-01-05
handover = "09:00"

[[routes]]
notify = "primary"
"""


def on_call() -> rx.Component:
    """Render the on-call page."""
    content = rx.el.div(
        rx.el.header(rx.el.h1("On call"), class_name="page-title"),
        rx.el.p(OnCallState.trouble, class_name="problem", role="alert"),
        rx.cond(OnCallState.routes_problem != "", _refused()),
        rx.cond(
            OnCallState.routes_warnings,
            rx.el.div(
                rx.foreach(OnCallState.routes_warnings, lambda warning: rx.el.p(warning)),
                class_name="on-call-problems",
                role="alert",
            ),
        ),
        rx.cond(
            OnCallState.ready,
            rx.el.div(rx.cond(OnCallState.has_routes_file, _with_file(), _without_file()), data_ready=""),
            placeholder(8),
        ),
        dialogs(),
        class_name="console on-call",
    )
    # Until the server has said who is signed in, the viewer has no rights at all.
    shown = rx.cond(may("browse") & ~may("read"), closed(), content)
    # `temporal` drops the event while the server is away, so that none pile up.
    looking = Every.create(seconds=LOOK_SECONDS, on_tick=OnCallState.look.temporal)  # type: ignore[attr-defined]
    return page(shown, looking, current=PATH, status=connection())


def _refused() -> rx.Component:
    return rx.el.div(
        rx.el.strong("The last change to the routes file was rejected. The previous routes still apply."),
        rx.el.p(OnCallState.routes_problem),
        id="routes-problem",
        class_name="on-call-problems",
        role="alert",
    )


def _without_file() -> rx.Component:
    return _example(
        "Set up who is on call",
        rx.el.p(
            "No people or schedules are set up yet. Save this example as ",
            rx.el.code("routes.toml"),
            " with your own people, set ",
            rx.el.code("IC_NOTIFY_FILE=routes.toml"),
            " and restart the server. To notify only a shared channel such as Slack, ",
            rx.el.a("add it in Setup", href=_SETUP),
            ".",
        ),
        _PERSON + _SCHEDULE,
    )


def _example(title: str, explanation: rx.Component, text: str) -> rx.Component:
    return panel(
        title,
        explanation,
        command(text.strip(), label="Example of a routes file"),
        rx.el.p(
            "A schedule can also come from a calendar or from PagerDuty. You can test every channel in ",
            rx.el.a("Setup", href=_SETUP),
            ".",
            class_name="muted",
        ),
        name="example",
    )


def _with_file() -> rx.Component:
    none = _example(
        "Add a schedule",
        rx.el.p(
            "The routes file has no schedule. Add one like this, and refer to it in a route. No restart is needed."
        ),
        _SCHEDULE,
    )
    return rx.el.div(
        rx.el.div(rx.cond(OnCallState.schedules, rx.foreach(OnCallState.schedules, _card), none), class_name="column"),
        rx.el.div(
            panel(
                "People",
                rows(
                    OnCallState.people,
                    _recipient,
                    empty(
                        "The routes file lists no people. You can add shared channels in ",
                        rx.el.a("Setup", href=_SETUP),
                        ".",
                    ),
                ),
                for_operators(to="add overrides and send test pages"),
                name="people",
                aside=rx.cond(may("administer"), opener("Reset calendar links", "reset-links", "quiet-button")),
            ),
            rx.cond(OnCallState.channels, panel("Channels", rows(OnCallState.channels, _recipient), name="channels")),
            rx.cond(OnCallState.changes, panel("Recent changes", rows(OnCallState.changes, _change), name="changes")),
            class_name="column",
        ),
        class_name="main-and-side",
    )


def _card(card: ScheduleCard) -> rx.Component:
    return rx.el.section(
        rx.el.header(
            rx.el.div(rx.el.h2(card.name), rx.el.p(card.source, " · times in ", card.zone, class_name="muted")),
            _override_button("Add an override", card, card.now, "secondary"),
            class_name="panel-head",
        ),
        rx.el.dl(
            _headline("Now", card.now),
            rx.cond(card.next.who != "", _headline("Next", card.next)),
            class_name="on-call-now",
        ),
        rows(card.problems, rx.el.li, class_name="on-call-problems"),
        rows(card.overrides, _override, heading=rx.el.h3("Overrides"), class_name="rows overrides"),
        expandable(
            "The coming week", rows(card.week, lambda turn: _turn(card, turn), class_name="rows week"), open=True
        ),
        _calendar(card.calendar_url),
        class_name="panel schedule",
        aria_label=card.name,
        data_schedule=card.name,
    )


def _headline(label: str, turn: TurnRow) -> rx.Component:
    return rx.el.div(
        rx.el.dt(label),
        rx.el.dd(rx.el.strong(turn.who, class_name=rx.cond(turn.is_gap, "problem", "")), rx.el.p(turn.when)),
        data_turn=label.lower(),
    )


def _turn(card: ScheduleCard, turn: TurnRow) -> rx.Component:
    marks = rx.cond(turn.is_gap, chip("Gap", "unmet", "status"), rx.cond(turn.overridden, chip("By override")))
    return rx.el.li(
        rx.el.div(rx.el.p(rx.el.strong(turn.who), " ", marks), rx.el.p(turn.when, class_name="muted")),
        _override_button(rx.cond(turn.is_gap, "Fill", "Override"), card, turn, "quiet-button"),
    )


def _override_button(label: rx.Var[str] | str, card: ScheduleCard, turn: TurnRow, style: str) -> rx.Component:
    fill = {"schedule": card.name, "zone": card.zone, "starts": turn.starts, "ends": turn.ends}
    return rx.cond(may("respond"), opener(label, "override", style, replaces=card.replaces, **fill))


def _calendar(url: str) -> rx.Component:
    return expandable(
        "Calendar subscription",
        rx.el.p(
            "Subscribe to this address in your calendar app. Anyone who has the address can see these shifts.",
            class_name="muted",
        ),
        rx.el.code(url),
        rx.el.div(
            rx.el.button("Copy the address", type="button", class_name="secondary", data_copy=url),
            rx.el.a("Download", href=url, reload_document=True, class_name="quiet-button"),
            class_name="buttons",
        ),
        data_calendar="",
    )


def _override(row: OverrideRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.strong(row.who), rx.el.p(row.when), rx.el.p(row.note, class_name="muted")),
        rx.cond(may("respond"), opener("Remove", "remove-override", id=row.id, who=row.who, when=row.when)),
    )


def _recipient(row: RecipientRow) -> rx.Component:
    control = f"{TEST}{row.name}"
    send = rx.el.button(
        rx.cond(OperatorState.busy == control, "Sending", "Send a test page"),
        type="submit",
        class_name="secondary",
        aria_disabled=OperatorState.busy != "",
    )
    results = rx.foreach(
        OnCallState.tests,
        lambda test: rx.cond(
            test.recipient == row.name, rx.el.p(test.text, class_name=rx.cond(test.failed, "problem", "accepted"))
        ),
    )
    return rx.el.li(
        rx.el.div(rx.el.strong(row.name), rx.el.p(row.services, class_name="muted")),
        rx.cond(may("respond"), rx.el.form(hidden("name", row.name), send, on_submit=OnCallState.send_test)),
        rx.el.div(rx.el.div(results, role="status"), outcome(control), class_name="test-results"),
        rx.cond(row.calendar_url != "", _calendar(row.calendar_url)),
        data_recipient=row.name,
    )


def _change(row: ChangeRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.p(row.title, " · ", LocalTime.create(at=row.at)), rx.el.p(row.detail, class_name="muted"))
    )
