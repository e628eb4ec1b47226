"""Defines the fixes that a model writes itself, and the review that a person reads before one of them runs.

The text is stored once, as the event `fix.written`. A plan names it only by its digest, so whatever shows or sends a
plan cannot reveal the text, and an approval of the plan is an approval of exactly that text.
"""

from difflib import unified_diff
from typing import Literal

from pydantic import Field

from ..base import Digest, IncidentId, ServiceName, Value
from ..event import EventKind
from ..hosts import CommandLimits
from ..llm.investigation import Citation
from .plan import HostStep, Plan
from .possible_fixes import MeasuredFact

WRITTEN_FIX_EVENTS: tuple[EventKind, ...] = ("fix.written", "fix.reviewed")
MAX_SCRIPT_LINES = 10
MAX_SCRIPT_CHARACTERS = 1000
"""A reviewer must be able to judge all of a command at once, also on a phone."""
BorrowedSource = Literal["log", "alert", "runbook"]


class TextEdit(Value):
    """One change of a patch. The whole lines `before`, which the file has exactly once, become the lines `after`.

    If `before` is empty, the lines are added at the end of the file.
    """

    path: str
    before: tuple[str, ...]
    after: tuple[str, ...]

    @property
    def diff_lines(self) -> list[str]:
        """A line with the path, followed by all lines of the edit, each of which begins with `-`, `+` or a space."""
        lines = list(unified_diff(self.before, self.after, n=len(self.before), lineterm=""))
        return [f"@@ {self.path}", *lines[3:]]  # The first three name the files and the line numbers.


class WrittenFix(Value):
    """A patch or a command. The model writes only its `edits` or its `script`. This is the payload of `fix.written`.

    Attributes:
        kind: `copy` is a command that nothing here may run, so that a person can only copy it.
        units: Where it runs. A command has one unit, and so has a copy if its host is known.
        limits: The user and the limits of a command, as its host reported them. They are None for the other kinds.
        occurrence: The sequence number of the event that last reopened the incident, or 0. A text runs at most once, so
            this makes it another fix when the fault comes back.
    """

    incident_id: IncidentId
    kind: Literal["patch", "command", "copy"]
    target: ServiceName
    units: tuple[HostStep, ...] = ()
    limits: CommandLimits | None = None
    edits: tuple[TextEdit, ...] = ()
    script: str = ""
    occurrence: int = Field(default=0, exclude_if=lambda sequence: not sequence)

    @property
    def text(self) -> str:
        """Everything that the model wrote: the script, or the edits as a diff."""
        return self.script or "\n".join(line for edit in self.edits for line in edit.diff_lines)


class OfferedBlank(Value):
    """A place for which a model may write a fix. Its `fix` and its `plan` lack only the text.

    Attributes:
        description: Where the text would run, with which rights, and what it may touch.
        relieved: The services whose alerts and metrics can show that the fix worked.
        symptoms: The evidence for a fix in this place. The model must cite one of them.
        facts: Those symptoms, and whatever else was measured about the target.
    """

    fix: WrittenFix
    description: str
    plan: Plan
    relieved: tuple[ServiceName, ...]
    symptoms: tuple[MeasuredFact, ...]
    facts: tuple[MeasuredFact, ...]


class BorrowedText(Value):
    """A command, a URL or an address in a fix that somebody else could have planted.

    Attributes:
        start, end: Its place in `WrittenFix.text`.
        source: Where it also appears.
    """

    start: int
    end: int
    source: BorrowedSource


class WrittenFixReview(Value):
    """What a reviewer needs besides the text. This is the payload of `fix.reviewed`, without which nothing is offered.

    Attributes:
        fix: The digest of the `WrittenFix`.
        plan: Its checks and, unless it is a copy, its action.
        number: The model's investigation that wrote it. None if it is remembered, because it has worked before.
        evidence: The measured facts that qualify it.
        rests_on_logs: Whether only log lines point to its target.
        warnings: What code has found in the text, such as that it runs something that it downloads.
        advice: What a second request to the model says the text does and can destroy. Empty if it gave no answer.
        history: A sentence about each earlier time that it ran or was denied.
    """

    fix: Digest
    plan: Plan
    number: int | None
    evidence: tuple[Citation, ...] = ()
    rests_on_logs: bool = False
    borrowed: tuple[BorrowedText, ...] = ()
    warnings: tuple[str, ...] = ()
    advice: str = ""
    history: tuple[str, ...] = ()
