"""Stand-ins for what surrounds the pages: the running services and the viewers' sockets."""

from collections import defaultdict
from collections.abc import Callable, Mapping
from unittest.mock import AsyncMock

from pydantic import JsonValue

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.fixes.voter_faults import FaultInjection, VoterFault
from incident_commander.core.record import IncidentRecord
from incident_commander.incidents.voting.faults import FaultChange
from incident_commander.web.views.dashboard.cards import build_agent_cards
from incident_commander.web.views.ops import OpsView
from tests.web.api.operations import MockedOperations
from tests.web.ui import story


class ToldOperations(MockedOperations):
    """Operations that tell as much of the story as a test lets them."""

    def __init__(self, until: int = 0) -> None:
        super().__init__()
        self.until = until
        self.reads = self.dashboard_reads = 0
        self.trouble: Exception | None = None
        self.fault_changes: list[FaultChange] = []
        self.voted: IncidentRecord | None = None
        self.listeners: set[Callable[[frozenset[IncidentId]], None]] = set()
        self.health = AsyncMock(return_value=story.HEALTH)
        self.database.subscribe.side_effect = self._subscribe
        self.faults.changes.side_effect = self._changes
        self.quarantine.list_active.return_value = ()
        self.faults.inject.side_effect = self._inject

    @property
    def operations(self):
        """It stands in for `Pages` as well."""
        return self

    async def bar(self, within=None) -> OpsView:
        return OpsView(needs_you=1)

    async def dashboard(self, within=None, *, is_signed_in=False, sees_demos=False) -> OpsView:
        self.dashboard_reads += 1
        return OpsView(cards=build_agent_cards(()))

    async def page(self, address) -> OpsView:
        self.reads += 1
        if self.trouble is not None:
            raise self.trouble
        return story.view(self.until) if address.page == "incident" else OpsView(tab=address.tab)

    async def find_voted_incident(self) -> IncidentRecord | None:
        return self.voted

    def commit(self, until: int) -> None:
        """Let the story go on, and tell the listeners as a commit does."""
        self.until = until
        self._tell_listeners()

    async def _changes(self) -> tuple[FaultChange, ...]:
        return tuple(self.fault_changes)

    async def _inject(self, voter: Voter, fault: VoterFault | None, by: str, reason: str) -> None:
        injection = FaultInjection(voter=voter, fault=fault, by=by, reason=reason)
        self.fault_changes.append(FaultChange(injection=injection, at=story.at(len(self.fault_changes))))
        self._tell_listeners()

    def _subscribe(self, listener: Callable[[frozenset[IncidentId]], None]) -> Callable[[], None]:
        self.listeners.add(listener)
        return lambda: self.listeners.discard(listener)

    def _tell_listeners(self) -> None:
        for listener in tuple(self.listeners):
            listener(frozenset({story.ID}))


class RecordedSockets:
    """Sockets that keep what each browser would show."""

    def __init__(self) -> None:
        self.rooms: dict[str, set[str]] = defaultdict(set)
        self.sent: list[tuple[str, dict[str, JsonValue]]] = []
        self.browsers: dict[str, dict[str, JsonValue]] = defaultdict(dict)

    async def send(self, values: Mapping[str, JsonValue], to: str) -> None:
        self.sent.append((to, dict(values)))
        for sid in self.rooms.get(to, {to}):
            self.browsers[sid].update(values)

    async def move(self, sid: str, leave: tuple[str, ...], enter: tuple[str, ...]) -> None:
        for room in leave:
            self.rooms[room].discard(sid)
        for room in enter:
            self.rooms[room].add(sid)

    def present(self, room: str) -> frozenset[str]:
        return frozenset(self.rooms.get(room, ()))

    def drop(self, sid: str) -> None:
        """The browser is gone."""
        for members in self.rooms.values():
            members.discard(sid)
