"""Decides for each component with observations whether it fails by itself or waits for a dependency.

A full pool or a timeout in front of a slow dependency is an effect. A dependency without telemetry does not count as
healthy, so an effect in front of it remains unexplained.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.utilities.grouping import group_by

from ..meaning.observation_kinds import HOST_CHANGES, UNLINKED_CHANGE
from ..observations import Observation
from ..observations.observation import follows_change, is_effect_on_victim
from .dependencies import Dependencies
from .incident_reading import IncidentReading
from .requirements import has_evidence_for

CLEAR_STRENGTH = 0.6
"""The strength at which a component's observations can make a likely cause. A new error alone stays below it."""
POSSIBLE_PATH_WEIGHT = 0.85
"""The weight of a path that needs a call that is plausible but not known, relative to a known path."""

_MIN_MAIN_STRENGTH = 0.54
"""The strength that a clear fault needs from one observation, because several weak ones do not add up to one.

It is just below the weight of the kind `exception`, the weakest kind of observation that can be a cause.
"""
_SECOND_OBSERVATION_WEIGHT = 0.25
"""The share of its strength that a second observation adds. It is small, because both may show the same thing."""
_MIN_TRIGGER_STRENGTH = 0.25
"""The strength at which a restart, a changed setting or a surge counts as having triggered an effect."""
_SYMPTOM_STRENGTH = 0.35
"""The strength of a plain symptom, such as slowness. That much in a dependency explains the effects in its callers."""
_MAX_LAG_SECONDS = 90.0
"""How much later a dependency's problem may appear than its effect, because the two are sampled at different times."""
_MAX_LOGGED_CHANGE_LAG_SECONDS = 15.0
"""The same for a change that a log reports. Its time is exact, so only the clocks of two machines can differ."""

_EXPLAINS_FULLY = 0.9
"""The share of an effect that its cause explains. The rest leaves room for a second fault."""
_EXPLAINS_FAILURE = 0.8
"""The share of a crash that is explained by a dependency that the crashed component complained about."""
_EXPLAINS_AFTER_CHANGE = 0.6
"""The share of a clear effect that a restart or a changed setting in a dependency explains."""
_EXPLAINS_PARTLY = 0.3
"""The share of a component's own fault that a simultaneous fault in a dependency explains."""
_EXPLAINS_HARDLY = 0.1
"""The share of a clear effect that an unspecific error in a dependency explains."""

_NOT_FAULTS = frozenset(("demand", "crowded", "unmonitored", "monitoring_denied"))
"""The kinds of observation that never explain a problem in a caller."""
_CHANGES = frozenset(("changed", "setting"))
_UNSPECIFIC = _CHANGES | {"error", "new_message", "abandoned", "exception", "held", UNLINKED_CHANGE}
"""The kinds that do not show that a component delays its callers."""
_TRIGGERS = _CHANGES | {"demand", "held"}
"""The kinds that can bring about an effect, such as a full pool, without a fault in any dependency."""
_FAILURES = frozenset(("down", "exception", "out_of_memory"))
"""The kinds that show a process failing, which it may do because it cannot use a dependency."""
_OUTAGES = frozenset(("down", "hung", "refused"))


@dataclass(frozen=True, slots=True)
class ComponentState:
    """What is known about a component that has observations.

    Attributes:
        observations: The observations about it. Those that its dependencies explain least come first.
        strength: The strength of the part of its problem that no dependency explains, from 0 to about 1.
        waits_for: The dependency that explains its strongest observation, if any.
        explained_share: The share of that observation that the dependency explains.
        unobserved: Its dependencies that have neither metrics nor logs.
        fails_by_itself: Whether it has a fault that no dependency explains, or could explain if more were observed.
    """

    observations: tuple[Observation, ...]
    strength: float
    waits_for: ServiceName | None
    explained_share: float
    unobserved: tuple[ServiceName, ...]
    fails_by_itself: bool

    @property
    def main(self) -> Observation:
        """The observation that best shows a fault of the component's own."""
        return self.observations[0]


class _Explanation(NamedTuple):
    share: float
    dependency: ServiceName


