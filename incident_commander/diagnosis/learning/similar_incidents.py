"""Finds past incidents that resemble the current one, and turns them into evidence.

Similarity is the weighted Jaccard index of the symptoms. Symptoms that are rare among the stored incidents weigh more
(inverse document frequency, Sparck Jones 1972). The constants in this module were set by judgement.
"""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from datetime import datetime

from incident_commander.core.alert import Alert
from incident_commander.core.diagnosis.findings import Anomaly, Evidence
from incident_commander.core.diagnosis.memory import Cause, Experience, Memory, Recalled, Similar, Tried, Witness
from incident_commander.core.provenance import Provenance, ProvenanceKind
from incident_commander.core.texts.wording import format_identifier

MAX_SIMILAR_INCIDENTS = 5
"""The maximum number of similar incidents to return."""
MAX_LOG_ODDS = 1.0
"""The maximum log-odds that past incidents can add for or against a cause.

Past incidents therefore change the odds of a cause by at most a factor of e.
"""
MIN_SIMILARITY = 0.3
"""The minimum similarity, in [0, 1], for a past incident to count as similar."""
_CONFIRMED_WEIGHT = 1.0
"""The weight of a past incident as evidence for its cause, if a person confirmed that cause."""
_FIXED_WEIGHT = 0.5
"""The same weight if only the fix for the cause worked. It is lower, because a restart fixes many different causes."""
_MIN_ANOMALY_SCORE = 0.5
"""The minimum score for an anomaly to be stored as a symptom."""


def list_incident_symptoms(anomalies: Iterable[Anomaly], alerts: Iterable[Alert]) -> tuple[str, ...]:
    """Return an incident's symptoms: its alerts, and the name, service and direction of each abnormal metric."""
    symptoms = {
        f"{each.metric} {each.direction} at {each.service}" for each in anomalies if each.score >= _MIN_ANOMALY_SCORE
    }
    for alert in alerts:
        symptoms.add(f"alert {alert.name} at {alert.service}" if alert.service else f"alert {alert.name}")
    return tuple(sorted(symptoms))


def find_similar_incidents(
    symptoms: Sequence[str], memories: Sequence[Memory], limit: int = MAX_SIMILAR_INCIDENTS
) -> tuple[Similar, ...]:
    """Return the most similar past incidents, best match first. In a tie, the newer incident comes first.

    `memories` must be sorted from oldest to newest.
    """
    incident_counts = Counter(symptom for memory in memories for symptom in set(memory.remembered.symptoms))

    def total_weight(some_symptoms: frozenset[str]) -> float:
        # The symptoms are sorted, so that rounding does not depend on the order of a set.
        return sum(1.0 + math.log((1 + len(memories)) / (1 + incident_counts[each])) for each in sorted(some_symptoms))

    current = frozenset(symptoms)
    matches: list[tuple[float, Memory]] = []
    for memory in reversed(memories):
        past = frozenset(memory.remembered.symptoms)
        union_weight = total_weight(current | past)
        likeness = total_weight(current & past) / union_weight if union_weight else 0.0
        if likeness >= MIN_SIMILARITY:
            matches.append((round(min(1.0, likeness), 4), memory))
    matches.sort(key=lambda match: -match[0])
    return tuple(Similar(memory=memory, likeness=likeness) for likeness, memory in matches[:limit])


def recall_past_evidence(incidents: Sequence[Similar], kind: ProvenanceKind) -> Recalled:
    """Return the evidence that similar incidents provide about causes and actions.

    A cause that has not occurred in any stored incident gets no evidence for or against it, so that new causes are not
    considered unlikely.

    Args:
        kind: The kind of environment in which the incidents happened.
    """
    return Recalled(
        similar=tuple((each.memory.remembered.id, each.likeness) for each in incidents),
        testimony=tuple(_testimony(incidents, kind)),
        experience=tuple(_experience(incidents, kind)),
    )


def _testimony(incidents: Sequence[Similar], kind: ProvenanceKind) -> Iterable[Witness]:
    known = [each for each in incidents if each.memory.known]
    refuting = [each for each in incidents if each.memory.refuted is not None]
    causes = dict.fromkeys([*(each.memory.cause for each in known), *(each.memory.refuted for each in refuting)])
    for cause in causes:
        refutations = [each for each in refuting if each.memory.refuted == cause]
        if witness := _witness(cause, known, refutations, kind):
            yield witness


def _witness(
    cause: Cause | None, known: Sequence[Similar], refutations: Sequence[Similar], kind: ProvenanceKind
) -> Witness | None:
    """Return the evidence about one cause, or None if the incidents for it and against it cancel out.

    Args:
        known: The similar incidents whose cause is known.
        refutations: The similar incidents in which this cause was diagnosed, but its fix did not work.
    """
    same_cause = [each for each in known if each.memory.cause == cause]
    other_cause = [each for each in known if each.memory.cause != cause]
    log_odds = math.log((1.0 + _support(same_cause)) / (1.0 + _support(other_cause) + _support(refutations)))
    weight = round(max(-MAX_LOG_ODDS, min(MAX_LOG_ODDS, log_odds)), 4)
    if weight == 0.0:
        return None
    if known:
        what = f"This was the cause in {len(same_cause)} of {len(known)} similar incidents with a known cause"
    else:
        what = "No similar incident is known to have had this cause"
    if refutations:
        what += f". It was diagnosed in {len(refutations)}, but the fix did not work there"
    sources = same_cause or refutations or other_cause
    return Witness(cause=cause, evidence=_evidence(what, weight, sources, cause, kind))


def _experience(incidents: Sequence[Similar], kind: ProvenanceKind) -> Iterable[Experience]:
    by_action: dict[Tried, list[Similar]] = {}
    for each in incidents:
        tried = each.memory.remembered.tried
        if tried is not None and each.memory.remembered.proof != "open":
            by_action.setdefault(tried, []).append(each)
    for tried, cases in by_action.items():
        failed = [each for each in cases if each.memory.remembered.proof == "refuted"]
        proven = len(cases) - len(failed)
        what = (
            f"The action {format_identifier(tried.action)} on {tried.target} worked in {proven} of "
            f"{len(cases)} similar incidents"
        )
        cause = Cause(service=tried.target, fault="unknown")
        yield Experience(
            tried=tried,
            proven=proven,
            refuted=len(failed),
            incidents=tuple(each.memory.remembered.id for each in failed),
            evidence=_evidence(what, MAX_LOG_ODDS * (proven - len(failed)) / len(cases), cases, cause, kind),
        )


def _evidence(
    what: str, weight: float, sources: Sequence[Similar], cause: Cause | None, kind: ProvenanceKind
) -> Evidence:
    references = ", ".join(f"{each.memory.remembered.id} ({each.likeness:.0%} similar)" for each in sources)
    latest: datetime = max(each.memory.remembered.outcome.ended_at for each in sources)
    return Evidence(
        signal="memory",
        what=f"{what}: {references}.",
        when=latest,
        service=cause.service if cause is not None else None,
        weight=weight,
        provenance=Provenance(kind=kind, source="memory of incidents", reason=references),
    )


def _support(incidents: Sequence[Similar]) -> float:
    return sum(each.likeness * _weight_of_outcome(each.memory) for each in incidents)


def _weight_of_outcome(memory: Memory) -> float:
    return _CONFIRMED_WEIGHT if memory.correction is not None else _FIXED_WEIGHT
