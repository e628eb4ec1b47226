"""Ranks all changes by how likely they are to have caused a problem.

Each effect of a change is scored in each service where the change took effect, and the highest score counts.
"""

from collections.abc import Sequence
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change, Observations

from . import explanations
from .effects import find_change_effects
from .in_effect import ChangeInEffect, find_changes_in_effect
from .problem import LATE_SECONDS, SLACK_SECONDS, SOON_SECONDS, AssessedProblem
from .scoring import CAME_LATER_SCORE, MIN_BLAMED_SCORE, UNDEPLOYED_SCORE, ChangeSuspicion, score_effect

_MIN_PLAUSIBLE_SCORE = MIN_BLAMED_SCORE - 1.6
"""The score, in natural log-odds, from which a change is close enough to be blamed if nothing else fits."""
_MAX_OTHER_CAUSE_STRENGTH = 0.3
"""No change is blamed by elimination if another cause explains the problem better than this, in [0, 1]."""
_MIN_LOCAL_EFFECT_WEIGHT = 0.25
"""The weight that an effect in the failing service needs to be blamed by elimination. It excludes trivial changes."""
_MIN_NEIGHBOUR_EFFECT_WEIGHT = 0.6
"""The weight that an effect in a related service needs. It is higher, because the location is weaker evidence."""


def rank_suspected_changes(
    telemetry: Observations, problem: AssessedProblem, names: frozenset[ServiceName]
) -> tuple[ChangeSuspicion, ...]:
    """Score every change in the service where it most likely caused the problem. The most suspicious comes first."""
    strongest: dict[str, ChangeSuspicion] = {}
    for applied in find_changes_in_effect(telemetry.changes, names):
        reference = applied.change.reference
        for effect in find_change_effects(applied.change):
            suspicion = _rule_out_response(score_effect(applied, effect, problem), problem)
            if reference not in strongest or suspicion.score > strongest[reference].score:
                strongest[reference] = suspicion
    for change in telemetry.changes:
        if change.kind == "commit" and change.reference not in strongest:
            strongest[change.reference] = _undeployed_commit(change)
    ranked = sorted(strongest.values(), key=lambda each: (-each.score, -each.applied.at, each.applied.change.reference))
    return tuple(ranked)


def find_change_by_elimination(suspects: Sequence[ChangeSuspicion], problem: AssessedProblem) -> ChangeSuspicion | None:
    """If nothing else explains the problem and exactly one recent change has a runtime effect, return that change.

    This is weaker evidence than a known mechanism.
    """
    if problem.other_cause_strength > _MAX_OTHER_CAUSE_STRENGTH or any(suspect.is_blamed for suspect in suspects):
        return None
    candidates = [suspect for suspect in suspects if _is_recent_and_nearby(suspect) and _has_effect(suspect, problem)]
    if len(candidates) != 1:
        return None
    candidate = candidates[0]
    if candidate.score < _MIN_PLAUSIBLE_SCORE or candidate.delay_seconds > SOON_SECONDS:
        return None
    return candidate


def _rule_out_response(suspicion: ChangeSuspicion, problem: AssessedProblem) -> ChangeSuspicion:
    """Rule out a suspect that came after the symptoms behind the alerts, however well it fits later symptoms."""
    if suspicion.score < _MIN_PLAUSIBLE_SCORE:
        return suspicion
    applied = suspicion.applied
    step_times = (step.finished.timestamp() for step in applied.trigger.steps)
    first_active = min((applied.at, *step_times))
    earlier_onset = problem.first_symptoms.before(first_active, (applied.service, problem.service))
    if earlier_onset is None:
        return suspicion
    reason = explanations.explain_late_change(applied, earlier_onset, problem.symptoms)
    return replace(suspicion, score=CAME_LATER_SCORE, reason=reason, chain=())


def _undeployed_commit(commit: Change) -> ChangeSuspicion:
    effect = find_change_effects(commit)[0]
    nowhere = ChangeInEffect(commit, ServiceName(""), commit.at.timestamp(), is_certain=False)
    reason = f"It {effect.description}, but it was not deployed to any affected service."
    return ChangeSuspicion(applied=nowhere, score=UNDEPLOYED_SCORE, reason=reason, effect=effect)


def _is_recent_and_nearby(suspect: ChangeSuspicion) -> bool:
    is_recent = -SLACK_SECONDS <= suspect.delay_seconds <= LATE_SECONDS
    return is_recent and suspect.applied.is_certain and suspect.is_nearby


def _has_effect(suspect: ChangeSuspicion, problem: AssessedProblem) -> bool:
    """Return whether a change is known to do something that is significant enough to cause the problem."""
    if suspect.applied.change.kind == "flag" or suspect.effect.kind in ("inert", "unseen", "dependency"):
        return False
    if suspect.applied.service == problem.service:
        return suspect.effect.weight >= _MIN_LOCAL_EFFECT_WEIGHT
    return suspect.effect.weight >= _MIN_NEIGHBOUR_EFFECT_WEIGHT