def assess_states(reading: IncidentReading, dependencies: Dependencies) -> dict[ServiceName, ComponentState]:
    """Return the state of each component that has observations."""
    by_component = group_by(reading.observations, lambda observation: observation.about)
    return {
        name: _state(name, observations, _problems_below(name, by_component, dependencies), reading)
        for name, observations in by_component.items()
    }


def _state(
    name: ServiceName,
    observations: Sequence[Observation],
    below: Mapping[Observation, float],
    reading: IncidentReading,
) -> ComponentState:
    explanations = {each: _best_explanation(each, below) for each in observations}
    unexplained = {each: each.strength * (1.0 - explanations[each].share) for each in observations}
    # A surge of traffic is a circumstance, so it comes last.
    main, *others = sorted(observations, key=lambda each: (each.kind == "demand", -round(unexplained[each], 2)))
    second_strength = max((unexplained[each] for each in others), default=0.0)
    # If a dependency explains the component's most prominent problem, a lesser one is unlikely to be the cause.
    explanation = explanations[max(observations, key=lambda each: each.strength)]
    unobserved = _unobserved_dependencies(name, reading)

    is_clear = main.is_placed and main.strength >= _MIN_MAIN_STRENGTH and explanation.share <= _EXPLAINS_PARTLY
    effect_starts_here = _has_trigger(observations, below) or (not unobserved and _has_no_hidden_calls(main, reading))
    is_effect = main.is_effect or _may_be_about_unobserved(main, unobserved)
    starts_here = not is_effect or (effect_starts_here and not main.is_vague)
    return ComponentState(
        observations=(main, *others),
        strength=unexplained[main] + _SECOND_OBSERVATION_WEIGHT * second_strength,
        waits_for=explanation.dependency if explanation.share else None,
        explained_share=explanation.share,
        unobserved=unobserved,
        fails_by_itself=is_clear and starts_here and not _is_unnoticed_outage(main, reading),
    )


def _problems_below(
    name: ServiceName, by_component: Mapping[ServiceName, Sequence[Observation]], dependencies: Dependencies
) -> dict[Observation, float]:
    """Return the problems of a component's dependencies, each with the weight of the path that leads to it."""
    problems = {}
    # A call that nobody has seen is a worse explanation than the component's own change, if its errors point to that.
    has_own_change = any(own.kind in HOST_CHANGES and own.strength >= CLEAR_STRENGTH for own in by_component[name])
    candidates = dependencies.known(name) if has_own_change else dependencies.possible(name)
    for other in candidates & by_component.keys():
        if _is_below(by_component[other], by_component[name], dependencies):
            weight = 1.0 if other in dependencies.known(name) else POSSIBLE_PATH_WEIGHT
            problems.update({each: weight for each in by_component[other] if each.kind not in _NOT_FAULTS})
    return problems


def _is_below(all_theirs: Sequence[Observation], all_ours: Sequence[Observation], dependencies: Dependencies) -> bool:
    """Return whether our component waits for theirs, and not the reverse, given their observations, strongest first."""
    theirs, ours = all_theirs[0], all_ours[0]
    is_our_victim, are_we_victim = _has_victim(all_ours, theirs.about), _has_victim(all_theirs, ours.about)
    if is_our_victim != are_we_victim:
        return are_we_victim
    is_known = theirs.about in dependencies.known(ours.about)
    is_reverse_known = ours.about in dependencies.known(theirs.about)
    if is_known != is_reverse_known:
        return is_known
    if ours.about not in dependencies.possible(theirs.about):
        return True
    # Each may depend on the other. The clearer problem is then taken as the deeper one, or else the earlier one.
    return (round(theirs.strength, 1), -theirs.since) > (round(ours.strength, 1), -ours.since)


def _has_victim(observations: Sequence[Observation], name: ServiceName) -> bool:
    return any(name in observation.victims and not observation.is_vague for observation in observations)


def _best_explanation(observation: Observation, below: Mapping[Observation, float]) -> _Explanation:
    explanations = (
        _Explanation(path_weight * _explained_share(observation, deeper), deeper.about)
        for deeper, path_weight in below.items()
    )
    return max(explanations, default=_Explanation(0.0, observation.about))


