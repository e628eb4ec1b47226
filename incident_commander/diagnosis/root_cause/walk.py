"""Walks from the alerts along the dependencies, to the deepest components that fail by themselves."""

from collections.abc import Mapping
from dataclasses import dataclass

from incident_commander.core.base import ServiceName

from ..meaning.observation_kinds import HOST_CHANGES, NOT_REACHED, UNLINKED_CHANGE
from ..observations.observation import MIN_SIGNIFICANT_STRENGTH, Observation, follows_change
from .dependencies import Dependencies
from .incident_reading import IncidentReading
from .states import CLEAR_STRENGTH, POSSIBLE_PATH_WEIGHT, ComponentState

_UNKNOWN_PATH_WEIGHT = 0.6
"""The weight of a component that no path leads to, if some calls on the way are not known."""
_NO_PATH_WEIGHT = 0.3
"""The weight of a component that no path leads to, although all calls are known. Components may share a machine."""
_MIN_TIMELY_SIZE = 0.8
"""The size of an event on a host that happened within about five minutes before the symptoms."""
_MAX_IMMEDIATE_SECONDS = 30.0
"""Errors that begin this close to a change in another component are unlikely to be a coincidence."""
_NO_PROBLEMS = HOST_CHANGES | {UNLINKED_CHANGE, "changed", "setting", "demand", "unmonitored"}
"""The kinds of observation that a harmless change also brings about."""
_STOPS = ("down", "suspended")
_UNDONE_WORK = frozenset(("backlog", "stalled", "idle", "no_consumers", "cut_off"))
"""The kinds of observation that show that some work is no longer done, but not by whom."""


@dataclass(frozen=True, slots=True)
class Walk:
    """How the alerts lead to the components that have observations.

    Attributes:
        linked: The components that a known path leads to from an alert. Some of its calls may only be assumed.
        linked_by_observation: Those of them whose path has no assumed call.
        linked_by_timing: Those of them that are linked by an event on their host. See `_failed_after_event`.
        unmissed: Those of the latter that have stopped, although nothing shows that they were needed. They are leads.
        strengths: How clearly each component fails by itself, reduced if the path to it is doubtful.
    """

    dependencies: Dependencies
    states: Mapping[ServiceName, ComponentState]
    linked: frozenset[ServiceName]
    linked_by_observation: frozenset[ServiceName]
    linked_by_timing: frozenset[ServiceName]
    unmissed: frozenset[ServiceName]
    strengths: Mapping[ServiceName, float]

    def ends_at(self, name: ServiceName) -> bool:
        """Return whether the walk ends at a component, because it clearly fails by itself."""
        return name in self.states and self.states[name].fails_by_itself and self.strengths[name] >= CLEAR_STRENGTH

    def ends_at_own_fault(self, name: ServiceName) -> bool:
        """Return whether the walk ends at a fault that load or a slow dependency cannot bring about."""
        return self.ends_at(name) and not self.states[name].main.is_effect

    def reaches(self, name: ServiceName) -> bool:
        """Return whether a component has observations, and a known path leads to it from an alert."""
        return name in self.states and name in self.linked

    @property
    def ends(self) -> tuple[ComponentState, ...]:
        """The states of the components that clearly fail by themselves, and that a known path leads to."""
        return tuple(state for name, state in self.states.items() if self.ends_at(name) and self.reaches(name))

    def waits_for(self, name: ServiceName) -> tuple[float, ServiceName | None]:
        """Return the share of a service's problem that a dependency explains, and the name of that dependency."""
        if state := self.states.get(name):
            return state.explained_share, state.waits_for
        failing = self.dependencies.known(name) & self.states.keys()
        return max(((min(1.0, self.strengths[each] / CLEAR_STRENGTH), each) for each in failing), default=(0.0, None))


