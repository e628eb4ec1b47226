"""Starts, restores and ends demo runs, and provides the right answers. The agents cannot read these answers."""

import asyncio
import math
import secrets
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Protocol

from cachetools import FIFOCache

from incident_commander.core.base import Digest, JsonObject, RunId
from incident_commander.core.demo import ApproverKind, Baseline, Courses, DemoRun, Pacing, TrueCause
from incident_commander.core.diagnosis.findings import Prediction
from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment, Policy
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Topology

from .action_effects import Received
from .alarms import Alarms
from .archive import SampleArchive
from .assumptions import Assumptions, load_assumptions
from .clock import Dial, yield_to_event_loop
from .hindsight.courses import (
    Hindsight,
    RunOutcome,
    SimulatedEscalation,
    build_impact_courses,
    compute_hindsight,
    compute_run_outcome,
)
from .ports import build_demo_environment
from .runs import Runs
from .scenarios import Scenario, generate_episode, get_scenario, load_scenarios
from .signals.exposition import export_demo_metrics
from .signals.logs import generate_scrape_logs
from .signals.traces import generate_scrape_spans
from .simulation_requests import SimulationQueue
from .simulation_server import STRETCH_TICKS, serve_simulation
from .state import TICK_SECONDS
from .topology import Company, load_company
from .world import DAY_SECONDS, HISTORY_SECONDS, World

POLICY_FILE = Path(__file__).parent / "policy.toml"
TRUST_FILE = Path(__file__).parent / "trust.toml"
"""The file that defines what is allowed in the demo company, in the format of the action policy."""
MAX_PACE = 600.0
_REMEMBERED = 64
ENDED_IN_MEMORY = 4
"""The number of ended runs that stay in memory after their telemetry is read. Each run uses several megabytes."""


class Compute(Protocol):
    """Computes the right answer and the outcome of a run, in another process if possible."""

    async def hindsight(self, scenario: str, seed: int, figures: Assumptions) -> Hindsight:
        """Return the result of `compute_hindsight`."""

    async def outcome(
        self,
        scenario: str,
        seed: int,
        received: Sequence[Received],
        predictions: Sequence[Prediction],
        figures: Assumptions,
        escalation: SimulatedEscalation | None = None,
    ) -> RunOutcome:
        """Return the result of `compute_run_outcome`."""


@dataclass(frozen=True, slots=True)
class _Here:
    company: Company

    async def hindsight(self, scenario: str, seed: int, figures: Assumptions) -> Hindsight:
        return await asyncio.to_thread(compute_hindsight, scenario, seed, figures, self.company)

    async def outcome(
        self,
        scenario: str,
        seed: int,
        received: Sequence[Received],
        predictions: Sequence[Prediction],
        figures: Assumptions,
        escalation: SimulatedEscalation | None = None,
    ) -> RunOutcome:
        return await asyncio.to_thread(
            compute_run_outcome, scenario, seed, received, predictions, figures, escalation, self.company
        )


@dataclass(frozen=True, slots=True)
class _Simulation:
    """A running simulation, with its clock, its message queue and its archive of samples."""

    run: DemoRun
    line: SimulationQueue
    dial: Dial
    archive: SampleArchive
    task: asyncio.Task[None]


