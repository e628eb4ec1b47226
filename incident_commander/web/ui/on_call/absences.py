"""The button "I am away", the list of absences, and their dialogs."""

import reflex as rx

from ..components.badges import chip
from ..components.dialogs import opener
from ..components.operator import SIGNED_IN, control_form, field, problem, submit
from ..components.panels import event_button, expandable, first_rows, muted, panel, rows
from ..operator import OperatorState
from .absence_rows import AbsenceRow, AbsentShiftRow
from .absence_state import PREVIEW, AbsenceState
from .confirming import confirming_dialog, dialog_head
from .editor import ReportingDialog, confirmation
from .state import CONTROL, OnCallState

_ABSENCES_SHOWN = 2
_SHIFTS_SHOWN = 8
_ASK_EVERYBODY = "Ask colleagues who share my schedules"


def away_button() -> rx.Component:
    """Render the button that opens the form for an absence."""
    blank = dict.fromkeys(("first_day", "last_day", "first_time", "last_time", "cover", "ask", "reason"), "")
    away = opener("I am away", "away", "primary", person=OnCallState.own_person, **blank)
    return rx.cond(OnCallState.has_routes & SIGNED_IN, away)


def absences_panel() -> rx.Component:
    """Render the current and future absences, if there are any."""
    unlisted = muted("Absences that are not listed here: ", OnCallState.unlisted_absences)
    listed = first_rows(OnCallState.absences, _absence, _ABSENCES_SHOWN)
    shown = panel("Absences", listed, rx.cond(OnCallState.unlisted_absences > 0, unlisted), name="absences")
    return rx.cond(OnCallState.absences, shown)


def absence_dialogs() -> rx.Component:
    """Render the dialogs that enter, cover, decline and cancel an absence."""
    return rx.fragment(
        _away_dialog(),
        confirming_dialog(
            "cover-absence",
            "Cover the shifts",
            AbsenceState.cover_absence,
            rx.el.input(type="hidden", name="id"),
            rx.el.input(type="hidden", name="schedule"),
            field("Shifts", "shifts", read_only=True),
            field("Absence", "when", read_only=True),
            rx.cond(OnCallState.acts_for_others, _people("Who covers", "person", "Choose a person", required=True)),
            confirmation(OnCallState.override_warnings, "Cover them anyway"),
        ),
        _withdrawal_dialog("decline-cover", "Decline the shifts", "Decline them anyway"),
        _withdrawal_dialog("return-cover", "Give the shifts back", "Give them back anyway"),
        confirming_dialog(
            "cancel-absence",
            "Cancel the absence",
            AbsenceState.cancel_absence,
            rx.el.input(type="hidden", name="id"),
            field("Person", "who", read_only=True),
            field("Absence", "when", read_only=True),
            rx.el.p("They get their shifts back, and everybody who is covering is notified.", class_name="wide"),
            confirmation(OnCallState.override_warnings, "Cancel it anyway"),
            dismiss="Keep it",
        ),
    )


def _withdrawal_dialog(name: str, title: str, confirm_label: str) -> rx.Component:
    return confirming_dialog(
        name,
        title,
        AbsenceState.withdraw_cover,
        rx.el.input(type="hidden", name="id"),
        field("Person", "who", read_only=True),
        field("Absence", "when", read_only=True),
        rx.el.p(
            "The absent person is notified, and is on call for these shifts until a colleague accepts.",
            class_name="wide",
        ),
        confirmation(OnCallState.override_warnings, confirm_label),
    )


def _absence(row: AbsenceRow) -> rx.Component:
    def cover(label: str, schedule: str, shifts: str) -> rx.Component:
        fill = {"id": row.id, "schedule": schedule, "shifts": shifts, "when": row.when}
        return opener(label, "cover-absence", person=OnCallState.own_person, **fill)

    def withdraw(label: str, dialog: str) -> rx.Component:
        return opener(label, dialog, "quiet-button", id=row.id, who=row.person, when=row.when)

    has_several = rx.Var.create(row.coverable).length() > 1
    cancel = opener("Cancel the absence", "cancel-absence", "quiet-button", id=row.id, who=row.person, when=row.when)
    return rx.el.li(
        rx.el.div(
            _summary(row),
            rx.foreach(row.warnings, lambda warning: muted(warning)),
            rx.cond(row.shifts, expandable("Shifts", rows(row.shifts, _shift))),
            rx.el.div(
                rx.cond(has_several, cover("Cover all shifts", "", f"All uncovered shifts of {row.person}")),
                rx.foreach(row.coverable, lambda name: cover(f"Cover {name}", name, f"{row.person} in {name}")),
                rx.cond(row.may_decline, withdraw("Decline", "decline-cover")),
                rx.cond(row.may_give_back, withdraw("Give the shifts back", "return-cover")),
                rx.cond(row.may_cancel, cancel),
                class_name="buttons",
            ),
            class_name="absence",
        ),
        data_absence=row.person,
    )