def walk_from_alerts(
    reading: IncidentReading, dependencies: Dependencies, states: Mapping[ServiceName, ComponentState]
) -> Walk:
    """Follow the dependencies from the alerts.

    If no alert identifies a component, the walk starts everywhere. That only ranks the leads: see `is_only_a_lead`.
    """
    starts = _starting_points(reading, states) or frozenset(states)
    linked = starts.union(*map(dependencies.known, starts))
    by_timing = _linked_by_timing(linked, states, reading)
    unmissed = frozenset(name for name in by_timing - linked if _is_unmissed(states[name].main, reading))
    linked |= by_timing
    possibly_linked = starts.union(*map(dependencies.possible, starts))
    alerts_have_own_events = bool(reading.alerted) and reading.alerted <= by_timing

    def path_weight(name: ServiceName) -> float:
        if name in linked:
            return 1.0
        if alerts_have_own_events and _failed_after_event(states[name], reading):
            return _NO_PATH_WEIGHT  # Each has its own explanation, so these are two faults.
        if name in possibly_linked:
            return POSSIBLE_PATH_WEIGHT
        return _NO_PATH_WEIGHT if reading.components.are_calls_known(*linked) else _UNKNOWN_PATH_WEIGHT

    strengths = {name: state.strength * path_weight(name) for name, state in states.items()}
    by_observation = starts.union(*map(dependencies.find_observed, starts))
    return Walk(dependencies, states, linked, by_observation, by_timing, unmissed, strengths)


def _linked_by_timing(
    linked: frozenset[ServiceName], states: Mapping[ServiceName, ComponentState], reading: IncidentReading
) -> frozenset[ServiceName]:
    """Return the components whose failure is so close to the symptoms that an unknown call must connect the two.

    A host probe misses most short connections. A fault of another kind on a known path is still the better explanation.
    """
    failing = {name for name, state in states.items() if state.fails_by_itself and state.strength >= CLEAR_STRENGTH}
    timely = frozenset(name for name in failing if _failed_after_event(states[name], reading))
    has_other_explanation = any(not states[name].main.is_effect for name in (failing & linked) - timely)
    if has_other_explanation or timely & linked or reading.components.are_calls_known(*linked):
        return timely & linked
    return timely


def _failed_after_event(state: ComponentState, reading: IncidentReading) -> bool:
    """Return whether a component stopped just before the symptoms began, or a problem followed a change to it."""
    events = [each for each in state.observations if each.signal == "host" and each.size >= _MIN_TIMELY_SIZE]
    if any(each.kind in _STOPS for each in events):
        return True
    significant = (each for each in reading.observations if each.strength >= MIN_SIGNIFICANT_STRENGTH)
    problems = [each for each in significant if each.kind not in _NO_PROBLEMS]
    changes = (each for each in events if each.kind in HOST_CHANGES)
    return any(_results_from(problem, change) for change in changes for problem in problems)


def _is_unmissed(stop: Observation, reading: IncidentReading) -> bool:
    """Return whether a service has stopped, but no call has gone unanswered since then, and no work has been left."""
    parts = (f"{stop.about}-", f"{stop.about}_")  # `shop-cron` is a part of `shop`
    if stop.kind not in _STOPS or any(name.startswith(parts) for name in reading.alerted):
        return False
    for problem in reading.observations:
        is_unanswered = problem.kind in NOT_REACHED and not problem.is_placed
        is_sign = problem.source != stop.about and (is_unanswered or problem.kind in _UNDONE_WORK)
        if is_sign and follows_change(problem, stop):
            return False
    return True


def _results_from(problem: Observation, change: Observation) -> bool:
    """Return whether the changed component has a problem afterwards, or another one logs errors at once."""
    if change.about in (problem.about, problem.source):
        return follows_change(problem, change)
    return problem.signal == "logs" and abs(problem.since - change.since) <= _MAX_IMMEDIATE_SECONDS


def _starting_points(reading: IncidentReading, states: Mapping[ServiceName, ComponentState]) -> frozenset[ServiceName]:
    """Return the alerting services, the alerting machines, and the programs on those machines."""
    machines = reading.alerted_machines
    programs = {name for name in states if machines & reading.components.machines_of(name)}
    return reading.alerted | machines | programs
