"""Stores the pins of incidents.

A pin's content is kept out of the ledger, because notifications, exports, public pages, issues and the input of models
are all computed from it. The content therefore reaches only the code that loads it here, for a particular reader.
"""

from collections.abc import Collection, Iterable

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.diagnosis.pins import Pin

from ..database import Unit
from ..keys import KeyFamily


class _Stored(Value):
    pins: tuple[Pin, ...] = ()


_PINS = KeyFamily("pins/{}", _Stored, is_masked=True)


async def load_pins(unit: Unit, incident_id: IncidentId, within: Collection[str] | None) -> tuple[Pin, ...]:
    """Return the pins that a reader of the services in `within` may see, oldest item first. None means all services."""
    stored = await unit.values.get(_PINS.of(incident_id)) or _Stored()
    return tuple(sorted((each for each in stored.pins if each.is_readable(within)), key=lambda each: each.at))


async def save_pins(unit: Unit, incident_id: IncidentId, pins: Iterable[Pin]) -> None:
    """Replace all pins of an incident, and redraw its page. Raises UnknownIncident."""
    await unit.incidents.update(await unit.incidents.get(incident_id))
    await unit.values.put(_PINS.of(incident_id), _Stored(pins=tuple(pins)))


async def copy_pins(unit: Unit, source: IncidentId, target: IncidentId) -> None:
    """Add the pins of one incident to those of another. If both have pinned an item, the target keeps its own pin."""
    if copied := await load_pins(unit, source, None):
        pins = {each.item.id: each for each in (*copied, *await load_pins(unit, target, None))}
        await save_pins(unit, target, pins.values())
