"""Decides when each real incident is worked on: the most severe first, and only a few at once.

The queue is in memory. After a restart it is filled again from the ledger, which shows the outstanding work. Each turn
takes a slot of the leader or, if those are in use, of another worker; see docs/development/architecture.md.
"""

import asyncio
import math
import time
from collections.abc import Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from prometheus_client import Gauge

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import IncidentId
from incident_commander.core.store.repositories.backlog import Waiting
from incident_commander.core.utilities.activity import wait_for_event

from ..readings import Purpose, SharedReading

PRECEDENCE_SECONDS = 5.0
"""The longest time that one investigation can make less urgent investigations wait.

An investigation that takes longer is assumed to be waiting for a telemetry source or a model.
"""

STORM_PAUSE_FACTOR, MAX_STORM_PAUSE_SECONDS = 9.0, 1.0
"""The pause between investigations during an alert storm.

The next incident waits nine times as long as the previous one took, but at most one second.
"""

_RECHECK_SECONDS = 0.05
_WAITING = Gauge("ic_investigations_waiting", "Real incidents that wait to be investigated or checked")

Work = Callable[[IncidentId], Coroutine[None, None, None]]


class Rank(NamedTuple):
    """An incident's priority in the queue. The lowest rank goes first."""

    severity: int
    repeated: bool

    @classmethod
    def of(cls, incident: Waiting) -> Rank:
        """Rank an incident by severity, with first investigations before repeated ones.

        A person's request has top priority.
        """
        return TOP_RANK if incident.requested else cls(SEVERITIES.index(incident.severity), incident.diagnosed)


TOP_RANK = Rank(0, repeated=False)


@dataclass(slots=True)
class SlotTurn:
    """An incident's use of a slot.

    Attributes:
        worker: The follower whose slot it is, or an empty string for the leader.
        slot: A follower's slot is freed when it delivers, and wanted again if the turn needs a second reading.
        taken_back: Whether that follower has failed to deliver. The turn then also occupies a slot of the leader.
        readings: What that follower has delivered, or what the leader has read in its place.
    """

    rank: Rank
    began: float
    task: asyncio.Task[None]
    worker: str
    slot: Literal["held", "freed", "wanted"] = "held"
    taken_back: bool = False
    readings: dict[Purpose, SharedReading | None] = field(default_factory=dict)


