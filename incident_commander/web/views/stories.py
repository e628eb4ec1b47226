"""Loads the stories of many incidents for one reader, and builds only those that have changed."""

from collections.abc import Hashable, Sequence

from cachetools import LRUCache

from incident_commander.core.base import IncidentId
from incident_commander.core.incident import Incident
from incident_commander.core.privacy.log_access import get_current_log_access
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.story import STORY_EVENTS, Story, build_story
from incident_commander.core.utilities.grouping import group_by

from .limited import Within, redact_record

MAX_CACHED_STORIES = 4096
"""Enough for a few pages of incidents for each of dozens of roles. A story takes a few kilobytes."""
MAX_INCIDENTS_PER_QUERY = 100
"""Limits the number of events that are in memory at once, and the number of parameters in a query."""

_stories: LRUCache[Hashable, Story] = LRUCache(MAX_CACHED_STORIES)


async def load_stories(
    unit: Unit, incidents: Sequence[Incident], within: Within, *, is_signed_in: bool = False
) -> dict[IncidentId, Story]:
    """Return the story of each incident, as a reader who may read the services in `within` is allowed to see it."""
    stories: dict[IncidentId, Story] = {}
    for start in range(0, len(incidents), MAX_INCIDENTS_PER_QUERY):
        stories |= await _load_batch(unit, incidents[start : start + MAX_INCIDENTS_PER_QUERY], within, is_signed_in)
    return stories


async def _load_batch(
    unit: Unit, incidents: Sequence[Incident], within: Within, is_signed_in: bool
) -> dict[IncidentId, Story]:
    reader = None if within is None else tuple(within), is_signed_in, get_current_log_access()
    # An event's hash covers all earlier events, so it stands for everything that a story is built from.
    hashes = await unit.ledger.find_newest_hashes([incident.id for incident in incidents], STORY_EVENTS)
    keys = {incident.id: (hashes.get(incident.id), incident.model_dump_json(), reader) for incident in incidents}
    stories = {incident_id: _stories[key] for incident_id, key in keys.items() if key in _stories}
    changed = [incident for incident in incidents if incident.id not in stories]
    events = await unit.ledger.of_incidents([incident.id for incident in changed], STORY_EVENTS) if changed else ()
    by_incident = group_by(events, lambda event: event.incident_id)
    for incident in changed:
        unredacted = IncidentRecord(incident, tuple(by_incident.get(incident.id, ())))
        record = redact_record(unredacted, within, is_signed_in=is_signed_in)
        stories[incident.id] = _stories[keys[incident.id]] = build_story(record)
    return stories
