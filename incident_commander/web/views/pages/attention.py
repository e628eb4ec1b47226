"""Finds the announcement that every page shows: the newest incident or the newest approval request."""

from incident_commander.core.base import Value
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.incident_list import ListingMoment

from ..local_times import Verbatim
from .address import build_incident_href, is_within

_LOOKED_THROUGH = 10


class News(Value):
    """An announcement. A browser shows it only if its `sequence` exceeds that of every earlier announcement."""

    sequence: int = 0
    text: Verbatim = ""
    href: str = ""


async def find_newest_announcement(unit: Unit, moment: ListingMoment, within: tuple[str, ...] | None = None) -> News:
    """Return the most recent announcement that still needs a person's attention."""
    events = (
        *await unit.ledger.recent("incident.opened", _LOOKED_THROUGH),
        *await unit.ledger.recent("approval.requested", _LOOKED_THROUGH),
    )
    for event in sorted(events, key=lambda each: -each.sequence):
        incident, asks = await unit.incidents.get(event.incident_id), event.kind == "approval.requested"
        is_minor = not incident.traits.staffed or incident.severity == "low"
        if incident.ended_at or (incident.status != "awaiting_approval" if asks else is_minor):
            continue
        if await unit.practice.is_quiet(incident.practice_run):
            continue
        if is_within(incident, within) and await unit.incident_list.group_of(incident.id, moment) != "quiet":
            what = "Approval needed" if asks else f"New {incident.severity} incident"
            where = " in the demo" if incident.traits.simulated else ""
            return News(
                sequence=event.sequence, text=f"{what}{where}: {incident.title}", href=build_incident_href(incident.id)
            )
    return News()
