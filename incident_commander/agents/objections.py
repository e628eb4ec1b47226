"""Lets four agents object to an action, each by putting its own question to the facts.

The facts are plain observations. The agents see neither the walk from the alerts nor the ranking of causes.
"""

from collections.abc import Callable, Iterable

from ..actions.catalogue import load_catalogue
from ..analysis.observations import Observation, observation_kind
from ..analysis.root_cause.reading import IncidentReading, reading_of
from ..domain.base import Digest, ServiceName, Value
from ..domain.plan import ActionName, Plan
from ..domain.telemetry import Observations

_CLEAR = 0.7
_OVERRULED = 0.2
"""The factor by which an objection lowers the score of a plan."""
_MORE_LOAD: tuple[ActionName, ...] = ("raise_pool", "scale_out")


class Objection(Value):
    """Why an agent thinks that some actions on a service would not help."""

    target: ServiceName
    actions: tuple[ActionName, ...]
    reason: str


Question = Callable[[Observation, IncidentReading], Iterable[Objection]]


def objections(observations: Observations, question: Question) -> tuple[Objection, ...]:
    """Put a question to each fact."""
    reading = reading_of(observations)
    return tuple(each for fact in reading.observations for each in question(fact, reading))


def overrule(
    plans: Iterable[Plan], found: Iterable[Objection], scores: dict[Digest, float], why: dict[Digest, str]
) -> None:
    """Lower the score of each plan that meets an objection, and give that as the reason."""
    reasons = {(name, each.target): each.reason for each in reversed(tuple(found)) for name in each.actions}
    for plan in plans:
        if plan.action is not None and (reason := reasons.get((plan.action.name, plan.action.target))):
            scores[plan.digest], why[plan.digest] = _OVERRULED * scores[plan.digest], reason


def starts_elsewhere(fact: Observation, reading: IncidentReading) -> Iterable[Objection]:
    """Object to acting on the callers of a component that clearly fails by itself. Detection asks this."""
    failing = {each.about for each in reading.observations if _is_clear(each)}
    callers = set(reading.graph.dependents(fact.about)) - failing if _is_clear(fact) else ()
    actions: tuple[ActionName, ...] = ("restart", "failover", *_MORE_LOAD)
    return [
        Objection(target=name, actions=actions, reason=_said("The problem starts elsewhere", fact))
        for name in sorted(callers)
    ]


def adds_load(fact: Observation, reading: IncidentReading) -> Iterable[Objection]:
    """Object to sending more work to a dependency that is blocked. Prediction asks this."""
    is_blocked = fact.kind in ("locked", "hung", "stalled", "scans") and fact.strength >= _CLEAR * 0.8
    reason = _said("More requests would only wait too", fact)
    names = (fact.about, *reading.graph.dependents(fact.about)) if is_blocked else ()
    return [Objection(target=name, actions=_MORE_LOAD, reason=reason) for name in names]


def cannot_cure(fact: Observation, reading: IncidentReading) -> Iterable[Objection]:
    """Object to the actions that cannot remove a component's clearest fault. Resolution asks this."""
    if not _is_clear(fact) or fact is not next(each for each in reading.observations if each.about == fact.about):
        return []
    kinds, specs = set(observation_kind(fact.kind).faults), load_catalogue().proposed
    # A rollback or new credentials remove what led to a fault, whatever its kind is.
    others = (name for name in specs if name not in ("rollback", "revoke_credentials", "block_sources", "raise_memory"))
    useless = tuple(name for name in others if kinds.isdisjoint(specs[name].addresses))
    return [Objection(target=fact.about, actions=useless, reason=_said("This would not remove the fault", fact))]


def nobody_notices(fact: Observation, _: IncidentReading) -> Iterable[Objection]:
    """Object to disturbing a component that only its monitoring has lost. Communication asks this."""
    reason = _said("Users are not affected", fact)
    return [Objection(target=fact.about, actions=("restart", "failover"), reason=reason)] * (fact.kind == "unmonitored")


def _is_clear(fact: Observation) -> bool:
    return fact.strength >= _CLEAR and fact.is_placed and not fact.is_effect


def _said(objection: str, fact: Observation) -> str:
    return f"{objection}: {fact.claim}."
