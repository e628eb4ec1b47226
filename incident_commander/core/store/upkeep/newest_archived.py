"""Finds the newest event that has been archived, without reading every record of an archive.

Any record can contain that event, because incidents are archived in the order in which they began.
"""

from incident_commander.core.base import Value

from ..database import Database, Unit
from ..keys import ValueKey


class _NewestArchived(Value):
    """The sequence number of the newest archived event, according to the records up to `last_record`."""

    event: int = 0
    last_record: int = 0


_NEWEST = ValueKey("newest archived event", _NewestArchived)


async def find_newest_archived_event(unit: Unit) -> int:
    """Return the sequence number of the newest event that has been archived, or 0 if there is none."""
    return (await _read(unit)).event


async def store_newest_archived_event(database: Database) -> None:
    """Store the result of `find_newest_archived_event`, so that it has to read only the records that follow."""
    async with database.read() as unit:
        newest = await _read(unit)
    async with database.write() as unit:
        await unit.values.put(_NEWEST, newest)


async def _read(unit: Unit) -> _NewestArchived:
    stored = await unit.values.get(_NEWEST) or _NewestArchived()
    ends = [gap.last for record in await unit.ledger.archives(stored.last_record) for gap in record.gaps]
    last_record = await unit.ledger.last_of_kinds(("incidents.archived",))
    return _NewestArchived(event=max([stored.event, *ends]), last_record=last_record)
