"""Reloads the routes file when it changes and records the result. If the file is invalid, the old routes are kept."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from pathlib import Path

from ...domain.base import JsonObject, Value
from ...domain.event import INSTALLATION, PAGER
from ...domain.texts.messages import some_of
from ...store import Database
from ...store.manual_changes import append
from ..channels import BadChannel
from .routing import Routing
from .routing_file import RoutingError, RoutingFile, load_routing

LOOK_EVERY_SECONDS = 1.0
_RECORDED = "routes"
_MOST_NAMED = 20

log = logging.getLogger(__name__)


class _Recorded(Value):
    """The file's last state in the ledger: a digest of each entry, and the reason if a change was rejected."""

    entries: dict[str, str] = {}
    problem: str = ""


class Reloader:
    """Keeps a worker's routing in sync with the last valid version of the routes file.

    Attributes:
        problem: Why the file's current content is not in use, or empty if it is in use.
    """

    def __init__(self, database: Database, routing: Routing, path: Path) -> None:
        self._database = database
        self._routing = routing
        self._path = path
        self._seen: bytes | None = None
        self._used: bytes | None = None
        self._is_recorded = False
        self.problem = ""

    async def run(self, leads: Callable[[], bool]) -> None:
        """Reload the routes file on every change, until cancelled. Only the leader writes to the ledger."""
        while True:
            await self.look(record=leads())
            await asyncio.sleep(LOOK_EVERY_SECONDS)

    async def look(self, *, record: bool = True) -> None:
        """Load the file if it has changed.

        To avoid loading a partially written file, the content must be identical in two consecutive checks.
        """
        before, self._seen = self._seen, await asyncio.to_thread(self._content)
        if self._seen == before != self._used:
            self._used, self._is_recorded = before, False
            self.problem = await self._reload()
        if record and not self._is_recorded and self._used is not None:
            await self._record()
            self._is_recorded = True

    def _content(self) -> bytes:
        try:
            return self._path.read_bytes()
        except OSError as error:
            return str(error).encode()  # loading it then reports the reason

    async def _reload(self) -> str:
        try:
            file = await asyncio.to_thread(load_routing, self._path)
            if file != self._routing.file:
                await self._routing.replace(file)
                log.info("file=<%s> | the routes were reloaded", self._path)
        except (RoutingError, BadChannel) as error:
            log.error("reason=<%s> | the changed routes file is invalid, the previous routes still apply", error)
            return str(error)
        return ""

    async def _record(self) -> None:
        now = _Recorded(entries=self._entries(self._routing.file), problem=self.problem)
        async with self._database.write() as unit:
            before = _Recorded.model_validate(await unit.values.get(_RECORDED) or {})
            if now == before:
                return
            if now.entries != before.entries or not now.problem:
                changes: JsonObject = {"changes": _changes(before.entries, now.entries)}
                await append(unit, INSTALLATION, "routes.loaded", PAGER, changes)
            if now.problem:
                await append(unit, INSTALLATION, "routes.refused", PAGER, {"reason": now.problem})
            await unit.values.put(_RECORDED, now.model_dump(mode="json"))

    def _entries(self, file: RoutingFile | None) -> dict[str, str]:
        """Return a digest of each entry in the routes file.

        The digests are computed with a secret key, because the entries contain secrets.
        """
        if file is None:
            return {}
        entries: dict[str, object] = {f"route {number}": each for number, each in enumerate(file.routes, 1)}
        for kind, named in (("person", file.people), ("channel", file.channels), ("schedule", file.schedules)):
            entries |= {f"{kind} {name}": each for name, each in named.items()}
        return {name: self._database.seal(f"routes {each!r}".encode())[:16] for name, each in entries.items()}


def _changes(before: Mapping[str, str], now: Mapping[str, str]) -> str:
    """Describe the changes between two versions of the file, for example `added: person cy; changed: route 2`."""
    groups = {
        "added": [name for name in now if name not in before],
        "changed": [name for name in now if before.get(name, now[name]) != now[name]],
        "removed": [name for name in before if name not in now],
    }
    told = "; ".join(f"{what}: {some_of(names, _MOST_NAMED)}" for what, names in groups.items() if names)
    return told or "it is valid again, with the same routes as before"
