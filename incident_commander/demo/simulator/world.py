"""Simulates the demo company for one run.

The result depends only on the scenario, the seed, and the received actions with their times.
"""

from datetime import UTC, datetime, timedelta

import numpy as np

from incident_commander.core.fixes.plan import Action
from incident_commander.core.telemetry import Change, FloatArray

from .action_effects import Received, apply_action_disruption, apply_action_result, check_action
from .archive import COLUMN, SampleArchive, list_exported_metrics
from .assumptions import Assumptions, load_assumptions
from .forces import apply_forces
from .load import Demand, create_random_generator
from .model import SimulationModel
from .scenarios import ScenarioEpisode
from .signals.meters import NOISES, Meters
from .state import TICK_SECONDS, Influence, SimulationState
from .topology import Company

CALENDAR_STARTS = datetime(2026, 3, 2, tzinfo=UTC)
"""The first day of the demo company's calendar, which is a Monday."""
HISTORY_SECONDS = 3600.0
"""Length of the quiet history before a run starts."""
DAY_SECONDS = 3 * 3600.0
"""The length of a simulated demo day. If no alert has fired by the end of the day, no alert fires later."""

_NOISE_BLOCK = 64
_FELT = 6


class World:
    """The simulation of the company in one episode. Time only moves forward, and `archive` holds the samples so far."""

    def __init__(self, company: Company, episode: ScenarioEpisode, assumptions: Assumptions | None = None) -> None:
        self.company = company
        self.assumptions = assumptions or load_assumptions()
        self.epoch = CALENDAR_STARTS + timedelta(days=episode.day, hours=episode.start_hour)
        self.tick = 0
        self._episode = episode
        self._model = SimulationModel(company)
        self._meters = Meters(company)
        self._influence = Influence.calm(self._model.size)
        self.state = self._model.rest()
        for i, percent in episode.disk_start.items():
            self.state.disk[i] = percent
        for i, memory in episode.memory_start.items():
            self.state.memory[i] = [memory - 0.6 * k for k in range(len(self.state.memory[i]))]
        self._demand = Demand(episode.seed, episode.start_hour, company.company.daily_swing)
        self._received: list[Received] = []
        self._cleared: set[int] = set()
        self._finished = 0
        self._kills = [0.0] * len(company.services)
        self._felt = [0.0] * _FELT
        self._felt_ticks = 0
        self._ticks_per_scrape = round(self.assumptions.scrape_interval_seconds.value / TICK_SECONDS)
        self._noise: tuple[int, FloatArray] = (-1, np.zeros(0))
        edges = [
            (company.index[s.name], company.index[c], weight) for s in company.services for c, weight in s.calls.items()
        ]
        self.archive = SampleArchive(
            epoch=self.epoch,
            interval=self.assumptions.scrape_interval_seconds.value,
            services=company.services,
            topology=company.topology(),
            exported=tuple(
                list_exported_metrics(s, holds_credentials=company.holds_credentials(s.name)) for s in company.services
            ),
            edges=tuple(edges),
            text_seed=int(create_random_generator(episode.seed, 20).integers(2**31)),
        )
        self._changes = [
            Change(
                at=self.moment(c.at), service=c.service, kind=c.kind, reference=c.reference, summary=c.summary,
                author=c.author, detail=c.detail,
            )
            for c in episode.changes
        ]  # fmt: skip
        self._deployed = {c.service: c.at for c in episode.changes if c.kind == "deploy"}

    @property
    def seconds(self) -> float:
        """The simulated seconds that have passed so far."""
        return self.tick * TICK_SECONDS

    def moment(self, seconds: float) -> datetime:
        """Convert seconds since the simulation began to simulated time."""
        return self.epoch + timedelta(seconds=seconds)

    def seconds_at(self, moment: datetime) -> float:
        """Convert a simulated time to seconds since the simulation began."""
        return (moment - self.epoch).total_seconds()

    def consider(self, action: Action, at: float) -> Received:
        """Check an action as if it were received at `at`, and return it with its times, without applying it.

        Raises:
            ImpossibleInSimulation: the action would be refused; the message says why.
        """
        return check_action(self.company, self.assumptions, self.state, action, at, self._deployed)

    def accept(self, action: Action, at: float) -> Received:
        """Apply an action at time `at`, which must not be earlier than the time that the simulation has reached.

        Raises:
            ImpossibleInSimulation: the action is refused; nothing is done.
        """
        received = self.consider(action, at)
        self.replay(received)
        return received

    def replay(self, received: Received) -> None:
        """Apply an action that was accepted earlier, using its original times of receipt and completion."""
        self._received.append(received)
        self._received.sort(key=lambda r: (r.completed_at, r.received_at))

    def advance(self, until: float) -> None:
        """Compute up to `until` seconds since the simulation began. Repeated calls with the same time do nothing."""
        last = int(until / TICK_SECONDS + 1e-9)
        while self.tick < last:
            self._step()

    def goes_on_as(self, state: SimulationState, cleared: frozenset[int]) -> bool:
        """Return whether this simulation will continue exactly like one with the given state and cleared forces.

        This is the case if its state and cleared forces equal the given values, and no action is still running.
        """
        return self._finished == len(self._received) and self.cleared == cleared and self.state == state

    @property
    def cleared(self) -> frozenset[int]:
        """The indexes of the forces (injected faults or load) that actions have ended permanently."""
        return frozenset(self._cleared)

    def fork(self) -> World:
        """Return an independent copy of the simulation. The copy generates its own log lines and spans."""
        twin = World(self.company, self._episode, self.assumptions)
        twin.tick = self.tick
        twin.state = self.state.fork()
        twin._received = self._received[:]
        twin._cleared = set(self._cleared)
        twin._finished = self._finished
        twin._kills = self._kills[:]
        twin._felt = self._felt[:]
        twin._felt_ticks = self._felt_ticks
        twin.archive.count = self.archive.count
        twin.archive.rows = self.archive.rows.copy()
        twin.archive.failing = self.archive.failing.copy()
        twin.archive.customers = self.archive.customers.copy()
        twin.archive.intrusion = self.archive.intrusion.copy()
        twin.archive.changes = self.archive.changes[:]
        return twin

    def _step(self) -> None:
        at = self.tick * TICK_SECONDS
        influence = self._influence = Influence.calm(self._model.size)
        influence.demand = self._demand.at(self.tick)
        while self._finished < len(self._received) and self._received[self._finished].completed_at <= at:
            received = self._received[self._finished]
            apply_action_result(self.company, self.state, self._episode.forces, self._cleared, received)
            self._finished += 1
        running = [r for r in self._received if r.received_at <= at < r.completed_at]
        apply_action_disruption(self.company, self.state, running)
        apply_forces(self._episode.forces, self._cleared, at, influence)
        self._model.step(self.state, influence)
        self.tick += 1
        state = self.state
        for i, kills in enumerate(state.oom_kills):
            self._kills[i] += kills
        felt_now = (state.customers, state.failed, state.slow, state.late, state.exposed, state.stolen)
        for k, felt in enumerate(felt_now):
            self._felt[k] += felt
        self._felt_ticks += 1
        if self.tick % self._ticks_per_scrape == 0:
            self._scrape()

    def _scrape(self) -> None:
        """Measure every service as an exporter would, with small errors."""
        now = self.tick * TICK_SECONDS
        number = self.tick // self._ticks_per_scrape
        state = self.state
        row = self._meters.read(state, self._influence, self._kills, self._noise_of(number))
        for glitch in self._episode.glitches:
            if glitch.start <= now < glitch.end:
                column = COLUMN[glitch.metric]
                row[glitch.position, column] = min(glitch.most, row[glitch.position, column] + glitch.add)
        failing = [state.timed_out.get((caller, callee), 0.0) for caller, callee, _ in self.archive.edges]
        felt = [each / self._felt_ticks for each in self._felt]
        self.archive.append(row, failing, felt[:4], felt[4:])
        while len(self.archive.changes) < len(self._changes):
            change = self._changes[len(self.archive.changes)]
            if self.seconds_at(change.at) > now:
                break
            self.archive.changes.append(change)
        self._kills = [0.0] * len(self._kills)
        self._felt = [0.0] * _FELT
        self._felt_ticks = 0

    def _noise_of(self, number: int) -> FloatArray:
        block, inside = divmod(number, _NOISE_BLOCK)
        if self._noise[0] != block:
            shape = (_NOISE_BLOCK, len(self.company.services))
            old = create_random_generator(self._episode.seed, 3, block).normal(0, 0.025, (*shape, 8))
            new = create_random_generator(self._episode.seed, 4, block).normal(0, 0.025, (*shape, NOISES - 8))
            self._noise = (block, np.concatenate([old, new], axis=2))
        found: FloatArray = self._noise[1][inside]
        return found