class InvestigationQueue:
    """The queue of incidents that are waiting for an investigation or being investigated.

    Args:
        at_once: An incident waits while this many incidents of equal or higher priority are being investigated.
            Incidents of lower priority do not count, because they pause at their next stage.
        in_storm: Whether alerts are arriving so fast that the event loop must be kept free to receive them.

    Attributes:
        offered: The number of additional slots that each follower offers.
        followers_only: Whether the followers replace the leader, because they can read a source that it cannot.
    """

    def __init__(self, at_once: int, in_storm: Callable[[], bool] = lambda: False) -> None:
        self.offered: Mapping[str, int] = {}
        self.followers_only = False
        self._at_once = at_once
        self.in_storm = in_storm
        self._waiting: dict[IncidentId, Rank] = {}
        self._turns: dict[IncidentId, SlotTurn] = {}
        self._last: SlotTurn | None = None
        self._storm_pause_ends = -math.inf
        self._changed = asyncio.Event()

    def __contains__(self, incident_id: IncidentId) -> bool:
        return incident_id in self._waiting or incident_id in self._turns

    def __len__(self) -> int:
        return len(self._waiting.keys() | self._turns.keys())

    def add(self, incident_id: IncidentId, rank: Rank) -> None:
        """Queue an incident, or change its rank. If it is being investigated, it is queued again afterwards."""
        self._waiting[incident_id] = rank
        if turn := self._turns.get(incident_id):
            turn.rank = min(turn.rank, rank)
        self._changed.set()

    def promote(self, incident_id: IncidentId) -> None:
        """Give top priority to an incident that is being investigated, so that it makes way for no other."""
        if turn := self._turns.get(incident_id):
            turn.rank = TOP_RANK

    def turn_of(self, incident_id: IncidentId) -> SlotTurn | None:
        """Return an incident's turn, or None if it holds no slot."""
        return self._turns.get(incident_id)

    async def run(self, work: Work) -> None:
        """Call `work` for each incident in queue order, until cancelled. `work` must handle its own errors."""
        self._changed = asyncio.Event()
        try:
            while True:
                self._changed.clear()
                while (following := self._next()) is not None:
                    self._begin(*following, work)
                _WAITING.set(len(self._waiting))
                await wait_for_event(self._changed, _RECHECK_SECONDS if self._waiting else None)
        finally:
            self._waiting.clear()
            _WAITING.set(0)
            if tasks := [turn.task for turn in self._turns.values() if turn.task.cancel()]:
                await asyncio.wait(tasks)

    async def make_way(self, incident_id: IncidentId) -> None:
        """Wait while a more urgent incident is being investigated.

        An incident that runs outside the queue never waits.
        """
        while (turn := self._turns.get(incident_id)) and self._is_outranked(turn.rank):  # noqa: ASYNC110 - also by time
            await asyncio.sleep(_RECHECK_SECONDS)

    async def hold_slot(self, turn: SlotTurn) -> None:
        """Wait until a turn holds its follower's slot, ahead of new incidents. It never waits for less urgent turns."""
        while turn.slot != "held":
            own = (each for each in self._turns.values() if each.worker == turn.worker and each.rank <= turn.rank)
            if sum(each.slot == "held" for each in own) < self.offered.get(turn.worker, math.inf):
                turn.slot = "held"
            else:
                turn.slot = "wanted"
                await asyncio.sleep(_RECHECK_SECONDS)

    def _next(self) -> tuple[IncidentId, str] | None:
        """Return the next incident that may be investigated and the worker for it, or None if all must wait."""
        ready = (each for each in self._waiting if each not in self._turns)
        first = min(ready, key=self._waiting.__getitem__, default=None)
        if first is None:
            return None
        rank = self._waiting[first]
        if self._is_outranked(rank) or (worker := self._free_worker(rank)) is None:
            return None
        paused = self._last is not None and self._last.rank <= rank and time.monotonic() < self._storm_pause_ends
        return None if paused and self.in_storm() else (first, worker)

    def _free_worker(self, rank: Rank) -> str | None:
        """Return the leader if it has a free slot, or else the follower with the most free slots, or else None."""
        turns = list(self._turns.values())
        ahead = [turn for turn in turns if turn.rank <= rank]
        if self.followers_only:
            turns = ahead  # an urgent incident must still not wait for less urgent ones
        elif sum(turn.taken_back or not turn.worker for turn in ahead) < self._at_once:
            return ""
        free = {name: _free_slots(name, slots, turns) for name, slots in self.offered.items()}
        return max((name for name in free if free[name] > 0), key=free.__getitem__, default=None)

    def _is_outranked(self, rank: Rank) -> bool:
        recent = time.monotonic() - PRECEDENCE_SECONDS
        return any(turn.rank < rank and turn.began > recent for turn in self._turns.values())

    def _begin(self, incident_id: IncidentId, worker: str, work: Work) -> None:
        task = asyncio.create_task(work(incident_id), name=f"investigate {incident_id}")
        self._last = self._turns[incident_id] = SlotTurn(self._waiting.pop(incident_id), time.monotonic(), task, worker)
        self._storm_pause_ends = self._last.began + MAX_STORM_PAUSE_SECONDS
        task.add_done_callback(lambda _: self._end(incident_id))

    def _end(self, incident_id: IncidentId) -> None:
        turn, now = self._turns.pop(incident_id), time.monotonic()
        if turn is self._last:
            self._storm_pause_ends = min(self._storm_pause_ends, now + STORM_PAUSE_FACTOR * (now - turn.began))
        self._changed.set()


def _free_slots(follower: str, slots: int, turns: Sequence[SlotTurn]) -> int:
    """Return how many more incidents a follower may read.

    A slot is free once its reading is delivered. So that a busy leader does not fall behind, it may have only as many
    delivered incidents left to finish as the follower has slots.
    """
    own = [turn for turn in turns if turn.worker == follower]
    return min(slots - sum(turn.slot != "freed" for turn in own), 2 * slots - len(own))
