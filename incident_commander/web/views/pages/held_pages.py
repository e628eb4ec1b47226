"""Marks the rows of the incident list whose pages are held back by a step."""

from collections.abc import Sequence

from cachetools import TTLCache

from incident_commander.core.base import IncidentId
from incident_commander.oncall.predictions.upcoming import describe_held_steps

from ..local_times import localise_text_times
from ..operations import Operations
from .incident_row import IncidentSummaryRow

MAX_AGE_SECONDS = 10
"""How long a result is used again. It needs an incident's whole history, and in a storm the list reloads often."""
MAX_CACHED_INCIDENTS = 500
_PAGING_GROUPS = ("needs_you", "working", "low")


class HeldPages:
    """The held steps of the incidents that were listed recently."""

    def __init__(self) -> None:
        self._sentences: TTLCache[tuple[str, str], str] = TTLCache(MAX_CACHED_INCIDENTS, MAX_AGE_SECONDS)

    async def mark(self, operations: Operations, rows: Sequence[IncidentSummaryRow]) -> tuple[IncidentSummaryRow, ...]:
        """Return the rows, with `held` set where a step waits."""
        marked = []
        for row in rows:
            is_paging = row.group in _PAGING_GROUPS and not row.practice
            held = await self._describe(operations, row) if is_paging else ""
            marked.append(row.updated({"held": localise_text_times(held, operations.database.now())}) if held else row)
        return tuple(marked)

    async def _describe(self, operations: Operations, row: IncidentSummaryRow) -> str:
        key = row.id, row.severity  # a rise in severity ends a wait
        if (held := self._sentences.get(key)) is None:
            steps = await describe_held_steps(operations.database, operations.notifications.routing, IncidentId(row.id))
            held = self._sentences[key] = " ".join(steps)
        return held
