"""Broadcasts live updates of the pages: one state delta is sent to all viewers of an address.

This module deliberately bypasses Reflex's server-side states, so that a thousand viewers need one message rather than a
thousand states. As a result, the vars of `LiveState` are set only in the browser. The messages are built and sent in
`reflex_internals.py`.
"""

import asyncio
import contextlib
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from datetime import tzinfo
from functools import partial
from itertools import count
from typing import Protocol, cast

from pydantic import JsonValue
from pydantic_core import to_json

from incident_commander.core.base import IncidentId, JsonObject, get_utc_now
from incident_commander.core.event import INSTALLATION
from incident_commander.core.privacy.log_access import LogAccess, limit_logs_to
from incident_commander.core.texts.reader_zone import use_reader_zone
from incident_commander.core.utilities.activity import wait_for_event

from ..views.local_times import localise_view_times
from ..views.ops import OpsView
from ..views.pages.address import PageAddress
from ..views.pages.loading import Pages

log = logging.getLogger(__name__)

BY_ROW = frozenset((
    "incidents", "groups", "timeline", "alerts", "hypotheses", "plots", "updates", "trust",
    "cards", "key_figures", "tiles", "rules", "model_traces", "risks", "folded_risks",
))  # fmt: skip
"""The names of the long lists that are sent one row at a time.

The browser can only replace a whole var, so each row has its own var. Use `create_row_list_var` to read these lists.
"""

PUSH_INTERVAL_SECONDS = 0.2
REST_FACTOR = 2.0
"""The length of the pause between pushes, as a multiple of the time spent reading the data.

The pauses prevent the pushes from delaying other work.
"""
REST_CREDIT_SECONDS = 1.0
"""The maximum idle time that can be credited against the next pause between pushes.

This prevents a single slow read from delaying the next update.
"""
REFRESH_INTERVAL_SECONDS = 15.0
"""The maximum time between page refreshes. Health can change and silences can expire without a database commit."""


class Sockets(Protocol):
    """The websockets of this process's viewers, grouped in rooms."""

    async def send(self, values: Mapping[str, JsonValue], to: str) -> None:
        """Set vars of `LiveState` in all browsers of a room. To reach a single socket, pass the socket's id as the
        room.
        """

    async def move(self, sid: str, leave: tuple[str, ...], enter: tuple[str, ...]) -> None:
        """Move a socket to other rooms."""

    def present(self, room: str) -> frozenset[str]:
        """Return the sockets in a room."""


