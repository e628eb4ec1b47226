"""Lets four agents object to an action, each by putting its own question to the observations.

The agents see neither the walk from the alerts nor the ranking of causes.
"""

from collections.abc import Callable, Iterable

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.meaning.observation_kinds import BLOCKED
from incident_commander.diagnosis.observations import Observation, get_observation_kind
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading, build_incident_reading

from ..actions.kind import get_named_kind, select_action_names
from ..catalogue import load_catalogue
from .preference import Rating

_MIN_CLEAR_STRENGTH = 0.7
"""The strength from which an observation justifies an objection. An objection can block a fix, so this is high."""
_MIN_BLOCKED_STRENGTH = 0.8 * _MIN_CLEAR_STRENGTH
"""The same for a blocked component. It is lower, because more load would make that problem worse."""
_OBJECTION_FACTOR = 0.2
"""The share of its score that a plan keeps after an objection. Doing nothing then scores higher than the plan."""


class Objection(Value):
    """Why an agent thinks that some actions on a service would not help."""

    target: ServiceName
    actions: tuple[ActionName, ...]
    reason: str

    def applies_to(self, action: Action) -> bool:
        """Return whether this is an objection to an action."""
        return self.target == action.target and action.name in self.actions


Question = Callable[[Observation, IncidentReading], Iterable[Objection]]


def collect_objections(telemetry: Observations, question: Question) -> tuple[Objection, ...]:
    """Return the objections that an agent's question raises, for all observations."""
    reading = build_incident_reading(telemetry)
    return tuple(objection for observation in reading.observations for objection in question(observation, reading))


def apply_objections(rating: Rating, action: Action, raised: Iterable[Objection]) -> Rating:
    """Lower an action's rating if there is an objection to it, and give the first objection as the reason."""
    for objection in raised:
        if objection.applies_to(action):
            return Rating(_OBJECTION_FACTOR * rating.score, objection.reason)
    return rating


def object_to_wrong_target(observation: Observation, reading: IncidentReading) -> Iterable[Objection]:
    """Object to acting on the callers of a component that clearly fails by itself. Detection asks this."""
    if not _is_clear(observation):
        return []
    failing = {each.about for each in reading.observations if _is_clear(each)}
    callers = set(reading.graph.dependents(observation.about)) - failing
    actions = select_action_names(lambda kind: kind.replaces_instances or kind.adds_load)
    reason = f"The problem starts elsewhere: {observation.claim}."
    return [Objection(target=caller, actions=actions, reason=reason) for caller in sorted(callers)]


def object_to_added_load(observation: Observation, reading: IncidentReading) -> Iterable[Objection]:
    """Object to sending more work to a dependency that is blocked. Prediction asks this."""
    if observation.kind not in BLOCKED or observation.strength < _MIN_BLOCKED_STRENGTH:
        return []
    targets = (observation.about, *reading.graph.dependents(observation.about))
    reason = f"More requests would only wait too: {observation.claim}."
    actions = select_action_names(lambda kind: kind.adds_load)
    return [Objection(target=target, actions=actions, reason=reason) for target in targets]


def object_to_useless_actions(observation: Observation, reading: IncidentReading) -> Iterable[Objection]:
    """Object to the actions that cannot remove a component's clearest fault. Resolution asks this."""
    if not _is_clear(observation):
        return []
    clearest = next(each for each in reading.observations if each.about == observation.about)
    if observation is not clearest:
        return []
    faults = set(get_observation_kind(observation.kind).faults)
    useless = tuple(
        name
        for name, spec in load_catalogue().proposed.items()
        if not get_named_kind(name).removes_trigger and faults.isdisjoint(spec.addresses)
    )
    reason = f"This would not remove the fault: {observation.claim}."
    return [Objection(target=observation.about, actions=useless, reason=reason)]


def object_to_needless_disruption(observation: Observation, _: IncidentReading) -> Iterable[Objection]:
    """Object to disturbing a component that only its monitoring has lost. Communication asks this."""
    if observation.kind != "unmonitored":
        return []
    reason = f"Users are not affected: {observation.claim}."
    actions = select_action_names(lambda kind: kind.replaces_instances)
    return [Objection(target=observation.about, actions=actions, reason=reason)]


def _is_clear(observation: Observation) -> bool:
    return observation.strength >= _MIN_CLEAR_STRENGTH and observation.is_placed and not observation.is_effect
