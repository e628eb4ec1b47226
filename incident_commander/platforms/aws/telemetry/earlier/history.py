"""Keeps the history of one resource: its last reading, and the edits between its readings.

It is made only of `Resource.settings`, in which secrets are already hidden.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.aws.account import Edit, Resource
from incident_commander.core.base import ServiceName, UtcDatetime, Value

MAX_EDIT_AGE = timedelta(hours=24)
"""How long the earlier value of a setting is kept after the new one was first seen."""
MAX_EDITS = 50
"""The number of edits that are kept for one resource. Autoscaling alone makes several in an hour."""
MAX_ALIASES = 20
"""The number of other identifiers that are kept. A group has one for each of its instances."""


@dataclass(frozen=True, slots=True)
class Reading:
    """A resource as it was read. Its details are read at different times, and some may not have been read at all.

    Attributes:
        oldest_at, newest_at: When the first and the last of its details were read.
        version: The version of Incident Commander whose inventory read it, because versions read different settings.
            It is empty if a diagnosis read it, which makes more calls than the inventory.
        is_complete: Whether all details that the inventory reads were read.
        is_listed: Whether AWS listed it. If not, it is known only because something refers to it.
        beyond_inventory: The settings that depend on calls which only a diagnosis makes. They cannot be compared.
    """

    resource: Resource
    oldest_at: datetime
    newest_at: datetime
    version: str = ""
    is_complete: bool = False
    is_listed: bool = False
    beyond_inventory: frozenset[str] = frozenset()


class ResourceHistory(Value):
    """What the readings of a resource have shown.

    Attributes:
        version: The `Reading.version` of the last complete reading. It is empty if no reading was complete.
        known_since: The time since which `edits` has every difference between two readings.
        confirmed_at: The last time at which all of `settings` are known to have had these values.
        last_seen_at: When AWS last described or listed the resource.
        edits: The differences between its readings, oldest first.
        is_gone: Whether AWS listed it before, and no longer does.
    """

    kind: str
    noun: str
    id: str
    name: str
    aliases: tuple[str, ...] = ()
    service: ServiceName | None = None
    settings: dict[str, str] = {}
    version: str = ""
    known_since: UtcDatetime
    confirmed_at: UtcDatetime
    last_seen_at: UtcDatetime
    edits: tuple[Edit, ...] = ()
    is_listed: bool = False
    is_gone: bool = False


def add_resource_reading(history: ResourceHistory | None, reading: Reading) -> ResourceHistory:
    """Return the history of a resource with one more reading, which may be older than that of another worker."""
    history = history or _first_history(reading)
    resource = reading.resource
    edits = _with_new_edits(history.edits, filter(is_between_readings, resource.earlier))
    edits += _unexplained_edits(history, reading, edits)
    recent_edits = [edit for edit in edits if reading.newest_at - _seen_at(edit) < MAX_EDIT_AGE][-MAX_EDITS:]
    forgotten_times = [_seen_at(edit) for edit in edits[: len(edits) - len(recent_edits)]]

    settings = _settings_after(history, reading, edits)
    new_settings = settings.keys() - history.settings.keys() - {edit.setting for edit in edits}
    has_unknown_past = bool(new_settings or reading.beyond_inventory)
    confirms_all = reading.is_complete or not history.version
    return ResourceHistory(
        kind=resource.kind,
        noun=resource.noun,
        id=resource.id,
        name=resource.name,
        aliases=resource.aliases[:MAX_ALIASES],
        service=resource.service,
        settings=settings,
        version=reading.version if reading.is_complete else history.version,
        known_since=max([reading.newest_at if has_unknown_past else history.known_since, *forgotten_times]),
        confirmed_at=max(history.confirmed_at, reading.oldest_at) if confirms_all else history.confirmed_at,
        last_seen_at=max(history.last_seen_at, reading.newest_at),
        edits=tuple(recent_edits),
        is_listed=reading.is_listed,
    )


def is_between_readings(edit: Edit) -> bool:
    """Return whether an edit was found by comparing two readings, rather than in a revision or a metric."""
    return not edit.is_exact and edit.at is not None and edit.seen_at is not None


def _first_history(reading: Reading) -> ResourceHistory:
    resource = reading.resource
    return ResourceHistory(
        kind=resource.kind,
        noun=resource.noun,
        id=resource.id,
        name=resource.name,
        settings=resource.settings,
        known_since=reading.newest_at,
        confirmed_at=reading.oldest_at,
        last_seen_at=reading.newest_at,
    )


def _has_same_version(history: ResourceHistory, reading: Reading) -> bool:
    return bool(history.version) and history.version == reading.version


def _settings_after(history: ResourceHistory, reading: Reading, edits: Sequence[Edit]) -> dict[str, str]:
    """Return the newest known settings. A known value is replaced only by an edit, because the reading may be old."""
    settings = history.settings
    if not _has_same_version(history, reading):
        settings = reading.resource.settings | settings
        if reading.is_complete:  # the others are no longer read
            settings = {name: settings[name] for name in reading.resource.settings}
    edited = settings | {edit.setting: edit.after or "" for edit in edits}
    return {name: value for name, value in edited.items() if value}


def _comparable_settings(history: ResourceHistory, reading: Reading) -> set[str]:
    """Return the names of the settings to compare. One that is absent from a reading may just not have been read."""
    before, after = set(history.settings), set(reading.resource.settings)
    if not _has_same_version(history, reading):
        return (before & after) - reading.beyond_inventory
    return before | after if reading.is_complete else after


def _with_new_edits(known: Sequence[Edit], found: Iterable[Edit]) -> list[Edit]:
    """Return the known edits and those that this worker found too, oldest first and without duplicates."""
    new = [edit for edit in found if not any(edit == other or _is_same_edit(edit, other) for other in known)]
    return sorted((*known, *new), key=_seen_at)


def _is_same_edit(one: Edit, other: Edit) -> bool:
    """Return whether two edits give a setting the same value in periods that overlap."""
    if (one.setting, one.after) != (other.setting, other.after) or one.at is None or other.at is None:
        return False
    return one.at < _seen_at(other) and other.at < _seen_at(one)


def _unexplained_edits(history: ResourceHistory, reading: Reading, edits: Sequence[Edit]) -> Iterator[Edit]:
    """Yield an edit for each setting that has another value than was last known, unless the reading is out of date."""
    latest_edits = {edit.setting: edit for edit in edits}
    for name in sorted(_comparable_settings(history, reading)):
        latest = latest_edits.get(name)
        known_value = latest.after if latest else history.settings.get(name, "")
        known_at = max(history.confirmed_at, _seen_at(latest)) if latest else history.confirmed_at
        value = reading.resource.settings.get(name, "")
        if value != known_value and reading.oldest_at >= known_at:
            yield Edit(
                setting=name, before=known_value, after=value, at=known_at, is_exact=False, seen_at=reading.newest_at
            )


def _seen_at(edit: Edit) -> datetime:
    if edit.seen_at is None:
        raise ValueError(f"the edit of {edit.setting} does not come from a reading")
    return edit.seen_at
