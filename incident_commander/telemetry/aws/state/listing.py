"""Lists all resources of an account and region, and reads the details that are due."""

import asyncio
from dataclasses import replace
from datetime import UTC, datetime

from ....aws import AwsError
from ....domain.base import utc_now
from .documents import Calls, Entry, with_edits
from .kinds import Kind, kinds
from .survey import Survey

_NEVER = datetime.min.replace(tzinfo=UTC)
_AT_ONCE = 24


async def surveyed(earlier: Survey, calls: Calls) -> Survey:
    """Return a new survey, with the settings that changed since the earlier one. Failures are noted in `calls`.

    If a type of resource cannot be listed, its earlier resources are kept.
    """
    read = earlier.read

    async def listed(kind: Kind) -> list[Entry]:
        try:
            items, now = await calls.listed(kind), utc_now()
        except AwsError as error:
            calls.failed.setdefault(error.call, error)
            return earlier.of(kind.key)
        return [Entry(kind, item, now, is_listed=True) for item in items]

    def continued(new: Entry) -> Entry:
        old = earlier.entries.get(read.text(new.kind.id, new.document))
        return with_edits(old, replace(new, parts=old.parts, edits=old.edits), read) if old and old.is_listed else new

    found = await asyncio.gather(*(listed(kind) for kind in kinds().values() if kind.listing))
    survey = await asyncio.to_thread(lambda: Survey(read, (continued(each) for some in found for each in some)))
    known = list(survey.entries)
    await _describe(survey, known, calls, share=2 / 3)
    await asyncio.to_thread(lambda: [survey.links(id) for id in known])  # this adds roles and parameter groups
    others = list(survey.entries)[len(known) :]
    for id in others:
        if (old := earlier.entries.get(id)) and not old.is_listed:
            survey.put(old, id)
    await _describe(survey, [*others, *known], calls, share=1.0)
    return survey


async def _describe(survey: Survey, ids: list[str], calls: Calls, share: float) -> None:
    """Read details until a share of the remaining budget is spent, starting with those that were read longest ago."""
    due = {id: at for id in ids if (at := calls.due_since(survey.entries[id], _NEVER))}
    ordered, reserve = sorted(due, key=due.__getitem__), calls.left * (1 - share)
    for first in range(0, len(ordered), _AT_ONCE):
        if calls.left <= reserve:
            return
        some = ordered[first : first + _AT_ONCE]
        entries = await asyncio.gather(*(calls.described(survey.entries[id], is_regular=True) for id in some))
        for id, entry in zip(some, entries, strict=True):
            survey.put(entry, id)
