"""The event handlers for bulk commands. The selection itself exists only in the browser."""

import reflex as rx
from reflex.event import EventSpec

from incident_commander.web.ui.operator import CALLER, TOAST, Form, OperatorState, handle_form
from incident_commander.web.views.operations import Operations

from .commands import run_bulk_command

BULK = f"{TOAST}bulk-"
"""The name prefix of the controls for bulk commands. The command's name is appended to the prefix."""


class BulkState(OperatorState):
    """The result of one viewer's last bulk command.

    Attributes:
        finished: The incidents that the command changed. The browser removes them from the selection.
        commands: The number of commands so far. The browser uses it to update the selection once for each command.
        undoable: Equal to `done` while the confirmation message has an Undo button.
        partial: Equal to `done` while the confirmation message lists incidents that were skipped.
    """

    finished: list[str] = []
    commands: int = 0
    undoable: int = 0
    partial: int = -1
    _undo: Form = {}

    @handle_form(lambda form: BULK + form["do"][:40])
    async def run(self, operations: Operations, by: str, form: Form) -> str:
        """Run the submitted command on each incident that the form lists."""
        result = await run_bulk_command(operations, CALLER.get(), form)
        async with self:
            self.about, self.finished, self._undo = result.about, result.done, result.undo
            self.commands += 1
            self.undoable = self.done + 1 if result.undo else 0
            self.partial = self.done + 1 if result.is_partial else -1
        return result.notice

    @rx.event()
    def undo(self, number: int) -> EventSpec | None:
        """Undo the last command, if `number` identifies the confirmation message that is still being shown."""
        if not (self.notice and self.undoable and number == self.undoable == self.done):
            return None
        self.undoable = 0
        return BulkState.event_handlers["run"]({**self._undo})
