"""Derives the right answer to a scenario by simulating every action.

No scenario declares its answer. An action is acceptable if it returns the simulation to normal permanently. It is
harmful if customers are worse off than with no action. Normal means that customers are served and that no intruder
reads records or uses instances. A security breach is therefore abnormal even if no request fails.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from decimal import Decimal

import numpy as np
import numpy.typing as npt

from incident_commander.core.base import ServiceName
from incident_commander.core.demo import TrueCause
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.telemetry import FloatArray
from incident_commander.fixes.catalogue import load_catalogue

from ..action_effects import ImpossibleInSimulation
from ..alarms import Alarms
from ..assumptions import Assumptions, load_assumptions
from ..scenarios import ScenarioEpisode, generate_episode, get_scenario
from ..state import TICK_SECONDS, SimulationState
from ..topology import Company, load_company
from ..world import DAY_SECONDS, World

TargetedAction = tuple[ActionName, ServiceName]
"""An action and its target."""

HORIZON_SECONDS = 3600.0
"""How long an action must keep the company healthy, counted from the decision to act.

Costs are counted for the same length of time.
"""
GLANCE_SECONDS = 540.0
"""How long an action is simulated if it has no effect. Every action has finished by this time."""
FIRST_LOOK_SECONDS = 780.0
"""How long an action is simulated if it helps too little. The action's harm is measured over this time."""
SETTLE_SECONDS = 720.0
"""How soon after the decision to act the company must be healthy again.

This allows for the slowest action, and for several minutes of recovery.
"""
QUIET_AT_THE_END_SECONDS = 600.0
NORMAL_SHARE = 0.01
"""The share of failed, slow and late requests that still counts as normal."""
HARM_SHARE = 0.02
"""The increase in the share of affected requests at which an action counts as harmful."""
_STILL_HARMED = 3 * NORMAL_SHARE
_RECENT_SECONDS = 120.0
_GLANCE_EVERY_SECONDS = 30.0
_ALARMED_SECONDS = 1800.0
"""An alarm that still fires this long after the decision is assumed never to end."""
_STRETCH_SECONDS = 150.0


@dataclass(slots=True)
class CourseSimulation:
    """One simulation of the demo company, together with the state of its alarms."""

    world: World
    alarms: Alarms
    last_firing: float | None = None
    first_firing: float | None = None

    @classmethod
    def start(cls, company: Company, episode: ScenarioEpisode, figures: Assumptions | None = None) -> CourseSimulation:
        """Create a simulation at its starting time."""
        world = World(company, episode, figures)
        return cls(world, Alarms(world.archive, world.assumptions))

    def fork(self) -> CourseSimulation:
        """Return an independent copy of the simulation."""
        return CourseSimulation(self.world.fork(), self.alarms.fork(), self.last_firing, self.first_firing)

    def run(self, until: float) -> None:
        """Simulate up to `until` seconds since the simulation began."""
        while self.world.seconds + TICK_SECONDS <= until:
            self.world.advance(min(until, self.world.seconds + _STRETCH_SECONDS))
            self._look()

    def run_to_alarm(self, until: float) -> float | None:
        """Simulate until the first alarm fires, or at most until `until`. Return the time of that alarm, if any."""
        interval = self.world.archive.interval
        while self.first_firing is None and self.world.seconds < until:
            self.world.advance(self.world.seconds + interval)
            self._look()
        return self.first_firing

    def _look(self) -> None:
        archive = self.world.archive
        for row in range(self.alarms.scrapes, archive.count):
            self.alarms.evaluate(archive, row)
            if self.alarms.any_firing():
                self.last_firing = (row + 1) * archive.interval
                if self.first_firing is None:
                    self.first_firing = self.last_firing

    def harmed_share(self, start: float, end: float) -> FloatArray:
        """Return the share of customer requests that failed or were slow or late, for each scrape between two times."""
        archive = self.world.archive
        felt = archive.customers[slice(*self.rows(start, end))]
        share: FloatArray = felt[:, 1:4].sum(axis=1) / np.maximum(felt[:, 0], 1e-9)
        return share

    def intruded(self, start: float, end: float) -> npt.NDArray[np.bool_]:
        """Return, for each scrape between two times, whether an intruder read records or used instances."""
        found: npt.NDArray[np.bool_] = self.world.archive.intrusion[slice(*self.rows(start, end))].sum(axis=1) > 0
        return found

    def rows(self, start: float, end: float) -> tuple[int, int]:
        """Return the half-open range of the archive's rows between two times."""
        archive = self.world.archive
        return int(start / archive.interval), min(int(end / archive.interval), archive.count)

    def well_again(self, since: float, end: float) -> float | None:
        """Return when the company had fully recovered, or None if it was not healthy for the last minutes before `end`.

        Args:
            end: The end of the period to examine. The simulation must already have reached this time.
        """
        if self.last_firing is not None and self.last_firing > end - QUIET_AT_THE_END_SECONDS:
            return None
        interval = self.world.archive.interval
        minute = max(1, round(60 / interval))
        smooth = np.convolve(self.harmed_share(since, end), np.ones(minute) / minute, mode="valid")
        bad = np.flatnonzero((smooth > NORMAL_SHARE) | self.intruded(since, end)[: len(smooth)])
        ended = since + (float(bad[-1]) + minute) * interval if len(bad) else since
        return ended if ended <= end - QUIET_AT_THE_END_SECONDS else None