def _summary(row: AbsenceRow) -> rx.Component:
    return rx.fragment(
        rx.el.p(rx.el.strong(row.person), " · ", row.when),
        rx.cond(row.reason != "", muted(row.reason)),
        rx.el.p(row.status, class_name=rx.cond(row.is_covered, "accepted", "on-call-problems")),
    )


def _shift(shift: AbsentShiftRow) -> rx.Component:
    state = rx.cond(shift.is_covered, chip(shift.state), chip(shift.state, "open", "status"))
    return rx.el.li(rx.el.div(rx.el.p(rx.el.strong(shift.schedule), " ", state), muted(shift.when)))


def _away_dialog() -> rx.Component:
    """Render the dialog. Its form stays in the page during the preview, so that Back keeps the answers."""
    is_previewed = AbsenceState.preview.person != ""
    unlinked = rx.el.p("Your account is not linked to a person on this page. Ask an admin to link it under People.")
    return ReportingDialog.create(
        dialog_head("I am away"),
        rx.cond(OnCallState.acts_for_others | (OnCallState.own_person != ""), _form(is_previewed), unlinked),
        rx.cond(is_previewed, _preview()),
        rx.cond(is_previewed, problem(CONTROL), problem(PREVIEW)),
        data_dialog="away",
        aria_label="I am away",
        on_close=AbsenceState.back,
    )


def _form(is_hidden: bool) -> rx.Component:
    options = expandable(
        "More options",
        rx.el.div(
            field("Start time on the first day", "first_time", type="time", wide=False),
            field("End time on the last day", "last_time", type="time", wide=False),
            field("Ask only these colleagues (separate names with commas)", "ask"),
            class_name="control-form",
        ),
    )
    return control_form(
        rx.cond(OnCallState.acts_for_others, _people("Who is away", "person", "Choose a person", required=True)),
        field("First day", "first_day", type="date", wide=False, required=True),
        field("Last day", "last_day", type="date", wide=False, required=True),
        rx.el.p("Days and times are in ", OperatorState.time_zone, ".", class_name="muted wide"),
        rx.cond(
            OnCallState.acts_for_others,
            _people("Who covers", "cover", _ASK_EVERYBODY),
            _people("Who to ask for cover", "cover", _ASK_EVERYBODY),
        ),
        field("Reason (optional, shown only to you and to responders for all services)", "reason", max_length=300),
        options,
        submit("Show the shifts", PREVIEW),
        on_submit=AbsenceState.show_shifts,
        reset=False,
        hidden=is_hidden,
    )


def _preview() -> rx.Component:
    preview = AbsenceState.preview
    buttons = rx.el.div(
        submit("Save the absence", CONTROL),
        event_button("Back", on_click=AbsenceState.back, auto_focus=True),
        class_name="buttons wide",
    )
    return rx.el.div(
        rx.el.div(_summary(preview), class_name="absence"),
        first_rows(preview.shifts, _shift, _SHIFTS_SHOWN),
        control_form(
            confirmation(OnCallState.override_warnings, "Save it anyway"),
            buttons,
            on_submit=AbsenceState.add_absence,
            reset=False,
        ),
        class_name="review",
    )


def _people(label: str, name: str, nobody: str, **attributes: object) -> rx.Component:
    people = rx.foreach(OnCallState.names, lambda each: rx.el.option(each, value=each))
    choice = rx.el.select(rx.el.option(nobody, value=""), people, name=name, **attributes)
    return rx.el.label(rx.el.span(label), choice, class_name="wide")