def _explained_share(observation: Observation, deeper: Observation) -> float:
    """Return the share of an observation that an observation about a dependency explains."""
    if is_effect_on_victim(observation, deeper) and not deeper.is_vague:
        return _EXPLAINS_FULLY * min(1.0, deeper.strength / CLEAR_STRENGTH)
    if deeper.kind in HOST_CHANGES and observation.signal != "host":
        # A changed dependency can make its callers report any error, also one that seems to be their own.
        return _EXPLAINS_FULLY * deeper.size if follows_change(observation, deeper) else 0.0
    is_clear_fault = not deeper.is_effect and deeper.strength >= CLEAR_STRENGTH
    is_logged_change = deeper.kind in _CHANGES and deeper.signal == "logs"
    max_lag = _MAX_LOGGED_CHANGE_LAG_SECONDS if is_logged_change else _MAX_LAG_SECONDS
    if deeper.since > observation.since + max_lag and not is_clear_fault:
        return 0.0
    if _is_passed_on(observation, deeper):
        return _EXPLAINS_FULLY
    if observation.is_effect or observation.kind in ("idle", "misses"):
        return _explained_share_of_effect(observation, deeper)
    return _explained_share_of_fault(observation, deeper)


def _is_passed_on(observation: Observation, deeper: Observation) -> bool:
    """Return whether a component only repeats the error of its dependency, such as "no space left on device"."""
    is_error_rate = observation.series is not None and observation.series.unit == "per_second"
    if observation.is_effect or not (observation.signal == "logs" or is_error_rate):
        return False
    return deeper.kind == observation.kind or (deeper.kind, observation.kind) == ("memory_limit", "out_of_memory")


def _explained_share_of_effect(effect: Observation, deeper: Observation) -> float:
    if deeper.kind in _UNSPECIFIC and effect.strength > _SYMPTOM_STRENGTH:
        return deeper.size * (_EXPLAINS_AFTER_CHANGE if deeper.kind in _CHANGES else _EXPLAINS_HARDLY)
    return min(1.0, deeper.strength / _SYMPTOM_STRENGTH) * _EXPLAINS_FULLY


def _explained_share_of_fault(fault: Observation, deeper: Observation) -> float:
    if fault.kind == "out_of_space":
        return 0.0
    if fault.kind in _OUTAGES and deeper.kind == "node_lost" and deeper.signal == "host" and not deeper.is_vague:
        return _EXPLAINS_FULLY * min(1.0, deeper.size)
    strength = min(1.0, deeper.strength)
    if fault.kind in _FAILURES and deeper.source == fault.about:
        return strength * _EXPLAINS_FAILURE
    # A process that its host shows to be stopped does not wait for anything.
    is_stopped = fault.signal == "host" and fault.kind in ("down", "suspended")
    return 0.0 if deeper.is_effect or is_stopped else strength * _EXPLAINS_PARTLY


def _may_be_about_unobserved(main: Observation, unobserved: Sequence[ServiceName]) -> bool:
    """Return whether a component cannot resolve a name, which may be that of an unobserved dependency."""
    return main.kind == "name_not_found" and main.about == main.source and bool(unobserved)


def _has_trigger(observations: Sequence[Observation], below: Mapping[Observation, float]) -> bool:
    """Return whether something at the component brought about its problem. Its own idle sessions show at its store."""
    candidates = (*observations, *(each for each in below if each.kind == "held"))
    return any(each.kind in _TRIGGERS and each.strength >= _MIN_TRIGGER_STRENGTH for each in candidates)


def _has_no_hidden_calls(main: Observation, reading: IncidentReading) -> bool:
    """Return whether a component cannot be waiting for a dependency that nobody knows of."""
    components = reading.components
    return components.are_calls_known(main.about) or components.is_store(main.about) or main.kind == "hung"


def _is_unnoticed_outage(main: Observation, reading: IncidentReading) -> bool:
    """Return whether a component seems to be down, although its callers go on working."""
    return main.kind in _OUTAGES and not has_evidence_for("service_down", main.about, reading)


def _unobserved_dependencies(name: ServiceName, reading: IncidentReading) -> tuple[ServiceName, ...]:
    components = reading.components
    silent = components.callees(name) - reading.with_telemetry
    return tuple(sorted(each for each in silent if components.kind_of(each) != "dns"))
