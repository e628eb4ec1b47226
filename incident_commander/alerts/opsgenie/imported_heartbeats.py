"""Stores the heartbeats that were imported from another on-call tool, until their jobs ping this server.

A heartbeat belongs to the API key that pings it, which an import does not know. An import therefore stores only
definitions. A key's first ping with such a name creates a heartbeat from the definition.
"""

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime

from incident_commander.core.base import Fingerprint, Value
from incident_commander.core.event import INSTALLATION
from incident_commander.core.privacy.needed_secrets import hide_texts
from incident_commander.core.store import Heartbeat, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.utilities.grouping import group_pairs

from .definitions import DEFINITION, Definition, read_heartbeat_definition


class ImportedHeartbeat(Value):
    """The definition of a heartbeat, and the name of the tool that it came from."""

    tool: str
    definition: Definition


IMPORTED_HEARTBEATS = ValueKey("imported heartbeats", dict[str, ImportedHeartbeat], by_alias=True, hide=hide_texts)


async def load_imported_heartbeats(unit: Unit) -> dict[str, ImportedHeartbeat]:
    """Return the imported definitions by name."""
    return await unit.values.get(IMPORTED_HEARTBEATS) or {}


async def store_imported_heartbeats(unit: Unit, imported: Mapping[str, ImportedHeartbeat]) -> None:
    """Replace the imported definitions.

    A heartbeat whose definition is changed or removed is deleted, but only if it is paused and unedited. Its
    job's next ping creates it again.
    """
    before, pinged = await load_imported_heartbeats(unit), await load_heartbeats_by_name(unit)
    for name, old in before.items():
        for heartbeat in pinged.get(name, ()):
            is_unused = not old.definition.enabled and read_heartbeat_definition(heartbeat) == old.definition
            if is_unused and imported.get(name) != old:
                await unit.heartbeats.delete(heartbeat.alert.fingerprint)
    await unit.values.put(IMPORTED_HEARTBEATS, dict(imported))


async def load_heartbeats_by_name(unit: Unit) -> dict[str, list[Heartbeat]]:
    """Return the heartbeats of all API keys. Several keys can use the same name."""
    heartbeats = await unit.heartbeats.containing(DEFINITION)
    return group_pairs(
        (definition.name, heartbeat) for heartbeat in heartbeats if (definition := read_heartbeat_definition(heartbeat))
    )


async def resume_heartbeat(unit: Unit, fingerprint: Fingerprint, minutes: int, by: str, now: datetime) -> Definition:
    """Resume a paused heartbeat with an imported name. Its interval of `minutes` starts now.

    Raises:
        ValueError: There is no such heartbeat, or the interval is out of range.
    """
    heartbeat = await unit.heartbeats.find(fingerprint)
    paused = read_heartbeat_definition(heartbeat) if heartbeat else None
    if heartbeat is None or paused is None or paused.enabled or paused.name not in await load_imported_heartbeats(unit):
        raise ValueError("this heartbeat was deleted, or has already been resumed")
    is_same = paused.period is not None and paused.period.total_seconds() == 60 * minutes
    interval = {} if is_same else {"interval": minutes, "intervalUnit": "minutes"}
    resumed = Definition.model_validate(paused.model_dump(by_alias=True) | interval | {"enabled": True})
    annotations = heartbeat.alert.annotations | {DEFINITION: resumed.model_dump_json(by_alias=True)}
    alert = heartbeat.alert.updated({"annotations": annotations})
    await unit.heartbeats.save(replace(heartbeat, alert=alert, last_at=now))
    await record_manual_change(unit, INSTALLATION, "heartbeat.resumed", by, {"name": resumed.name, "minutes": minutes})
    return resumed
