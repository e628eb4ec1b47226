"""Manages the heartbeats of one Opsgenie API key and records their pings.

`alerts/heartbeats.py` detects when the pings stop.
"""

from dataclasses import dataclass, replace
from datetime import timedelta

from pydantic import ValidationError

from incident_commander.core.base import Digest, JsonObject
from incident_commander.core.store import Database, Heartbeat, Unit

from ..grouping.events import GroupingContext
from ..grouping.placement import AlertPlacement, find_firing_alert
from ..heartbeats import is_regular
from ..intake import Intake
from ..parsing.bad_alert import BadAlert
from .alerts import belongs_to_api_key, format_integration_name
from .definitions import (
    Definition,
    build_stored_heartbeat_alert,
    compute_heartbeat_fingerprint,
    read_heartbeat_definition,
)
from .imported_heartbeats import load_imported_heartbeats

MAX_HEARTBEATS = 1000
"""The maximum number of heartbeats per API key. A limit is needed because all heartbeats are read every few seconds,
and every ping with a new name creates a heartbeat.
"""


@dataclass(frozen=True, slots=True)
class OwnHeartbeats:
    """The heartbeats of one API key. Methods raise BadAlert if they are given invalid fields.

    Attributes:
        key: The SHA-256 of the key.
    """

    intake: Intake
    database: Database
    key: Digest

    async def all(self) -> list[Heartbeat]:
        """Return all heartbeats of this API key, in no particular order."""
        async with self.database.read() as unit:
            listed = await unit.heartbeats.containing(format_integration_name(self.key))
        return [each for each in listed if belongs_to_api_key(each.alert, self.key) and read_heartbeat_definition(each)]

    async def find(self, name: str) -> Heartbeat | None:
        """Return the heartbeat with the given name, or None if it has never been defined or pinged."""
        async with self.database.read() as unit:
            return await self._find(unit, name)

    async def ping(self, name: str) -> Heartbeat:
        """Record a ping, which resolves the heartbeat's alert.

        An unknown name creates a heartbeat: with the imported definition of that name, or else with no interval.
        """
        async with self.intake.transaction() as (unit, context):
            known = await self._find_or_adopt(unit, name, context)
            known = known or await self._new(unit, _read({"name": name}), context)
            return await record_ping(unit, known, context)

    async def define(self, name: str, fields: JsonObject, *, add: bool) -> Heartbeat | None:
        """Update the fields of a heartbeat.

        If it does not exist, create it when `add` is true, and return None otherwise.
        """
        given: JsonObject = {field: value for field, value in fields.items() if value is not None}
        given["name"] = name
        async with self.intake.transaction() as (unit, context):
            known = await (self._find(unit, name) if add else self._find_or_adopt(unit, name, context))
            if known is None or (before := read_heartbeat_definition(known)) is None:
                return await _expect(unit, await self._new(unit, _read(given), context), context) if add else None
            definition = _read(before.model_dump(by_alias=True) | given)
            changed = replace(known, alert=build_stored_heartbeat_alert(definition, self.key, context.now))
            if definition.enabled == before.enabled:
                await unit.heartbeats.save(changed)
                return changed
            return await _expect(unit, replace(changed, last_at=context.now), context)

    async def delete(self, name: str) -> bool:
        """Delete a heartbeat and resolve its alert. Return whether the heartbeat existed."""
        async with self.intake.transaction() as (unit, context):
            if (known := await self._find(unit, name)) is not None:
                await _expect(unit, known, context)
                await unit.heartbeats.delete(known.alert.fingerprint)
        return known is not None

    async def _find(self, unit: Unit, name: str) -> Heartbeat | None:
        known = await unit.heartbeats.find(compute_heartbeat_fingerprint(self.key, name))
        return known if known and read_heartbeat_definition(known) else None

    async def _find_or_adopt(self, unit: Unit, name: str, context: GroupingContext) -> Heartbeat | None:
        """Return the key's heartbeat, or else a new one from the imported definition with that name, if any."""
        if known := await self._find(unit, name):
            return known
        imported = (await load_imported_heartbeats(unit)).get(name.strip())
        return await self._new(unit, imported.definition, context) if imported else None

    async def _new(self, unit: Unit, definition: Definition, context: GroupingContext) -> Heartbeat:
        if await unit.heartbeats.count_containing(format_integration_name(self.key)) >= MAX_HEARTBEATS:
            problem = f"this API key already has {MAX_HEARTBEATS} heartbeats"
            raise BadAlert("name", definition.name, problem, "delete some of them, or use another key")
        now = context.now
        return Heartbeat(
            build_stored_heartbeat_alert(definition, self.key, now), 0, now, now, timedelta(), missing=False
        )


async def record_ping(unit: Unit, known: Heartbeat, context: GroupingContext) -> Heartbeat:
    """Store a heartbeat with one more ping, and resolve its alert."""
    # An outage must not count as the usual pause, or the next one would be noticed late.
    is_usual = known.received > 0 and not (known.missing and is_regular(known))
    pause = max(known.longest_pause, context.now - known.last_at) if is_usual else known.longest_pause
    pinged = replace(known, received=known.received + 1, last_at=context.now, longest_pause=pause)
    return await _expect(unit, pinged, context)


async def _expect(unit: Unit, heartbeat: Heartbeat, context: GroupingContext) -> Heartbeat:
    """Mark a heartbeat as no longer missing, and resolve its alert."""
    if heartbeat.missing and (firing := await find_firing_alert(unit, heartbeat.alert.fingerprint)):
        ended = {"status": "resolved", "ends_at": context.now, "received_at": context.now}
        await AlertPlacement(unit, context).place(firing.alert.updated(ended))
    expected = replace(heartbeat, missing=False)
    await unit.heartbeats.save(expected)
    return expected


def _read(fields: JsonObject) -> Definition:
    try:
        return Definition.model_validate(fields)
    except ValidationError as error:
        first = error.errors()[0]
        field = str(first["loc"][0]) if first["loc"] else "body"
        raise BadAlert(field, first["input"], first["msg"], "correct it and send the request again") from error
