"""Reloads the routes file or the saved routes when they change. If they are invalid, the old routes are kept."""

import asyncio
import logging
import operator
from collections.abc import Callable, Mapping
from difflib import SequenceMatcher
from pathlib import Path

from pydantic import BaseModel, JsonValue, StrictInt

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.event import INSTALLATION, PAGER
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import NoneIfDamaged, ValueKey
from incident_commander.core.store.manual_changes import record_manual_change

from ..channels import BadChannel
from .differences import Differences, compare_entries, format_differences
from .routing import Routing
from .routing_file import RoutingError, RoutingFile, load_routing
from .stored import read_routes, read_routes_revision

LOOK_EVERY_SECONDS = 1.0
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


class Reloader:
    """Keeps a worker's routing in sync with the last valid version of the routes file.

    Args:
        path: The routes file. If it is None, the routes that are saved in the database are used.

    Attributes:
        problem: Why the file's current content is not in use, or why the saved routes may be wrong. It may be empty.
    """

    def __init__(self, database: Database, routing: Routing, path: Path | None) -> None:
        self._database = database
        self._routing = routing
        self._path = path
        self._seen: bytes | None = None
        self._used: bytes | None = None
        self._is_recorded = False
        self._revision = 0
        self._following = asyncio.Lock()  # so that a slow load cannot replace the result of a later one
        self.problem = ""

    async def run(self, leads: Callable[[], bool]) -> None:
        """Reload the routes file on every change, until cancelled. Only the leader writes to the ledger."""
        async for _ in self._database.activity.repeat(LOOK_EVERY_SECONDS):
            await self.look(record=leads())

    async def look(self, *, record: bool = True) -> None:
        """Load the file if it has changed.

        To avoid loading a partially written file, the content must be identical in two consecutive checks.
        """
        await self.follow_database()
        before, self._seen = self._seen, await asyncio.to_thread(self._content)
        if self._seen == before != self._used:
            self._used, self._is_recorded = before, False
            self.problem = await self._reload(self._path) if self._path else self.problem
        if record and not self._is_recorded and self._used is not None:
            await self._record()
        self._is_recorded = record and self._used is not None  # another leader may record different routes

    async def follow_database(self, *, read_calendars: bool = True) -> None:
        """Load the saved routes if they have changed, unless a routes file takes precedence."""
        if self._path is not None:
            return
        async with self._following:
            async with self._database.read(urgent=True) as unit:
                if await read_routes_revision(unit) == self._revision:
                    return
                stored = await read_routes(self._database, unit)
            self._routing.is_saved = True
            try:
                if (file := await asyncio.to_thread(stored.routes)) is not None and read_calendars:
                    await self._routing.replace(file)
                else:
                    self._routing.switch_to(file)
                self.problem = await check_returned_routes(self._database) if file else ""
                if self.problem:
                    log.warning("revision=<%s> | %s", stored.revision, self.problem)
            except (RoutingError, BadChannel) as error:
                log.error("reason=<%s> | the saved routes cannot be used", error)
                self.problem = str(error)
            self._revision = stored.revision

    def _content(self) -> bytes:
        try:
            return self._path.read_bytes() if self._path else b""
        except OSError as error:
            return str(error).encode()  # loading it then reports the reason

    async def _reload(self, path: Path) -> str:
        try:
            file = await asyncio.to_thread(load_routing, path)
            if await asyncio.to_thread(operator.ne, file, self._routing.file):
                await self._routing.replace(file)
                log.info("file=<%s> | the routes were reloaded", path)
        except (RoutingError, BadChannel) as error:
            log.error("reason=<%s> | the changed routes file is invalid, the previous routes still apply", error)
            return str(error)
        return ""

    async def _record(self) -> None:
        problem = self.problem if self._path else ""
        entries = await asyncio.to_thread(_entries, self._database, _get_configured_routes(self._routing))
        now = _Recorded(entries=entries, problem=problem)
        async with self._database.write() as unit:
            before = await unit.values.get(_RECORDED) or _Recorded()
            await unit.values.put(_RECORDED, now)
            if self._path is None:
                await unit.values.delete(_REPLACED)
            if self.problem == RETURNED:
                await unit.values.put(_RETURNED_AT, _Returned(revision=self._revision))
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