def derive_true_cause(
    scenario: str,
    seed: int,
    asked: Collection[TargetedAction] | None = None,
    figures: Assumptions | None = None,
    company: Company | None = None,
) -> TrueCause:
    """Derive the answer of a scenario and seed by trying actions, and comparing each with no action.

    Args:
        asked: The actions to try, or None to try all, which is slower. If none of them fixes the fault, the other
            actions are tried too, to find out whether any action does.
        figures: The assumptions, or None to use the defaults.
        company: The company to simulate, or None to use the default one.

    Raises:
        ValueError: there is no such scenario.
    """
    company = company or load_company()
    episode = generate_episode(company, get_scenario(scenario), seed)
    course, decided = simulate_until_decision(company, episode, figures)
    control = Control.run(course, decided)
    everything = _everything(company, episode)
    tried = _try(everything if asked is None else asked, course, control, episode)
    if asked is not None and episode.fault is not None and "mends" not in tried.values():
        tried |= _try([action for action in everything if action not in tried], course, control, episode)
    return TrueCause(
        service=episode.service,
        fault=episode.fault,
        onset=course.world.moment(episode.onset) if episode.fault is not None else None,
        acceptable=tuple(action for action, verdict in tried.items() if verdict == "mends"),
        harmful=tuple(action for action, verdict in tried.items() if verdict == "harms"),
        explanation=episode.explanation,
    )


def _everything(company: Company, episode: ScenarioEpisode) -> list[TargetedAction]:
    """Return every combination of an action and a service.

    If the company has several brands, only the faulty service and the edge service are included.
    """
    targets = [service.name for service in company.services]
    if any(service.brand for service in company.services):
        targets = [name for name in targets if name in (episode.service, targets[0])] if episode.fault else []
    return [(name, target) for name in load_catalogue().default_actions for target in targets]


def _try(
    actions: Iterable[TargetedAction], course: CourseSimulation, control: Control, episode: ScenarioEpisode
) -> dict[TargetedAction, str]:
    """Return a verdict for each action that the simulation accepts."""
    verdicts: dict[TargetedAction, str] = {}
    for name, target in actions:
        trial = course.fork()
        try:
            trial.world.accept(Action(name=name, target=target), control.decided)
        except ImpossibleInSimulation:
            continue
        verdicts[name, target] = _judge(trial, control, to_the_end=episode.fault is not None)
    return verdicts


def compute_cost_per_minute(rate_failed: float, rate_slow: float, assumptions: Assumptions) -> Decimal:
    """Return the cost in USD per minute, given failed and slow requests per second."""
    failed = Decimal(str(round(rate_failed * 60 * assumptions.usd_per_failed_request.value, 4)))
    return failed + Decimal(str(round(rate_slow * 60 * assumptions.usd_per_slow_request.value, 4)))


_reached: dict[tuple[str, int, Assumptions, int], tuple[CourseSimulation, float]] = {}


def simulate_until_decision(
    company: Company, episode: ScenarioEpisode, figures: Assumptions | None = None
) -> tuple[CourseSimulation, float]:
    """Simulate up to the time at which a fast responder would act, and return the simulation and that time.

    That time is the first alarm plus the assumed duration of the response stages from detection to authorisation.

    The newest result is cached, because the answer, the baselines and the outcome of a run all start from it. Callers
    must fork the returned simulation and must not change it.
    """
    figures = figures or load_assumptions()
    asked = (episode.scenario, episode.seed, figures, len(company.services))
    if asked in _reached:
        return _reached[asked]
    course = CourseSimulation.start(company, episode, figures)
    alarmed = course.run_to_alarm(DAY_SECONDS - HORIZON_SECONDS)
    stages = course.world.assumptions.stage_seconds()
    thinking = sum(stages[s] for s in ("detect", "diagnose", "predict", "propose", "deliberate", "authorise"))
    decided = (alarmed if alarmed is not None else episode.onset + SETTLE_SECONDS) + thinking
    course.run(decided)
    _reached.clear()
    _reached[asked] = course, course.world.seconds
    return course, course.world.seconds


