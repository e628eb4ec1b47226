"""Compares one effect of a change with a problem's symptoms, error messages and metrics."""

from dataclasses import dataclass, replace
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change

from ..anomalies.deviations import Deviation
from ..meaning.metric_kinds import infer_metric_meaning
from ..meaning.topics import TopicName, get_topic_specificity
from ..observations import Observation
from .effect_kinds import Effect, EffectKind
from .in_effect import ChangeInEffect
from .mechanisms import Mechanism, find_effect_mechanisms
from .problem import PROMPT_SECONDS, AssessedProblem

MAX_MENTIONS = 2
"""The number of mentions that count as evidence. Further names usually come from the same error message."""
MIN_CLEAR_SIZE = 0.5
"""The size, in [0, 1], from which a symptom is clear enough to rely on by itself."""
_MIN_SYMPTOM_SIZE = 0.25
"""A smaller symptom may be noise, so it is neither quoted nor used to date the problem."""
_MISSING_SYMPTOM_FACTOR = 0.4
"""The share of a fit that counts if none of the symptoms that the mechanism needs was observed."""
_OTHER_SERVICE_FACTOR = 0.5
"""The share of a symptom that counts outside the failing and the changed service, where it may be a side effect."""
_MIN_CHAIN_SPECIFICITY = 0.55
"""A less specific topic accompanies most problems, so it is left out of the chain of symptoms."""
_MAX_CHAIN_LENGTH = 3
"""The number of symptoms that are quoted for a change, which keeps its explanation short."""
_MIN_PATH_LENGTH = 7
"""A shorter path would appear in error messages by chance."""
_MIN_WORD_LENGTH = 6
"""A shorter plain word would appear in error messages by chance."""
_MIN_IDENTIFIER_LENGTH = 5
"""The same limit for a name with digits or punctuation, which is more distinctive than a plain word."""
_VALUE_TOLERANCE = 0.01
"""The share by which a metric may differ from a setting's value and still count as equal to it."""
_EPSILON = 1e-9
_VAGUE_EFFECTS: frozenset[EffectKind] = frozenset(("unseen", "logic", "dependency", "condition"))
"""The kinds of effect that can cause almost any symptom."""


@dataclass(frozen=True, slots=True)
class SymptomMatch:
    """How well an effect explains the symptoms.

    Attributes:
        mechanism: The mechanism that explains them best, or None if none explains any.
        fit: The share of the symptoms that the effect explains, in [0, 1].
        symptoms: The symptoms that the mechanism explains.
        has_mechanisms: Whether the effect is known to cause any symptoms, observed or not.
    """

    mechanism: Mechanism | None = None
    fit: float = 0.0
    symptoms: tuple[Observation, ...] = ()
    has_mechanisms: bool = True


class Mentions(NamedTuple):
    """The number of distinctive names from a change that appear in errors, and a sentence about the best one."""

    number: int = 0
    sentence: str = ""


def match_symptoms(applied: ChangeInEffect, effect: Effect, problem: AssessedProblem) -> SymptomMatch:
    """Return how well an effect in one service explains the symptoms."""
    match = _best_match(find_effect_mechanisms(effect), problem, applied.service)
    is_prompt_and_local = applied.service == problem.service and problem.onset - applied.at <= PROMPT_SECONDS
    # Without any symptoms, only the alert shows the failure.
    may_be_failing = not problem.symptoms or _service_is_failing(problem)
    if effect.kind == "unseen" and is_prompt_and_local and may_be_failing:
        # A change of unknown content can cause any failure of its own service, and the resource use that follows.
        return replace(match, fit=max(match.fit, 1.0))
    return match


def find_symptom_onset(match: SymptomMatch, effect: Effect, problem: AssessedProblem) -> float:
    """Return the onset of the symptoms that an effect could have caused, or of any symptom if none matches.

    If the effect can cause almost any symptom, the result is never later than the start of the whole problem.
    """
    symptoms = match.symptoms or problem.symptoms
    onsets = [each.since for each in symptoms if each.signal == "metrics" and each.size >= MIN_CLEAR_SIZE]
    if not onsets:
        onsets = [each.since for each in symptoms if each.size >= _MIN_SYMPTOM_SIZE]
    earliest = min(onsets, default=problem.onset)
    return min(earliest, problem.onset) if effect.kind in _VAGUE_EFFECTS else earliest


def build_symptom_chain(match: SymptomMatch, changed_service: ServiceName) -> tuple[Observation, ...]:
    """Return the clearest symptom of each topic, in time order. Topics that say little about the cause are omitted."""

    def clearest_first(symptom: Observation) -> tuple[bool, bool, float, float]:
        return symptom.signal != "metrics", symptom.source != changed_service, -symptom.size, symptom.since

    def most_informative_first(symptom: Observation) -> tuple[float, float, str]:
        return -get_topic_specificity(symptom.topic) * symptom.size, symptom.since, symptom.sentence

    specific = [symptom for symptom in match.symptoms if get_topic_specificity(symptom.topic) >= _MIN_CHAIN_SPECIFICITY]
    specific.sort(key=clearest_first)
    # In reverse order, the clearest symptom of a topic replaces the others.
    by_topic = {symptom.topic: symptom for symptom in reversed(specific)}
    chain = sorted(by_topic.values(), key=most_informative_first)[:_MAX_CHAIN_LENGTH]
    return tuple(sorted(chain, key=lambda symptom: (symptom.since, symptom.signal != "metrics", symptom.sentence)))


