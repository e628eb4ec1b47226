"""The event handlers for incident commands and for repeating a vote."""

import contextlib

import reflex as rx
from reflex.event import EventSpec

from incident_commander.core.base import IncidentId
from incident_commander.core.store import UnknownIncident
from incident_commander.web.ui.operator import CALLER, TOAST, OperatorState, handle_form, run_control
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.recording.what_if import TriedRow, build_tried_variant_row

from ...operator import Form
from .commands import run_incident_command


class PeopleState(OperatorState):
    """The state of an operator's commands.

    `undoable` equals `done` while a confirmation with an Undo button is shown.
    """

    undoable: int = 0
    _undo: Form = {}

    @rx.event(background=True)
    async def command(self, form: Form) -> None:
        """Run the command that is specified in the form."""

        async def work(operations: Operations, by: str) -> str:
            title = await _title(operations, str(form.get("incident") or "")[:200])
            async with self:
                self.undoable, self.about = 0, title
            caller = CALLER.get()
            services, readable = caller.rights.within("respond"), caller.rights.within("read")
            done = await run_incident_command(operations, by, form, services, readable, caller.log_access)
            if done.undo is not None:
                async with self:
                    self.undoable, self._undo = self.done + 1, {**form, **done.undo}
            return done.notice

        await run_control(self, TOAST + str(form.get("do"))[:40], work)

    @rx.event()
    def undo(self, number: int) -> EventSpec | None:
        """Undo the last command, if `number` identifies the confirmation message that is still being shown."""
        if not (self.notice and self.undoable and number == self.undoable == self.done):
            return None
        self.undoable = 0
        return PeopleState.event_handlers["command"]({**self._undo})


async def _title(operations: Operations, name: str) -> str:
    """Return the title of an incident.

    Return an empty string if the incident does not exist or the caller may not read it.
    """
    with contextlib.suppress(UnknownIncident):
        async with operations.database.read() as unit:
            incident = await unit.incidents.get(IncidentId(name if name.isprintable() else ""))
        return incident.title if CALLER.get().rights.has("read", incident.established_services) else ""
    return ""


class InquiryState(OperatorState):
    """The result of the viewer's most recent vote replay, and the incident that the vote belongs to."""

    repeated: str = ""
    variants: list[TriedRow] = []

    @handle_form("what-if")
    async def repeat_vote(self, operations: Operations, by: str, form: Form) -> str:
        """Repeat the last vote several times, each time without one agent or one kind of telemetry.

        Only operators may repeat a vote, because doing so queries the telemetry sources.
        """
        incident = IncidentId(form["incident"][:200])
        found, differs = await operations.stored_votes.repeat(incident)
        async with self:
            self.repeated = incident
            self.variants = [build_tried_variant_row(variant) for variant in found]
        return f"{sum(each.flips for each in found)} of {len(found) - 1} variations change the decision. {differs}"