class DemoCompany:
    """All demo runs of this installation.

    Args:
        policy: The action policy for demo runs.
        post_alerts: Posts an Alertmanager webhook v4 body to the same endpoint as real alerts.
        wall: The wall clock.
        compute: Runs the simulated trials that find the right answer. If None, they run in a thread of this process.
        assumptions: The assumptions for every run of this company, or None to use the defaults.
        company: The company to simulate, or None to use the default one. `compute` must simulate the same company.
    """

    def __init__(
        self,
        database: Database,
        policy: Policy,
        post_alerts: Callable[[JsonObject], Awaitable[None]],
        wall: Callable[[], datetime],
        compute: Compute | None = None,
        assumptions: Assumptions | None = None,
        company: Company | None = None,
    ) -> None:
        self.assumptions = assumptions or load_assumptions()
        self._company = company or load_company()
        self._compute = compute or _Here(self._company)
        self._runs = Runs(database)
        self._policy = policy
        self._post_alerts = post_alerts
        self._wall = wall
        self._running: dict[RunId, _Simulation] = {}
        self._building = asyncio.Lock()
        self._leads = True
        self._hindsight: FIFOCache[tuple[str, int], asyncio.Future[Hindsight]] = FIFOCache(_REMEMBERED)
        self._outcomes: FIFOCache[tuple[RunId, int, SimulatedEscalation | None, tuple[Digest, ...]], RunOutcome] = (
            FIFOCache(_REMEMBERED)
        )

    def scenarios(self) -> tuple[Scenario, ...]:
        return load_scenarios()

    def topology(self) -> Topology:
        """Return the call graph of the services."""
        return self._company.topology()

    async def start(
        self,
        scenario: str | None,
        seed: int | None,
        *,
        pace: float | None = None,
        external_alerting: bool = False,
        approver: ApproverKind = "modelled",
        faults: Mapping[Voter, VoterFault] | None = None,
        pacing: Pacing | None = None,
        by_visitor: bool = False,
    ) -> DemoRun:
        """Start a run and simulate its history before the fault. A scenario or seed of None is chosen at random.

        Raises:
            ValueError: the scenario, seed or pace is invalid; the message lists the valid values.
        """
        if seed is None:
            seed = secrets.randbelow(100_000)
        if not 0 <= seed < 2**32:
            raise ValueError(f"the seed must be a whole number from 0 to {2**32 - 1}, not {seed}")
        if pace is not None and not (math.isfinite(pace) and 0 < pace <= MAX_PACE):
            raise ValueError(f"the pace must be above 0 and at most {MAX_PACE:g}, not {pace:g}")
        if external_alerting and pace is None:
            raise ValueError("external alerting needs a run with a pace: set one")
        chosen = get_scenario(scenario) if scenario is not None else secrets.choice(load_scenarios())
        world = World(self._company, generate_episode(self._company, chosen, seed), self.assumptions)
        opened_at = world.moment(HISTORY_SECONDS)
        run = DemoRun(
            id=RunId(f"run-{secrets.token_hex(6)}"),
            scenario=chosen.name,
            seed=seed,
            pace=pace,
            external_alerting=external_alerting,
            approver=approver,
            faults=dict(faults or {}),
            epoch=world.epoch,
            opened_at=opened_at,
            started_at=self._wall(),
            clock_at=opened_at,
            pacing=pacing,
            by_visitor=by_visitor,
        )
        await self._runs.add(run)
        if self._leads:
            await self._simulation_of(run.id)
            self._derive(run.scenario, run.seed)
        return run

    async def run_to_first_alert(self, run: RunId) -> bool:
        """Advance a run until its first alerts have been posted.

        This is for runs whose clock advances only on request. Return False if the simulated day ends without an alert.
        """
        simulation = await self._simulation_of(run)
        day_ends = simulation.run.epoch + timedelta(seconds=DAY_SECONDS)
        return await simulation.line.advance(day_ends, stop_at_alert=True)

    async def environment(self, run: RunId) -> Environment:
        """Return the ports of a run.

        Raises:
            UnknownDemoRun: there is no such run.
        """
        simulation = await self._simulation_of(run)
        environment = build_demo_environment(
            simulation.dial, simulation.line, simulation.archive, self._policy, self.assumptions
        )
        approver = None if simulation.run.approver == "person" else environment.approver
        return replace(environment, approver=approver, voter_faults=simulation.run.faults)

    async def has_ended(self, run: RunId) -> bool:
        """Return whether a run has ended permanently."""
        return (await self._runs.get(run)).ended

    async def let_pass(self, run: RunId, seconds: float) -> None:
        """Advance the simulated time."""
        environment = await self.environment(run)
        await environment.clock.advance_to(await environment.clock.now() + timedelta(seconds=seconds))

    async def end(self, run: RunId) -> None:
        """End a run. Its simulation stops, posts no more alerts, and exports no more metrics."""
        async with self._building:  # so that nobody restores the simulation before its end is stored
            simulation = self._running.pop(run, None)
            stored = await self._runs.get(run)
            if simulation is not None:
                reached = simulation.dial.now()
                await _stop(simulation)
                simulation.dial.stop(reached)
            else:
                reached = self._dial(stored).now()
            if not stored.ended:
                await self._runs.store_clock(run, reached, ended=True)

    async def reset(self) -> None:
        """End every run."""
        for run in await self._runs.active():
            await self.end(run.id)

    async def lead(self, leads: bool) -> None:
        """Set whether this worker is the leader.

        On other workers, simulations are read-only copies that post no alerts.
        """
        async with self._building:
            self._leads = leads
            await self.close()

    async def tick(self) -> None:
        """Bring this process's simulations up to date with the changes that other processes have made.

        This resumes the runs that advance with real time, stops the runs that have ended, and reloads outdated copies.
        """
        here = [simulation.run for simulation in self._running.values() if not simulation.run.ended]
        active = {run.id: run for run in await self._runs.active()}
        for run in here:
            if run.id not in active:
                await self.end(run.id)
            elif not self._leads and run != active[run.id] and (outdated := self._running.pop(run.id, None)):
                await _stop(outdated)
        for run in active.values():
            if run.pace is not None and run.id not in self._running:
                await self._simulation_of(run.id)

    async def close(self) -> None:
        """Stop every simulation. The runs continue from the same point when they are needed again."""
        stopping, self._running = self._running, {}
        for each in stopping.values():
            await _stop(each)

    async def answer(self, run: RunId) -> TrueCause:
        """Return the true cause, for the evaluation after the run. The agents have no access to it.

        Raises:
            UnknownDemoRun: there is no such run.
        """
        stored = await self._runs.get(run)
        return (await self._derive(stored.scenario, stored.seed)).answer

    async def baseline(self, scenario: str, seed: int) -> Baseline:
        """Return the baselines for a scenario and seed: one with the modelled engineer, and one with no response.

        Raises:
            ValueError: there is no such scenario.
        """
        return (await self._derive(scenario, seed)).baseline

    async def outcome(
        self, run: RunId, predictions: tuple[Prediction, ...], incident: Incident | None = None
    ) -> RunOutcome:
        """Return what the run's incident cost, and which predictions would have come true if nobody had acted.

        If `incident` was escalated to a person, the simulated engineer takes over at the time of the escalation.

        Raises:
            UnknownDemoRun: there is no such run.
        """
        stored = await self._runs.get(run)
        received = await self._journal(stored)
        escalation = None
        if incident is not None and incident.status == "escalated" and incident.ended_at is not None:
            escalation = SimulatedEscalation(incident.ended_at, (await self.answer(run)).acceptable)
        asked = (run, len(received), escalation, tuple(prediction.reference() for prediction in predictions))
        known = self._outcomes.get(asked)
        if known is None:
            known = await self._compute.outcome(
                stored.scenario, stored.seed, received, predictions, self.assumptions, escalation
            )
            self._outcomes[asked] = known
        return known

    async def courses(
        self, run: RunId, predictions: tuple[Prediction, ...], incident: Incident | None = None
    ) -> Courses:
        """Return a run's customer impact over time in three cases: agents, simulated engineer, and no response.

        The impact adds up to the costs that `baseline` and `outcome` return.

        Raises:
            UnknownDemoRun: there is no such run.
        """
        stored = await self._runs.get(run)
        return build_impact_courses(
            await self._derive(stored.scenario, stored.seed), await self.outcome(run, predictions, incident)
        )

    def exposition(self) -> str:
        """Return the metrics, in Prometheus text format, of every run that advances with real time."""
        return export_demo_metrics(
            {run: simulation.archive for run, simulation in self._running.items() if simulation.dial.pace is not None}
        )

    def _derive(self, scenario: str, seed: int) -> asyncio.Future[Hindsight]:
        """Return a future for a seed's right answer and baselines.

        The computation begins when a run starts, so that the result is ready when the run ends.
        """
        known = self._hindsight.get((scenario, seed))
        if known is None or (known.done() and (known.cancelled() or known.exception() is not None)):
            known = asyncio.ensure_future(self._compute.hindsight(scenario, seed, self.assumptions))
            self._hindsight[scenario, seed] = known
        return known

    async def _simulation_of(self, run_id: RunId) -> _Simulation:
        """Return the simulation of a run, restoring it from the database if it is not running."""
        async with self._building:
            simulation = self._running.get(run_id)
            if simulation is not None and not simulation.task.done():
                return simulation
            run = await self._runs.get(run_id)
            dial = self._dial(run)
            episode = generate_episode(self._company, get_scenario(run.scenario), run.seed)
            world = World(self._company, episode, self.assumptions)
            for received in await self._journal(run):
                world.replay(received)
            alarms = Alarms(world.archive, world.assumptions)
            end = world.seconds_at(dial.now())
            while world.seconds + TICK_SECONDS <= end:
                world.advance(min(end, world.seconds + STRETCH_TICKS * TICK_SECONDS))
                for row in range(alarms.scrapes, world.archive.count):
                    alarms.evaluate(world.archive, row)
                    generate_scrape_logs(world.archive, row)
                    generate_scrape_spans(world.archive, row)
                await yield_to_event_loop()
            line = SimulationQueue()
            role = run if self._leads else run.model_copy(update={"external_alerting": True})
            task = asyncio.create_task(
                serve_simulation(role, world, alarms, line, dial, self._runs, self._post_alerts),
                name=f"practice world {run_id}",
            )
            task.add_done_callback(lambda _: line.close())
            simulation = self._running[run_id] = _Simulation(run, line, dial, world.archive, task)
            for ended in [each for each in self._running.values() if each.run.ended][:-ENDED_IN_MEMORY]:
                await _stop(self._running.pop(ended.run.id))
            return simulation

    def _dial(self, run: DemoRun) -> Dial:
        dial = Dial(run.opened_at, run.started_at, run.pace, self._wall)
        if run.ended:
            dial.stop(run.clock_at)
        elif run.pace is None:
            dial.set(run.clock_at)
        return dial

    async def _journal(self, run: DemoRun) -> list[Received]:
        """Return the actions that a run accepted, in the form that the simulation replays."""
        taken: list[Received] = []
        for entry in await self._runs.journal(run.id):
            if entry.applied:
                at = (entry.received_at - run.epoch).total_seconds()
                taken.append(Received(entry.action, at, at + self.assumptions.action_seconds(entry.action.name)))
        return taken


async def _stop(simulation: _Simulation) -> None:
    simulation.task.cancel()
    await asyncio.gather(simulation.task, return_exceptions=True)
