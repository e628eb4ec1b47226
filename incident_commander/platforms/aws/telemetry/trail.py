"""Reads changes from CloudTrail, which reports each AWS API call several minutes after it is made."""

import json
from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta

from pydantic import JsonValue

from incident_commander.core.aws.api_calls import convert_cloudtrail_record, load_known_api_calls
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import JsonObject
from incident_commander.core.telemetry import Change, Gap, Window, convert_epoch_to_utc

from .place import AccountRegion

MAX_EVENTS = 500
"""The maximum number of events to read, newest first. CloudTrail returns 50 per call and allows two calls a second."""
_A_PAGE, _MAX_GLOBAL_EVENTS = 50, 150
_KEPT = timedelta(days=90)


class Trail:
    """Reads the CloudTrail events of one account and region, and those of its global services, such as IAM."""

    def __init__(self, place: AccountRegion) -> None:
        self._place = place
        self._exact_names: dict[str, str] = {}

    async def changes(self, start: int, end: int, *, is_global: bool = False) -> tuple[list[Change], list[Gap]]:
        """Return the changes between `start` and `end` (in Unix seconds), and any gaps.

        If there are more events than can be read, the important calls in the rest of the period are looked up by name.

        Args:
            is_global: Whether to return only the changes of global services, from the region that records them.

        Raises:
            AwsError: The events cannot be read.
        """
        place = self._place.home() if is_global else self._place
        if is_global and place is self._place:
            return [], []
        max_events = _MAX_GLOBAL_EVENTS if is_global else MAX_EVENTS
        latest = await _look_up(
            place, "ReadOnly", "false", convert_epoch_to_utc(start), convert_epoch_to_utc(end), max_events
        )
        events = list(latest.events)
        gaps = []
        if latest.next_token and events:
            oldest = min(each.event_time for each in events)
            for name in _important_calls(place, is_global=is_global):
                events += (
                    await _look_up(place, "EventName", name, convert_epoch_to_utc(start), oldest, _A_PAGE)
                ).events
            reason = f"{place.name}: before {oldest:%H:%M} UTC, only the most important CloudTrail events were read"
            gaps.append(Gap(signal="changes", reason=reason, remedy="send CloudTrail events through EventBridge"))
        if is_global:
            events = [event for event in events if event.source in load_known_api_calls().global_sources]
        distinct_events = {event.event_id or id(event): event for event in events}
        changes = self._changes(distinct_events.values(), await self._place.source("cloudtrail"))
        # A call that fails again and again counts once.
        once = {(c.summary, c.author) if c.call and c.call.error else id(c): c for c in sorted(changes, key=_time)}
        return [change for change in once.values() if start <= change.at.timestamp() < end], gaps

    async def before(self, change: Change, resource_name: str = "") -> list[Change]:
        """Return the latest earlier calls of the same operation or, if a name is given, on a resource. Newest first.

        Raises:
            AwsError: The events cannot be read.
        """
        name = change.call.name if change.call else ""
        key, value = ("ResourceName", resource_name) if resource_name else ("EventName", self._exact_names.get(name))
        if not value:
            return []
        found = await _look_up(self._place, key, value, change.at - _KEPT, change.at - timedelta(seconds=1), _A_PAGE)
        return sorted(self._changes(found.events, ""), key=_time, reverse=True)

    async def sample(self, window: Window) -> list[Change]:
        """Return the changes in the latest page of a window's events, to test the call. Raises AwsError."""
        page = await _look_up(self._place, "ReadOnly", "false", window.start, window.end, _A_PAGE)
        return list(self._changes(page.events, ""))

    def _changes(self, events: Iterable["_Event"], source: str) -> Iterator[Change]:
        for event in events:
            if (change := convert_cloudtrail_record(event.record, event.event_time)) and change.call:
                self._exact_names[change.call.name] = event.event_name
                yield change.updated({"author": event.username or change.author, "source": source})


def _important_calls(place: AccountRegion, *, is_global: bool) -> Iterator[str]:
    """Yield the names of the important calls that a region records, or only those of the global services."""
    known = load_known_api_calls()
    for call in known.important:
        source, _, name = call.partition(":")
        is_wanted = place is place.home() if source in known.global_sources else not is_global
        if is_wanted:
            yield name


async def _look_up(place: AccountRegion, key: str, value: str, start: datetime, end: datetime, most: int) -> "_Events":
    asked = {
        "LookupAttributes": [{"AttributeKey": key, "AttributeValue": value}],
        "StartTime": start,
        "EndTime": end,
        "PaginationConfig": {"MaxItems": most, "PageSize": _A_PAGE},
    }
    return await place.read_all(_Events, "cloudtrail", "LookupEvents", asked)


def _time(change: Change) -> datetime:
    return change.at


class _Event(Pascal):
    event_id: str = ""
    event_name: str = ""
    event_time: datetime
    event_source: str = ""
    username: str = ""
    cloud_trail_event: str = ""

    @property
    def source(self) -> str:
        """The API that was called, such as `lambda`."""
        return self.event_source.removesuffix(".amazonaws.com")

    @property
    def record(self) -> JsonObject:
        """The CloudTrail record. If it is not valid JSON, it has only the fields that the event repeats."""
        try:
            read: JsonValue = json.loads(self.cloud_trail_event or "{}")
        except (ValueError, RecursionError):
            read = {}
        known: JsonObject = {"eventID": self.event_id, "eventName": self.event_name, "eventSource": self.event_source}
        return (read if isinstance(read, dict) else {}) | known


class _Events(Pascal):
    events: tuple[_Event, ...] = ()
    next_token: str = ""
