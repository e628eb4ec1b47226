"""The button "I am away", the list of absences, and their dialogs."""

import reflex as rx

from ..components.badges import render_chip
from ..components.dialogs import render_dialog_button
from ..components.operator import (
    SIGNED_IN,
    render_control_error,
    render_control_form,
    render_submit_button,
    render_text_field,
)
from ..components.panels import (
    HtmlAttribute,
    render_event_button,
    render_expandable,
    render_first_rows,
    render_muted_text,
    render_panel,
    render_rows,
)
from ..operator import OperatorState
from .absence_rows import AbsenceRow, AbsentShiftRow
from .absence_state import PREVIEW, AbsenceState
from .confirming import render_confirmation_dialog, render_dialog_head
from .editor import ReportingDialog, render_risk_confirmation
from .state import CONTROL, OnCallState

_ABSENCES_SHOWN = 2
_SHIFTS_SHOWN = 8
_ASK_EVERYBODY = "Ask colleagues who share my schedules"


def render_away_button() -> rx.Component:
    """Render the button that opens the form for an absence."""
    blank = dict.fromkeys(("first_day", "last_day", "first_time", "last_time", "cover", "ask", "reason"), "")
    away = render_dialog_button("I am away", "away", "primary", person=OnCallState.own_person, **blank)
    return rx.cond(OnCallState.has_routes & SIGNED_IN, away)


def render_absences_panel() -> rx.Component:
    """Render the current and future absences, if there are any."""
    unlisted = render_muted_text("Absences that are not listed here: ", OnCallState.unlisted_absences)
    listed = render_first_rows(OnCallState.absences, _absence, _ABSENCES_SHOWN)
    shown = render_panel("Absences", listed, rx.cond(OnCallState.unlisted_absences > 0, unlisted), name="absences")
    return rx.cond(OnCallState.absences, shown)


def render_absence_dialogs() -> rx.Component:
    """Render the dialogs that enter, cover, decline and cancel an absence."""
    return rx.fragment(
        _away_dialog(),
        render_confirmation_dialog(
            "cover-absence",
            "Cover the shifts",
            AbsenceState.cover_absence,
            rx.el.input(type="hidden", name="id"),
            rx.el.input(type="hidden", name="schedule"),
            render_text_field("Shifts", "shifts", read_only=True),
            render_text_field("Absence", "when", read_only=True),
            rx.cond(OnCallState.acts_for_others, _people("Who covers", "person", "Choose a person", required=True)),
            render_risk_confirmation(OnCallState.override_warnings, "Cover them anyway"),
        ),
        _withdrawal_dialog("decline-cover", "Decline the shifts", "Decline them anyway"),
        _withdrawal_dialog("return-cover", "Give the shifts back", "Give them back anyway"),
        render_confirmation_dialog(
            "cancel-absence",
            "Cancel the absence",
            AbsenceState.cancel_absence,
            rx.el.input(type="hidden", name="id"),
            render_text_field("Person", "who", read_only=True),
            render_text_field("Absence", "when", read_only=True),
            rx.el.p("They get their shifts back, and everybody who is covering is notified.", class_name="wide"),
            render_risk_confirmation(OnCallState.override_warnings, "Cancel it anyway"),
            dismiss="Keep it",
        ),
    )


def _withdrawal_dialog(name: str, title: str, confirm_label: str) -> rx.Component:
    return render_confirmation_dialog(
        name,
        title,
        AbsenceState.withdraw_cover,
        rx.el.input(type="hidden", name="id"),
        render_text_field("Person", "who", read_only=True),
        render_text_field("Absence", "when", read_only=True),
        rx.el.p(
            "The absent person is notified, and is on call for these shifts until a colleague accepts.",
            class_name="wide",
        ),
        render_risk_confirmation(OnCallState.override_warnings, confirm_label),
    )


