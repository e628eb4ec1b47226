"""Stores what a model has looked up in AWS with its incident, so that an exported case can answer the same calls."""

from incident_commander.core.aws.lookups.results import AwsLookup
from incident_commander.core.base import IncidentId, Value
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily

MAX_STORED_LOOKUPS = 90
"""The number of results that an incident keeps, newest first. This covers three investigations with many calls."""


class _Stored(Value):
    lookups: tuple[AwsLookup, ...] = ()


_LOOKUPS = KeyFamily("aws-lookups/{}", _Stored, is_masked=True)


async def store_aws_lookup(database: Database, incident_id: IncidentId, lookup: AwsLookup) -> None:
    """Add a result to those of an incident."""
    async with database.write() as unit:
        lookups = (*await load_lookups(unit, incident_id), lookup)[-MAX_STORED_LOOKUPS:]
        await unit.values.put(_LOOKUPS.of(incident_id), _Stored(lookups=lookups))


async def load_lookups(unit: Unit, incident_id: IncidentId) -> tuple[AwsLookup, ...]:
    """Return the results of an incident, oldest first."""
    return (await unit.values.get(_LOOKUPS.of(incident_id)) or _Stored()).lookups
