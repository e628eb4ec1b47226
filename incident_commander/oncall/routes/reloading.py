"""Declares the routes as a section, switches a worker to their changes, and records these in the ledger."""

import asyncio
import logging
import operator
from collections.abc import Mapping
from difflib import SequenceMatcher

from pydantic import BaseModel, JsonValue, StrictInt

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.configuration.section import ConfigurationSection
from incident_commander.core.configuration.section_group import ChosenVersions, SectionGroup
from incident_commander.core.event import INSTALLATION, PAGER
from incident_commander.core.files.sections import SectionFile
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import NoneIfDamaged, ValueKey
from incident_commander.core.store.manual_changes import record_manual_change

from .differences import Differences, compare_entries, format_differences
from .documents import build_routes_document
from .routing import Routing
from .routing_file import RoutingFile, load_routing
from .stored import CURRENT_ROUTES, read_routes_revision

RETURNED = (
    "IC_NOTIFY_FILE is no longer set, so the routes that were saved earlier in the editor apply again. They may be "
    "out of date. On the On call page, import the file, or check these routes and select Keep these routes."
)

log = logging.getLogger(__name__)


class _Recorded(Value):
    """The file's last state in the ledger: a digest of each entry, and the reason if a change was rejected."""

    entries: dict[str, str] = {}
    problem: str = ""


class _RecordedEntries(BaseModel):
    entries: JsonValue = None


class _Returned(BaseModel):
    revision: NoneIfDamaged[StrictInt] = None


_RECORDED = ValueKey("routes", _Recorded)
_RECORDED_ENTRIES = ValueKey(_RECORDED.name, _RecordedEntries)  # for loading routes, which no damaged field may prevent
_RETURNED_AT = ValueKey("routes returned", _Returned)
"""The revision of the saved routes that came back into use when the routes file was unset."""
_REPLACED = ValueKey("routes replaced", _RecordedEntries)
"""The entries of the routes file that `config apply` has replaced, until a leader runs without that file."""


def load_configured_routes(settings: Settings) -> RoutingFile | None:
    """Return the routes of the file, or else the saved ones. Raises RoutingError."""
    if settings.notify_file is not None:
        return load_routing(settings.find_copy("notify_file") or settings.notify_file)
    saved = CURRENT_ROUTES.find(settings)
    return saved.routes() if saved else None


def _build_routes(settings: Settings) -> RoutingFile | None:
    file = load_configured_routes(settings)
    if settings.notify_file is not None:  # Saved routes were checked when they were saved.
        Routing([], file)
    return file


def _snapshot_routes(settings: Settings) -> JsonValue:
    file = settings.notify_file and load_configured_routes(settings)
    return build_routes_document(file) if file else None


ROUTES = ConfigurationSection(
    "routes",
    ("notify_file",),
    "The last valid routes apply.",
    _build_routes,
    file=SectionFile("notify_file", "people, schedules and routes"),
    saved=CURRENT_ROUTES,
    off=lambda _: {},
    snapshot=_snapshot_routes,
    group="notifications",
)


class RoutesInUse:
    """Switches a worker's routing to each valid version of the routes.

    Args:
        group: The group that follows ROUTES.
    """

    def __init__(self, database: Database, routing: Routing, group: SectionGroup) -> None:
        self._database, self._routing, self._group = database, routing, group
        group.apply = self._apply
        self.has_file = CURRENT_ROUTES.is_overridden(group.saved)
        self._reads_calendars = True
        self._returned_at: int | None = None
        self._recorded: tuple[RoutingFile | None, str] | None = None

    @property
    def problem(self) -> str:
        """Why the present routes are not in use, or why the saved routes may be wrong. It may be empty."""
        if problem := self._group.problems.get(ROUTES.name):
            return problem.reason
        return "" if self._returned_at is None else RETURNED

    async def load(self, *, read_calendars: bool = True) -> None:
        """Apply the routes now, if they have changed."""
        self._reads_calendars = read_calendars
        await self._group.reload()

    async def look(self, *, record: bool = True) -> None:
        """Apply the routes if they have changed. If `record` is true, write that to the ledger, as the leader does."""
        await self.load()
        file, problem = _get_configured_routes(self._routing), self.problem if self.has_file else ""
        if record and (self._recorded is None or self._recorded[0] is not file or self._recorded[1] != problem):
            await self._record(file, problem)
        self._recorded = (file, problem) if record else None  # another leader may record different routes

    async def _apply(self, chosen: ChosenVersions) -> None:
        version, saved = chosen.versions[ROUTES], CURRENT_ROUTES.find(chosen.settings)
        if version.problem or not (self.has_file or saved):
            return  # The routing keeps what it has, which after a start is the snapshot.
        file, self._routing.is_saved = version.value, not self.has_file
        if saved or await asyncio.to_thread(operator.ne, file, self._routing.file):
            if file is not None and self._reads_calendars:
                await self._routing.replace(file)
            else:
                self._routing.switch_to(file)
        self._returned_at = saved.revision if saved and file and await check_returned_routes(self._database) else None
        if self._returned_at is not None:
            log.warning("revision=<%s> | %s", self._returned_at, RETURNED)

    async def _record(self, file: RoutingFile | None, problem: str) -> None:
        entries = await asyncio.to_thread(_entries, self._database, file)
        now = _Recorded(entries=entries, problem=problem)
        async with self._database.write() as unit:
            before = await unit.values.get(_RECORDED) or _Recorded()
            await unit.values.put(_RECORDED, now)
            if not self.has_file:
                await unit.values.delete(_REPLACED)
            if self._returned_at is not None:
                await unit.values.put(_RETURNED_AT, _Returned(revision=self._returned_at))
            if now == before:
                return
            if now.entries != before.entries or not now.problem:
                changes: JsonObject = {"changes": _changes(before.entries, now.entries)}
                await record_manual_change(unit, INSTALLATION, "routes.loaded", PAGER, changes)
            if now.problem:
                await record_manual_change(unit, INSTALLATION, "routes.refused", PAGER, {"reason": now.problem})


