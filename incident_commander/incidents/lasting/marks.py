"""Stores which verified fixes are still being followed, so that this goes on after a restart."""

from datetime import datetime

from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.fixes.steps import build_step_key
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey
from incident_commander.core.story.approval import find_approval
from incident_commander.core.story.fix_run import FixRun


class FollowMark(Value):
    """A fix that is being followed.

    Attributes:
        keys: The idempotency key of each of its steps.
        approver: Who approved or ordered it. Empty if it ran automatically.
        scope: The scope of its incident, which tells resources of the same name apart.
        item: The ID of its follow-up. Empty until that has been created.
        replacement, replaced_at: The evidence that other values replaced the fix, and when it was first read.
        in_code_at: When the tool's evidence showed that the code has it. It is then read only if its alerts return.
    """

    incident_id: IncidentId
    service: str
    keys: tuple[str, ...]
    approver: str
    verified_at: UtcDatetime
    scope: dict[str, str] = {}
    item: str = ""
    replacement: str = ""
    replaced_at: UtcDatetime | None = None
    in_code_at: UtcDatetime | None = None

    @property
    def key(self) -> ValueKey[FollowMark]:
        """Where the mark is stored. The key of a step begins with its incident's ID, so both are archived together."""
        return MARKS.of(self.keys[0])


MARKS = KeyFamily("followed-fix/{}", FollowMark)


async def list_marks(unit: Unit) -> list[FollowMark]:
    """Return the fixes that are being followed."""
    names = await unit.values.names(MARKS.prefix)
    return [mark for name in names if (mark := await unit.values.get(MARKS.with_name(name)))]


async def start_following(unit: Unit, run: FixRun, at: datetime) -> None:
    """Note that a fix has been verified. Whether it needs a follow-up is found out later, because that reads it."""
    key, approval = str(run.request.payload["idempotency_key"]), find_approval(run)
    mark = FollowMark(
        incident_id=run.request.incident_id,
        service=run.plan.listed_targets[0],
        keys=tuple(build_step_key(key, position) for position in range(len(run.plan.all_steps))),
        approver=approval.by if approval else "",
        verified_at=at,
        scope=run.since.incident.scope,
    )
    await unit.values.put(mark.key, mark)