@dataclass(slots=True)
class _Room:
    """The viewers of one address, and the values that their browsers currently hold."""

    name: str
    page: JsonObject = field(default_factory=dict)
    sent: JsonObject = field(default_factory=dict)
    stale: bool = True
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class Broadcaster:
    """Sends page changes to each viewer, at most a few times per second. The first change is sent immediately."""

    def __init__(
        self,
        sockets: Sockets,
        pages: Pages,
        push_interval_seconds: float = PUSH_INTERVAL_SECONDS,
        refresh_interval_seconds: float = REFRESH_INTERVAL_SECONDS,
    ) -> None:
        self.pages = pages
        self._sockets = sockets
        self._push_interval = push_interval_seconds
        self._refresh_interval = refresh_interval_seconds
        self._rooms: dict[PageAddress, _Room] = {}
        self._room_of: dict[str, str] = {}
        self._bars: dict[tuple[tuple[str, ...] | None, tzinfo], _Room] = {}
        self._dashboards: dict[tuple[tuple[str, ...] | None, bool, bool, LogAccess, tzinfo], _Room] = {}
        self._changed = asyncio.Event()
        self._reading_seconds = 0.0

    async def show(self, sid: str, address: PageAddress, path: str) -> None:
        """Send the full page to a socket, and subscribe the socket to that page's updates.

        Any subscription to a previous page is replaced.
        """
        room = self._rooms.setdefault(address, _Room(repr(address)))
        async with room.lock:
            if not room.sent:
                await self._update(address, room)
            before = self._room_of.get(sid)
            await self._sockets.move(sid, (before,) if before else (), (room.name,))
            self._rooms[address], self._room_of[sid] = room, room.name
            await self._sockets.send({**room.sent, "loaded": True, "path": path}, sid)

    def notify(self, touched: frozenset[IncidentId]) -> None:
        """Queue the changes from a commit for the next push."""
        for shared in (*self._bars.values(), *self._dashboards.values()):
            shared.stale = True
        for address, room in self._rooms.items():
            room.stale |= address.page != "incident" or not touched.isdisjoint((address.incident, INSTALLATION))
        self._changed.set()

    async def run(self) -> None:
        """Push updates to viewers until the task is cancelled."""
        refresh_at, rested_at = time.monotonic() + self._refresh_interval, 0.0
        while True:
            await wait_for_event(self._changed, max(0.001, refresh_at - time.monotonic()))
            began = time.monotonic()
            if began >= refresh_at:
                refresh_at = began + self._refresh_interval
                self.notify(frozenset((INSTALLATION,)))
            self._changed.clear()
            self._reading_seconds = 0.0
            await self.push()
            rested_at = max(rested_at, began - REST_CREDIT_SECONDS) + (1 + REST_FACTOR) * self._reading_seconds
            await asyncio.sleep(max(began + self._push_interval, rested_at) - time.monotonic())

    async def push(self) -> None:
        """Send the changes to each room, and discard empty rooms and disconnected sockets."""
        self._room_of = {sid: room.name for room in self._rooms.values() for sid in self._sockets.present(room.name)}
        used = set(self._room_of.values())
        self._rooms = {key: room for key, room in self._rooms.items() if room.name in used or room.lock.locked()}
        self._forget_unused_zones()
        for address, room in tuple(self._rooms.items()):
            async with room.lock:
                await self._update(address, room)
            await asyncio.sleep(0)  # SQLite is read in the event loop

    def _forget_unused_zones(self) -> None:
        zones = {address.zone for address in self._rooms}
        self._bars = {key: bar for key, bar in self._bars.items() if key[-1] in zones}
        self._dashboards = {key: dashboard for key, dashboard in self._dashboards.items() if key[-1] in zones}

    async def _update(self, address: PageAddress, room: _Room) -> None:
        began, bar = time.monotonic(), self._bars.setdefault((address.within, address.zone), _Room(""))
        viewers = address.within, address.is_signed_in, address.sees_demos, address.log_access, address.zone
        dashboard = self._dashboards.setdefault(viewers, _Room("")) if address.page == "list" else None
        try:
            with use_reader_zone(address.zone), limit_logs_to(address.log_access):
                await _read(bar, lambda: self.pages.bar(address.within))
                await _read(room, lambda: self.pages.page(address))
                if dashboard:
                    async with dashboard.lock:
                        await _read(
                            dashboard,
                            partial(
                                self.pages.dashboard,
                                address.within,
                                is_signed_in=address.is_signed_in,
                                sees_demos=address.sees_demos,
                            ),
                        )
            trouble = ""
        except Exception as error:  # one page must not stop the updates of the others
            log.exception("the live page could not be computed")
            trouble = f"The server could not read the incidents: {error}"
        self._reading_seconds += time.monotonic() - began
        values: JsonObject = {**bar.page, **room.page, "readable": bool(room.page), "trouble": trouble}
        values |= dashboard.page if dashboard else {}
        changed = {name: value for name, value in values.items() if room.sent.get(name) != value}
        if changed and room.sent:
            await self._sockets.send(changed, room.name)
        room.sent = values


async def _read(room: _Room, read: Callable[[], Awaitable[OpsView]]) -> None:
    if not room.stale:
        return
    room.stale = False  # before reading, so that a commit meanwhile is not lost
    try:
        view = localise_view_times(await read(), get_utc_now())
    except BaseException:
        room.stale = True
        raise
    values = view.model_dump(mode="json", include=view.model_fields_set)
    for name in BY_ROW & values.keys():
        values |= _in_slots(name, values[name], room.page)
    room.page = values


def _in_slots(name: str, rows: list[JsonValue], before: JsonObject) -> JsonObject:
    """Encode a list as one var for each row, plus a list of slot numbers that gives the order of the rows.

    A row that the browsers already have keeps its slot number.
    """
    known = {to_json(before[f"{name}.{slot}"]): slot for slot in cast(list[int], before.get(name, []))}
    found = [known.get(to_json(row)) for row in rows]
    free = (slot for slot in count() if slot not in found)
    slots: list[JsonValue] = [next(free) if slot is None else slot for slot in found]
    return {name: slots, **{f"{name}.{slot}": row for slot, row in zip(slots, rows, strict=True)}}


@contextlib.asynccontextmanager
async def run_broadcaster(sockets: Sockets, pages: Pages) -> AsyncIterator[Broadcaster]:
    """Run a broadcaster for the duration of the block, and notify it of every commit."""
    broadcaster = Broadcaster(sockets, pages)
    loop = asyncio.get_running_loop()

    def heard(touched: frozenset[IncidentId]) -> None:
        loop.call_soon_threadsafe(broadcaster.notify, touched)

    unsubscribe = pages.operations.database.subscribe(heard)
    task = asyncio.create_task(broadcaster.run(), name="broadcaster of the pages")
    try:
        yield broadcaster
    finally:
        unsubscribe()
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task
