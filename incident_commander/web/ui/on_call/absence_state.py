"""The event handlers that enter, cover, decline and cancel absences."""

from datetime import tzinfo

import reflex as rx

from incident_commander.core.base import get_utc_now
from incident_commander.core.texts.reader_zone import parse_typed_time, use_reader_zone
from incident_commander.oncall.duty.absences.requests import AbsenceAsked, Actor, CoverAsked
from incident_commander.web.views.on_call.absences import build_decided_absence_overview
from incident_commander.web.views.operations import Operations

from ..operator import CALLER, get_viewer_zone, read_form_answers, run_control
from .absence_rows import AbsenceRow, build_absence_row
from .state import CONTROL, Form, OnCallState, apply_change, localise_schedule_sentences, read_confirmed_warnings

PREVIEW = "absence preview"


class AbsenceState(OnCallState):
    """The absence that the viewer is entering. `preview.person` is empty until they have filled in the form."""

    preview: AbsenceRow = AbsenceRow()
    _form: dict[str, str] = {}

    @rx.event(background=True)
    async def show_shifts(self, form: Form) -> None:
        """Show the shifts of the absence in the form, and its effects. This changes nothing."""

        async def work(operations: Operations, _: str) -> str:
            actor, zone, answers = _actor(operations), get_viewer_zone(self), read_form_answers(form)
            decision = await operations.absences.preview(actor, asked_in(answers, zone))
            with use_reader_zone(zone):
                row = build_absence_row(build_decided_absence_overview(decision, actor), get_utc_now(), is_preview=True)
            async with self:
                self.preview, self._form, self._unconfirmed = row, answers, list(decision.warnings)
                self.override_warnings = localise_schedule_sentences(self, decision.warnings, operations)
            return ""

        await run_control(self, PREVIEW, work)

    @rx.event()
    def back(self) -> None:
        """Return from the preview to the form."""
        self.preview, self._form, self.override_warnings = AbsenceRow(), {}, []

    @rx.event(background=True)
    async def add_absence(self, form: Form) -> None:
        """Enter the absence that the preview shows."""

        async def change(operations: Operations, _: str, form: Form) -> str:
            actor, asked = _actor(operations), asked_in(dict(self._form), get_viewer_zone(self))
            decision = await operations.absences.add(actor, asked, read_confirmed_warnings(self, form))
            return (
                "The absence was saved. "
                f"{build_absence_row(build_decided_absence_overview(decision, actor), get_utc_now()).status}"
            )

        await apply_change(self, CONTROL, form, change)

    @rx.event(background=True)
    async def cover_absence(self, form: Form) -> None:

        async def change(operations: Operations, _: str, form: Form) -> str:
            asked = CoverAsked(person=form["person"] or None, schedule=form["schedule"] or None)
            confirmed = read_confirmed_warnings(self, form)
            absence = (await operations.absences.accept(_actor(operations), form["id"], asked, confirmed)).absence
            cover = absence.covers[-1]
            return (
                f"{cover.person} is now covering for {absence.person} in {cover.schedule or 'all remaining schedules'}."
            )

        await apply_change(self, CONTROL, form, change)

    @rx.event(background=True)
    async def withdraw_cover(self, form: Form) -> None:
        """Decline a request for cover as the viewer, or give their shifts back."""

        async def change(operations: Operations, _: str, form: Form) -> str:
            confirmed = read_confirmed_warnings(self, form)
            decision = await operations.absences.withdraw(_actor(operations), form["id"], None, confirmed)
            return f"You are not covering for {decision.absence.person}, who has been notified."

        await apply_change(self, CONTROL, form, change)

    @rx.event(background=True)
    async def cancel_absence(self, form: Form) -> None:

        async def change(operations: Operations, _: str, form: Form) -> str:
            decision = await operations.absences.cancel(
                _actor(operations), form["id"], read_confirmed_warnings(self, form)
            )
            return f"The absence was cancelled, and {decision.absence.person} has their shifts back."

        await apply_change(self, CONTROL, form, change)


def asked_in(form: Form, zone: tzinfo) -> AbsenceAsked:
    """Return the request that was entered in the form. A day without a time is a whole day in `zone`."""
    answers = read_form_answers(form)
    asked: dict[str, object] = {name: answers[name] for name in ("person", "cover", "reason") if answers[name]}
    for day, clock, moment in (("first_day", "first_time", "starts_at"), ("last_day", "last_time", "ends_at")):
        if answers[clock]:
            asked[moment] = parse_typed_time(f"{answers[day]}T{answers[clock]}", zone)
        else:
            asked[day] = answers[day]
    ask = [name.strip() for name in answers["ask"].split(",") if name.strip()]
    return AbsenceAsked.model_validate(asked | {"ask": ask, "time_zone": str(zone)})


def _actor(operations: Operations) -> Actor:
    return Actor.of(CALLER.get(), operations.notifications.routing)
