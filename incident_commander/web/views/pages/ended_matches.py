"""Caches which ended incidents match a search or the Mine filter.

A list is computed again after every commit, but most commits change only open incidents.
"""

from dataclasses import dataclass, field, replace

from cachetools import TTLCache

from incident_commander.core.incident import Incident
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.incident_list import Filters, ListingMoment, Sorting

MAX_CACHED_FILTERS = 100
MAX_AGE_SECONDS = 60
"""How long a change without an event can go unnoticed, such as an incident becoming too old for the chosen period."""


@dataclass(slots=True)
class EndedMatches:
    """The number of ended incidents that match some filters, and the pages of them that have been read."""

    filters: Filters
    count: int
    _pages: dict[tuple[Sorting, int, int], list[Incident]] = field(default_factory=dict)

    async def read_page(
        self, unit: Unit, moment: ListingMoment, sorting: Sorting, limit: int, offset: int
    ) -> list[Incident]:
        """Return a page like `IncidentList.page`."""
        key = sorting, limit, offset
        if key not in self._pages:
            self._pages[key] = await unit.incident_list.page(self.filters, moment, "over", sorting, limit, offset)
        return self._pages[key]


@dataclass(slots=True)
class _Entry:
    """Matches, with the ledger's length and the number of all ended incidents when they were last known to be right."""

    matches: EndedMatches
    sequence: int
    all_ended: int


class EndedMatchesCache:
    """Provides the matches among ended incidents. All viewers with the same filters and access share them."""

    def __init__(self) -> None:
        self._entries = TTLCache[Filters, _Entry](MAX_CACHED_FILTERS, MAX_AGE_SECONDS)

    async def find(self, unit: Unit, filters: Filters) -> EndedMatches:
        """Return the matches. History is read again only if an ended incident has changed, or they have expired."""
        if not filters.scans_history:
            return EndedMatches(filters, await unit.incident_list.count_ended(filters))
        key = replace(filters, since=filters.since and filters.since.replace(second=0, microsecond=0))
        sequence = await unit.ledger.find_last_sequence()
        # This number reveals the incidents that were reopened or archived.
        all_ended = await unit.incident_list.count_ended(Filters(practice=filters.practice))
        entry = self._entries.get(key)
        if entry and entry.all_ended == all_ended and not await unit.incident_list.has_ended_changed(entry.sequence):
            entry.sequence = sequence
            return entry.matches
        matches = EndedMatches(filters, await unit.incident_list.count_ended(filters))
        self._entries[key] = _Entry(matches, sequence, all_ended)
        return matches
