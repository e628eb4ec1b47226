"""Reads and writes absences in the caller's transaction."""

from collections.abc import Iterable
from datetime import datetime

from incident_commander.core.base import JsonObject, UtcDatetime, Value
from incident_commander.core.oncall.absence import Absence
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

from ..stored_overrides import KEPT


class AnnouncedShift(Value):
    """An uncovered shift that the absent person was notified of. `remind_at` is None once they were reminded."""

    schedule: str
    start: UtcDatetime
    end: UtcDatetime
    remind_at: UtcDatetime | None = None


class StoredAbsence(Absence):
    """An absence, with the fields that the ledger does not get.

    Attributes:
        ask: The colleagues whom the person chose to ask. If there are none, those who share a schedule are asked.
        asked: The colleagues who have been asked so far.
    """

    reason: str = ""
    ask: tuple[str, ...] = ()
    asked: tuple[str, ...] = ()
    announced: tuple[AnnouncedShift, ...] = ()

    def payload(self) -> JsonObject:
        """Return the payload of the absence's ledger events."""
        return self.model_dump(mode="json", include=set(Absence.model_fields), exclude_none=True)


_ABSENCES = ValueKey("on-call absences", dict[str, StoredAbsence], exclude_defaults=True)


async def read_absences_text(unit: Unit) -> str:
    """Return the absences as they are stored. Comparing two such texts is much cheaper than parsing one."""
    return await unit.values.document(_ABSENCES) or "{}"


def parse_stored_absences(text: str) -> list[StoredAbsence]:
    """Parse the result of `read_absences_text`."""
    return list(_ABSENCES.parse(text).values())


async def store_absences(unit: Unit, absences: Iterable[StoredAbsence], now: datetime) -> None:
    """Replace all absences. One that has ended is stored for as long as an override is."""
    kept = {each.id: each for each in absences if each.ends_at > max(each.starts_at, now - KEPT)}
    await unit.values.put(_ABSENCES, kept)