def _absence(row: AbsenceRow) -> rx.Component:
    def cover(label: str, schedule: str, shifts: str) -> rx.Component:
        fill = {"id": row.id, "schedule": schedule, "shifts": shifts, "when": row.when}
        return render_dialog_button(label, "cover-absence", person=OnCallState.own_person, **fill)

    def withdraw(label: str, dialog: str) -> rx.Component:
        return render_dialog_button(label, dialog, "quiet-button", id=row.id, who=row.person, when=row.when)

    has_several = rx.Var.create(row.coverable).length() > 1
    cancel = render_dialog_button(
        "Cancel the absence", "cancel-absence", "quiet-button", id=row.id, who=row.person, when=row.when
    )
    return rx.el.li(
        rx.el.div(
            _summary(row),
            rx.foreach(row.warnings, lambda warning: render_muted_text(warning)),
            rx.cond(row.shifts, render_expandable("Shifts", render_rows(row.shifts, _shift))),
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
        rx.cond(row.reason != "", render_muted_text(row.reason)),
        rx.el.p(row.status, class_name=rx.cond(row.is_covered, "accepted", "on-call-problems")),
    )


def _shift(shift: AbsentShiftRow) -> rx.Component:
    state = rx.cond(shift.is_covered, render_chip(shift.state), render_chip(shift.state, "open", "status"))
    return rx.el.li(rx.el.div(rx.el.p(rx.el.strong(shift.schedule), " ", state), render_muted_text(shift.when)))


def _away_dialog() -> rx.Component:
    """Render the dialog. Its form stays in the page during the preview, so that Back keeps the answers."""
    is_previewed = AbsenceState.preview.person != ""
    unlinked = rx.el.p("Your account is not linked to a person on this page. Ask an admin to link it under People.")
    return ReportingDialog.create(
        render_dialog_head("I am away"),
        rx.cond(OnCallState.acts_for_others | (OnCallState.own_person != ""), _form(is_previewed), unlinked),
        rx.cond(is_previewed, _preview()),
        rx.cond(is_previewed, render_control_error(CONTROL), render_control_error(PREVIEW)),
        data_dialog="away",
        aria_label="I am away",
        on_close=AbsenceState.back,
    )


def _form(is_hidden: bool) -> rx.Component:
    options = render_expandable(
        "More options",
        rx.el.div(
            render_text_field("Start time on the first day", "first_time", type="time", wide=False),
            render_text_field("End time on the last day", "last_time", type="time", wide=False),
            render_text_field("Ask only these colleagues (separate names with commas)", "ask"),
            class_name="control-form",
        ),
    )
    return render_control_form(
        rx.cond(OnCallState.acts_for_others, _people("Who is away", "person", "Choose a person", required=True)),
        render_text_field("First day", "first_day", type="date", wide=False, required=True),
        render_text_field("Last day", "last_day", type="date", wide=False, required=True),
        rx.el.p("Days and times are in ", OperatorState.time_zone, ".", class_name="muted wide"),
        rx.cond(
            OnCallState.acts_for_others,
            _people("Who covers", "cover", _ASK_EVERYBODY),
            _people("Who to ask for cover", "cover", _ASK_EVERYBODY),
        ),
        render_text_field(
            "Reason (optional, shown only to you and to responders for all services)", "reason", max_length=300
        ),
        options,
        render_submit_button("Show the shifts", PREVIEW),
        on_submit=AbsenceState.show_shifts,
        reset=False,
        hidden=is_hidden,
    )


def _preview() -> rx.Component:
    preview = AbsenceState.preview
    buttons = rx.el.div(
        render_submit_button("Save the absence", CONTROL),
        render_event_button("Back", on_click=AbsenceState.back, auto_focus=True),
        class_name="buttons wide",
    )
    return rx.el.div(
        rx.el.div(_summary(preview), class_name="absence"),
        render_first_rows(preview.shifts, _shift, _SHIFTS_SHOWN),
        render_control_form(
            render_risk_confirmation(OnCallState.override_warnings, "Save it anyway"),
            buttons,
            on_submit=AbsenceState.add_absence,
            reset=False,
        ),
        class_name="review",
    )


def _people(label: str, name: str, nobody: str, **attributes: HtmlAttribute) -> rx.Component:
    people = rx.foreach(OnCallState.names, lambda each: rx.el.option(each, value=each))
    choice = rx.el.select(rx.el.option(nobody, value=""), people, name=name, **attributes)
    return rx.el.label(rx.el.span(label), choice, class_name="wide")