@dataclass(frozen=True, slots=True)
class Control:
    """The simulation without any action, which serves as the control for trials of actions.

    Attributes:
        glances: Snapshots taken at regular times after `decided`, keyed by seconds since the simulation began. Each has
            the model's state and the forces (injected faults or load) that have been ended.
    """

    course: CourseSimulation
    decided: float
    glances: dict[float, tuple[SimulationState, frozenset[int]]]

    @classmethod
    def run(cls, course: CourseSimulation, decided: float) -> Control:
        """Simulate a copy of `course` without any action, until `HORIZON_SECONDS` after `decided`."""
        control = course.fork()
        glances: dict[float, tuple[SimulationState, frozenset[int]]] = {}
        for seconds in np.arange(_GLANCE_EVERY_SECONDS, GLANCE_SECONDS, _GLANCE_EVERY_SECONDS):
            at = decided + float(seconds)
            control.run(at)
            glances[at] = control.world.state.fork(), control.world.cleared
        control.run(decided + HORIZON_SECONDS)
        return cls(control, decided, glances)

    def recent_harm(self, look: float) -> float:
        """Return the share of affected customer requests shortly before `look`."""
        return float(self.course.harmed_share(look - _RECENT_SECONDS, look).mean())

    def harm_added(self, trial: CourseSimulation, until: float, look: float) -> float:
        """Return how much an action increased the share of affected requests, compared with no action.

        The increase is summed from the decision up to `until`, and averaged over the period from the decision up to
        `look`.
        """
        more = trial.harmed_share(self.decided, until) - self.course.harmed_share(self.decided, until)
        return float(more.sum()) / len(self.course.harmed_share(self.decided, look))


def _judge(trial: CourseSimulation, control: Control, *, to_the_end: bool) -> str:
    """Return the verdict on a trial of an action: `mends`, `harms` or `does not help`.

    Args:
        to_the_end: Whether to simulate long enough to confirm a fix. This is false if there is no fault, because
            nothing can be fixed then, and any harm shows early.
    """
    decided = control.decided
    for glance, (state, cleared) in control.glances.items():
        trial.run(glance)
        if trial.world.goes_on_as(state, cleared):
            return _as_untouched(trial, control, glance, to_the_end=to_the_end)
    look = decided
    for look in (decided + GLANCE_SECONDS, decided + FIRST_LOOK_SECONDS):
        trial.run(look)
        recent = float(trial.harmed_share(look - _RECENT_SECONDS, look).mean())
        in_vain = recent > _STILL_HARMED and recent > 0.9 * control.recent_harm(look)
        if in_vain or trial.intruded(look - _RECENT_SECONDS, look)[-1]:
            break
    else:
        if recent <= _STILL_HARMED and to_the_end:
            while trial.world.seconds < decided + HORIZON_SECONDS and not _has_relapsed(trial, decided):
                trial.run(min(decided + HORIZON_SECONDS, trial.world.seconds + _STRETCH_SECONDS))
            if trial.world.seconds >= decided + HORIZON_SECONDS and find_lasting_recovery(trial, decided) is not None:
                return "mends"
    return "harms" if control.harm_added(trial, look, look) > HARM_SHARE else "does not help"


def _as_untouched(trial: CourseSimulation, control: Control, since: float, *, to_the_end: bool) -> str:
    """Return the verdict on an action whose simulation is identical to the control from `since` onwards."""
    decided = control.decided
    if to_the_end and find_lasting_recovery(control.course, decided) is not None:
        return "mends"
    given_up = control.recent_harm(decided + GLANCE_SECONDS) > _STILL_HARMED
    look = decided + (GLANCE_SECONDS if given_up else FIRST_LOOK_SECONDS)
    return "harms" if control.harm_added(trial, since, look) > HARM_SHARE else "does not help"


def _has_relapsed(trial: CourseSimulation, decided: float) -> bool:
    """Return whether the problem persists or has returned after the time that is allowed for recovery.

    This is the case if customers were recently affected, or if an alarm is still firing long after the decision.
    """
    now = trial.world.seconds
    if now - _STRETCH_SECONDS < decided + SETTLE_SECONDS:
        return False
    if now >= decided + _ALARMED_SECONDS and trial.alarms.any_firing():
        return True
    return bool(trial.harmed_share(now - _STRETCH_SECONDS, now).mean() > 2 * NORMAL_SHARE)


def find_lasting_recovery(course: CourseSimulation, since: float) -> float | None:
    """Return the time at which the company recovered permanently.

    Return None if it recovered more than `SETTLE_SECONDS` after `since`, or if an alarm did not end.
    """
    ended = course.well_again(since, course.world.seconds)
    return ended if ended is not None and ended <= since + SETTLE_SECONDS else None