def find_mentions_in_errors(change: Change, effect: Effect, problem: AssessedProblem) -> Mentions:
    """Find the names from a change in error messages. A changed file in a stack trace is the strongest evidence."""
    for path in change.files:
        folder_and_file = "/".join(path.lower().split("/")[-2:])
        if len(folder_and_file) >= _MIN_PATH_LENGTH and problem.errors_mention(folder_and_file):
            return Mentions(MAX_MENTIONS, f"The errors mention {folder_and_file}.")
    names = [name for name in effect.names if _is_distinctive(name) and problem.errors_mention(name)]
    if not names:
        return Mentions()
    # Identifiers are better evidence than plain words, and long names are better than short ones.
    best = min(names, key=lambda name: (name.isalpha(), -len(name), name))
    return Mentions(min(len(names), MAX_MENTIONS), f"The errors mention {best!r}.")


def has_metric_followed_setting(effect: Effect, problem: AssessedProblem) -> bool:
    """Return whether a metric moved from the setting's old value to its new value."""
    setting = effect.setting
    if setting is None or setting.old is None or setting.new is None:
        return False
    try:
        old = float(setting.old.strip("\"'"))
        new = float(setting.new.strip("\"'"))
    except ValueError:
        return False
    return old != new and any(_moved_between(deviation, old, new) for deviation in problem.deviations)


def is_failure(symptom: Observation) -> bool:
    """Return whether a symptom is a metric that shows errors or lost availability."""
    if symptom.signal != "metrics" or symptom.series is None:
        return False
    return infer_metric_meaning(symptom.series.metric, symptom.series.unit).kind in ("errors", "availability")


def _best_match(
    mechanisms: tuple[Mechanism, ...], problem: AssessedProblem, changed_service: ServiceName
) -> SymptomMatch:
    weights = _symptom_weights(problem, changed_service)
    total_weight = sum(weights.values())
    if not total_weight:
        # No symptom contradicts the effect, but none supports it either.
        mechanism = mechanisms[0] if mechanisms else None
        return SymptomMatch(mechanism, fit=_MISSING_SYMPTOM_FACTOR, has_mechanisms=bool(mechanisms))
    best = SymptomMatch(has_mechanisms=bool(mechanisms))
    for mechanism in mechanisms:
        explained = [symptom for symptom in problem.symptoms if _explains(mechanism, symptom, changed_service)]
        topics = {symptom.topic for symptom in explained}
        share = sum(weight for topic, weight in weights.items() if topic in topics) / total_weight
        fit = share * mechanism.match_quality
        if mechanism.needs and topics.isdisjoint(mechanism.needs):
            fit *= _MISSING_SYMPTOM_FACTOR
        if fit > best.fit:
            best = SymptomMatch(mechanism, fit, _without_noise(explained))
    return best


def _symptom_weights(problem: AssessedProblem, changed_service: ServiceName) -> dict[TopicName | None, float]:
    """Return the weight of each topic. Clear, specific symptoms near the problem's origin weigh most."""
    weights: dict[TopicName | None, float] = {}
    for symptom in problem.symptoms:
        weight = symptom.size * get_topic_specificity(symptom.topic)
        if symptom.source not in (problem.service, changed_service):
            weight *= _OTHER_SERVICE_FACTOR
        weights[symptom.topic] = max(weight, weights.get(symptom.topic, 0.0))
    return weights


def _explains(mechanism: Mechanism, symptom: Observation, changed_service: ServiceName) -> bool:
    if mechanism.is_local and symptom.source != changed_service:
        return False
    return symptom.topic in mechanism.causes


def _without_noise(symptoms: list[Observation]) -> tuple[Observation, ...]:
    return tuple(symptom for symptom in symptoms if symptom.size >= _MIN_SYMPTOM_SIZE)


def _service_is_failing(problem: AssessedProblem) -> bool:
    local_symptoms = (symptom for symptom in problem.symptoms if symptom.source == problem.service)
    return any(symptom.topic == "errors" or is_failure(symptom) for symptom in local_symptoms)


def _is_distinctive(name: str) -> bool:
    return len(name) >= (_MIN_WORD_LENGTH if name.isalpha() else _MIN_IDENTIFIER_LENGTH)


def _moved_between(deviation: Deviation, old: float, new: float) -> bool:
    excursion = deviation.excursion
    began_at_old = abs(excursion.baseline - old) <= _VALUE_TOLERANCE * abs(old)
    ended_at_new = abs(excursion.latest - new) <= _VALUE_TOLERANCE * max(abs(new), _EPSILON)
    return began_at_old and ended_at_new