async def check_returned_routes(database: Database) -> str:
    """Return a warning if the saved routes have not been saved again since a routes file was in use.

    Call this only if saved routes are in use.
    """
    async with database.read(urgent=True) as unit:
        return RETURNED if await are_routes_unconfirmed(unit) else ""


async def are_routes_unconfirmed(unit: Unit) -> bool:
    """Return whether a routes file has been in use since the saved routes were last saved."""
    recorded = await unit.values.get(_RECORDED_ENTRIES) or _RecordedEntries()
    was_file_in_use = bool(recorded.entries) and recorded != await unit.values.get(_REPLACED)
    returned_at = (await unit.values.get(_RETURNED_AT) or _Returned()).revision
    return was_file_in_use or returned_at == await read_routes_revision(unit)


async def confirm_saved_routes(unit: Unit) -> None:
    """Record that the routes which are being saved replace the routes file, even if a worker still uses it."""
    recorded = await unit.values.get(_RECORDED_ENTRIES)
    if recorded is not None and recorded.entries:
        await unit.values.put(_REPLACED, recorded)


async def compare_routes_with_leader(database: Database, routing: Routing) -> str:
    """Describe how these routes differ from those that the leader recorded. Return an empty string if they do not."""
    async with database.read() as unit:
        recorded = await unit.values.get(_RECORDED)
    own = await asyncio.to_thread(_entries, database, _get_configured_routes(routing))
    if recorded is None or (leaders := recorded.entries) == own:
        return ""
    return (
        f"The routes file here differs from the leader's ({_changes(leaders, own)}). Pages follow the leader's routes, "
        "so a change of leader could change who is paged. Give every worker the same file."
    )


def compare_routes(database: Database, before: RoutingFile | None, after: RoutingFile | None) -> Differences:
    """Return the entries in which two versions of the routes differ. It contains no secrets."""
    old, new = _named_entries(database, before), _named_entries(database, after)
    was, now = ([each for name, each in entries.items() if name.startswith("route ")] for entries in (old, new))
    for first, second, size in SequenceMatcher(None, was, now).get_matching_blocks():
        for offset in range(1, size + 1):  # a route that only got another number has not changed
            del old[f"route {first + offset}"], new[f"route {second + offset}"]
    old = _renumber_routes(old, _named_routes(before, old), _named_routes(after, new))
    return compare_entries(old, new)


def _get_configured_routes(routing: Routing) -> RoutingFile | None:
    """Return the routes of a configured file. Saved routes are the same for all workers, and have their own events."""
    return None if routing.is_saved else routing.file


def _entries(database: Database, file: RoutingFile | None) -> dict[str, str]:
    """Return a digest of each entry in the routes file.

    The digests are computed with a secret key, because the entries contain secrets.
    """
    if file is None:
        return {}
    entries: dict[str, object] = {f"route {number}": each for number, each in enumerate(file.routes, 1)}
    sections = (("person", file.people), ("channel", file.channels), ("schedule", file.schedules), ("team", file.teams))
    for kind, named in sections:
        entries |= {f"{kind} {name}": each for name, each in named.items()}
    return {name: database.seal(f"routes {each!r}".encode())[:16] for name, each in entries.items()}


def _named_entries(database: Database, file: RoutingFile | None) -> dict[str, str]:
    """Return the digests with the name of each route appended, so that renaming a route counts as a change."""
    entries = _entries(database, file)
    for number, route in enumerate(file.routes if file else (), 1):
        entries[f"route {number}"] += route.name
    return entries


def _named_routes(file: RoutingFile | None, entries: Mapping[str, str]) -> dict[str, str]:
    """Return the key of each route in `entries` that has a name, by that name."""
    keyed = ((each.name, f"route {number}") for number, each in enumerate(file.routes if file else (), 1))
    return {name: key for name, key in keyed if name and key in entries}


def _renumber_routes(old: Mapping[str, str], before: Mapping[str, str], after: Mapping[str, str]) -> dict[str, str]:
    """Give each named route its new number, so that it counts as changed instead of as removed and added."""
    moves = {key: after[name] for name, key in before.items() if after.get(name, key) != key}
    staying = {key: digest for key, digest in old.items() if key not in moves}
    if not staying.keys().isdisjoint(moves.values()):  # a removed route had that number, and must still be listed
        return dict(old)
    return staying | {new_key: f"{old[key]} moved" for key, new_key in moves.items()}


def _changes(before: Mapping[str, str], now: Mapping[str, str]) -> str:
    return format_differences(compare_entries(before, now)) or "it is valid again, with the same routes as before"
