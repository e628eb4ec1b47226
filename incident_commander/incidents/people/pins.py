"""Pins items of the Investigate tab to an incident, and unpins them."""

from collections.abc import Collection

from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.pins import Pin
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.event import INSTALLATION, EventKind
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.core.store.repositories.pins import load_pins, save_pins

MAX_PINS = 30
"""The number of items that can be pinned to one incident. They fill about three pages of a postmortem."""


async def pin_item(
    database: Database, incident_id: IncidentId, by: str, summary: TelemetrySummary, item_id: str
) -> None:
    """Store a copy of an item. Nothing changes if it is already pinned.

    Args:
        summary: The part of the incident's summary that the person may read.

    Raises:
        UnknownIncident, NotPossible: There is no such incident or item, or the incident has `MAX_PINS` pins.
    """
    if (item := summary.item(item_id)) is None:
        raise NotPossible("this item is no longer in the incident's data, so it cannot be pinned")
    async with database.write() as unit:
        pins = await load_pins(unit, incident_id, None)
        if any(each.item.id == item_id for each in pins):
            return
        if len(pins) >= MAX_PINS:
            raise NotPossible(f"an incident can have at most {MAX_PINS} pins; unpin another item first")
        await save_pins(unit, incident_id, (*pins, Pin(item=item, by=by, window=summary.window, onset=summary.onset)))
        await _record(unit, "pin.added", incident_id, by, item_id)


async def unpin_item(
    database: Database, incident_id: IncidentId, by: str, item_id: str, within: Collection[str] | None
) -> None:
    """Remove a pin, if it exists and a reader of the services in `within` may see it. Raises UnknownIncident."""
    async with database.write() as unit:
        await unit.incidents.get(incident_id)
        pins = await load_pins(unit, incident_id, None)
        kept = [each for each in pins if each.item.id != item_id or not each.is_readable(within)]
        if len(kept) < len(pins):
            await save_pins(unit, incident_id, kept)
            await _record(unit, "pin.removed", incident_id, by, item_id)


async def _record(unit: Unit, kind: EventKind, incident_id: IncidentId, by: str, item_id: str) -> None:
    """Record who changed a pin. This is an event of the installation, because an incident's events may be public."""
    await record_manual_change(unit, INSTALLATION, kind, by, {"incident_id": incident_id, "item": item_id})
