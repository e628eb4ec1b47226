"""Defines the requests that people can make. They are validated in the same way for forms and for the API."""

from typing import Annotated, Self

from pydantic import AfterValidator, Field, StringConstraints, model_validator

from incident_commander.core.access.form_fields import Ahead, Line, Name, Reason, require_non_empty, validate_plain_text
from incident_commander.core.alert import Severity
from incident_commander.core.base import Value
from incident_commander.core.fixes.manual import HintKind
from incident_commander.core.fixes.plan import ActionName, Argument

MAX_NOTE_LENGTH, MAX_POSTMORTEM_LENGTH = 4000, 200_000
MAX_INCIDENTS_PER_COMMAND = 50
"""The maximum number of incidents in one command.

The number is limited because each incident needs its own transaction, and at most 200 silences can exist.
"""


class NoteAsked(Value):
    """A note for the timeline and the postmortem."""

    text: Annotated[
        str,
        StringConstraints(max_length=MAX_NOTE_LENGTH),
        AfterValidator(validate_plain_text),
        AfterValidator(require_non_empty),
    ]


class EditAsked(Value):
    """The fields of an incident to change. `public` controls whether /transparency lists the incident for everyone."""

    title: Name | None = None
    severity: Severity | None = None
    public: bool | None = None


class SnoozeAsked(Value):
    """The time until which the incident sends no notifications. A null value ends the snooze."""

    until: Ahead | None


class PostmortemAsked(Value):
    """An edited postmortem. An empty text restores the generated postmortem.

    Attributes:
        revision: The number of the version that was edited. If it is given and somebody has saved a newer version, the
            request is rejected.
    """

    markdown: Annotated[str, StringConstraints(max_length=MAX_POSTMORTEM_LENGTH), AfterValidator(validate_plain_text)]
    revision: int | None = None


class HintAsked(Value):
    """A hint for the diagnosis.

    `subject` is the name of a service or, for `ignore_change`, the reference of a change.
    """

    kind: HintKind
    subject: Name
    withdraw: bool = False


class UndoAsked(Value):
    """The fix to undo, identified by the digest of its plan."""

    plan: Line
    reason: Reason


class OrderAsked(Value):
    """The action to run: either a proposed plan, identified by its digest, or a catalogue action and its target.

    Attributes:
        shown: The warnings that the person has read. If this is given, even as an empty string, an action of which a
            part cannot be shown runs only if it has the warnings about that. The refusal states them.
    """

    plan: Line = ""
    action: ActionName | None = None
    target: Line = ""
    arguments: dict[str, Argument] = Field(default={}, max_length=20)
    reason: Reason
    shown: str | None = None

    @model_validator(mode="after")
    def _is_one(self) -> Self:
        if bool(self.plan) == bool(self.action) or (self.action and not self.target):
            raise ValueError("give either a plan, or an action with its target")
        return self
