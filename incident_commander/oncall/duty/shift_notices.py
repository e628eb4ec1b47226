"""Tells people that their shifts have changed.

A notice is stored in the transaction that stores the change. The leader sends it once it has loaded that change, so
that it also reaches a person whom the change adds.
"""

from collections.abc import Iterable, Mapping
from datetime import datetime
from zoneinfo import ZoneInfo

from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import AnyText, ValueKey
from incident_commander.core.utilities.grouping import group_pairs

from ..schedules.wording import format_schedule_period
from ..service import Notifications
from .changes import ShiftChange

MAX_LISTED = 10
"""How many changed shifts a notice lists. The rest are only counted."""
MAX_SENT_AT_ONCE = 50
"""How many people are told in one transaction, so that a large import does not delay pages."""

_WAITING = ValueKey("on-call shift notices", dict[str, AnyText])
_SUBJECT = "Your on-call shifts have changed"


def write_shift_notices(cause: str, changes: Iterable[ShiftChange], now: datetime) -> dict[str, str]:
    """Return a text for each person who gains or loses a shift. `cause` is a sentence that says who changed what."""
    own = group_pairs((person, change) for change in changes for person in set(change.before) ^ set(change.after))
    notices = {}
    for person, listed in own.items():
        more = [f"- and {len(listed) - MAX_LISTED:,} more"] if len(listed) > MAX_LISTED else []
        notices[person] = "\n".join((cause, *(_line(person, each, now) for each in listed[:MAX_LISTED]), *more))
    return notices


async def store_shift_notices(unit: Unit, notices: Mapping[str, str]) -> None:
    """Store a text for each person, after any that they have not been sent yet."""
    if notices:
        waiting = await unit.values.get(_WAITING) or {}
        for person, text in notices.items():
            waiting[person] = f"{waiting[person]}\n\n{text}" if person in waiting else text
        await unit.values.put(_WAITING, waiting)


async def send_shift_notices(database: Database, notifications: Notifications) -> None:
    """Queue some of the stored notices. Those for people who are no longer in the routes are dropped."""
    async with database.read() as unit:
        seen = await unit.values.get(_WAITING)
    if not seen:
        return
    await notifications.load_saved_routes()
    async with database.write() as unit:
        waiting = await unit.values.get(_WAITING) or {}
        for person in [person for person in waiting if person in seen][:MAX_SENT_AT_ONCE]:
            await notifications.tell(unit, [person], _SUBJECT, f"{waiting.pop(person)}\n\n{notifications.page}/on-call")
        await unit.values.put(_WAITING, waiting)


def _line(person: str, change: ShiftChange, now: datetime) -> str:
    period = format_schedule_period(change.start, change.end, ZoneInfo(change.time_zone), now)
    return f"- You are {'' if person in change.after else 'no longer '}on call for {change.schedule} {period}."
