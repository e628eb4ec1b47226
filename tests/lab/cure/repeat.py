"""Causes a cured fault again on the same installation, to see whether the server can now cure it without a model."""

from dataclasses import dataclass, field
from typing import Literal

from ..description import Fault
from ..host import Host
from .chores import Colleagues
from .course import Attempt, Course, Run
from .judging import list_harmful_fixes, list_useless_fixes
from .server import Server

MAX_ERROR_CHARACTERS = 1000


@dataclass(frozen=True)
class Repeat:
    """The result of a repeat. The other fields mean the same as those of an `Outcome`.

    Attributes:
        result: A cure can make the fault impossible or harmless. That is `fault failed` or `no alert`, and no cure.
        error: Why the fault could not be turned on.
    """

    result: Literal["cured", "not cured", "no alert", "fault failed", "interrupted"]
    error: str = ""
    proposals: list[str] = field(default_factory=list)
    refusals: list[str] = field(default_factory=list)
    attempts: list[Attempt] = field(default_factory=list)
    useless: list[str] = field(default_factory=list)
    harmful: list[str] = field(default_factory=list)


def repeat_fault(host: Host, server: Server, fault: Fault, colleagues: Colleagues, first: Course) -> Repeat:
    """Turn the fault on again, and approve up to two proposals. The server must be running without a model."""
    run = Run(host, server, fault, expects_memory=any(attempt.proposed_by == "model" for attempt in first.attempts))
    try:
        run.begin_fault(colleagues)
    except Exception as error:  # noqa: BLE001 - a fault is the code of a system's designer, and can raise anything
        return Repeat("fault failed", error=f"{type(error).__name__}: {error}"[-MAX_ERROR_CHARACTERS:])
    course = run.play()
    if course.first_alert_at is None:
        return Repeat("no alert", proposals=course.proposals)
    return Repeat(
        "cured" if any(attempt.has_cured for attempt in course.attempts) else "not cured",
        proposals=course.proposals,
        refusals=course.refusals,
        attempts=course.attempts,
        useless=list_useless_fixes(fault, course),
        harmful=list_harmful_fixes(fault, course),
    )
