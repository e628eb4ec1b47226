"""Collects what the resolution agent knows about each service before it sees any plan."""

from collections.abc import Iterable, Iterator

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import Evidence, FaultKind
from incident_commander.core.diagnosis.memory import Experience
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc
from incident_commander.core.texts.wording import add_full_stop
from incident_commander.diagnosis.root_cause.lead_rules.volumes import Filler
from incident_commander.fixes.catalogue import load_catalogue

from ..case import Case
from ..coverage import measure_metric_coverage
from ..metric_evidence import build_metric_evidence
from ..objections import Objection, collect_objections, object_to_useless_actions
from ..opinions import Opinions, score_defect_fixes
from ..signs import Signs, read_signs
from .suitability import MAX_NORMAL_TRAFFIC_GROWTH, WAITING_FAULTS, describe_unmet_precondition, outgrows_scaling

_MAX_EVIDENCE = 12
"""How many pieces of evidence about services the vote cites. The weakest are dropped, to keep the ballot readable."""
_LEAD_WEIGHT = 4.0
"""The evidence weight of a clue that is conclusive on its own. Weaker clues get a proportional share of it."""

_MIN_UNEXPLAINED_SLOWNESS = 0.3
"""Latency that no resource explains suggests a failing node above this strength. Less may be ordinary variation."""
_STALLED_POOL_PENALTY = 0.5
"""The share of its strength that a full pool loses if every call is slow, because slow calls hold connections."""
_UNKNOWN_FAULT_FACTOR = 0.5
"""How strongly a symptom alone points to a fault in the service. The fault is as likely to be elsewhere."""

_BASE_SUPPORT = 0.2
"""The support for a problem that only one metric shows. With clear symptoms and logs, the support adds up to 1."""
_SYMPTOM_SUPPORT = 0.4
"""The support that clear symptoms add."""
_LOG_SUPPORT = 0.4
"""The support that the service's own error logs add. They count as much as its symptoms."""
_SYMPTOM_SUPPORT_WITHOUT_LOGS = 0.6
"""The support that clear symptoms add if no logs were read. It replaces only a part of the logs' support."""
_MENTION_FACTOR = 0.7
"""How much a mention in another service's errors counts, relative to the service's own errors. It is indirect."""
_CLEAR_SYMPTOM_SCORE = 0.5
"""The score from which a symptom counts in full. It only has to confirm the problem, and need not be severe."""
_LEAD_SUPPORT_FACTOR = 1.25
"""Converts a lead's strength to support, so that a strong lead needs no further confirmation."""

_MIN_LOCAL_FAULT_STRENGTH = 0.2
"""A fault of at most this strength is too weak to show that a service does more than wait for its dependency."""
_LOCAL_FAULT_FACTOR = 0.3
"""How much of a dependency's explanation remains if the service also has a fault that waiting cannot cause."""
_MENTIONED_DEPENDENCY_FACTOR = 1.2
"""How much more a dependency explains if the service's errors mention it, which is independent evidence."""


class ServiceScoringData(Value):
    """The data about one service that is used to score actions on it.

    Attributes:
        faults: How strongly the service's own data points to each kind of fault, in [0, 1].
        outgrows_scaling: Whether it would still be overloaded after scaling out.
        support: How strongly its logs and symptoms confirm the fault, in [0, 1].
        symptom: How abnormal its latency, errors or availability are, in [0, 1].
        waiting_share: How much of its problem is explained by the dependency `waiting_for`, in [0, 1].
        suspected_changes: The references of the deployments that may have caused the problem.
        filler: The kind of data that is filling its volume, if any.
        recovery_probability: The probability that its problem ends by itself.
        recovery_reason: The reason to expect the problem to end by itself, or an empty string.
        dependents: The number of services that depend on it and would be affected by a mistake.
        unmet_preconditions: For each action, a description of the precondition that is not met.
    """

    service: ServiceName
    faults: dict[FaultKind, float]
    outgrows_scaling: bool
    support: float
    symptom: float
    waiting_share: float
    waiting_for: ServiceName | None
    suspected_changes: tuple[str, ...]
    filler: Filler | None
    recovery_probability: float
    recovery_reason: str
    dependents: int
    unmet_preconditions: dict[ActionName, str]


class ResolutionFindings(Value):
    """The resolution agent's findings about each service that is unhealthy or was recently deployed.

    Attributes:
        service_count: The number of known services, including the healthy ones.
        experience: The results of actions in similar incidents. These results can lower an action's score, but never
            raise it.
    """

    states: dict[ServiceName, ServiceScoringData]
    service_count: int
    series_read: int
    evidence: tuple[Evidence, ...]
    confidence: float
    experience: tuple[Experience, ...] = ()
    defect_opinions: Opinions = Opinions()
    objections: tuple[Objection, ...] = ()


def examine(case: Case) -> ResolutionFindings:
    """Examine each service's exhausted resources, logs, deployments and dependent services."""
    telemetry = case.observations
    signs = read_signs(telemetry)
    states = {
        each.service: _state_of(each, has_logs=bool(telemetry.logs))
        for each in signs.values()
        if each.deviations or each.deploys or each.leads
    }
    defect_opinions = score_defect_fixes(case, lambda action: action.rate_feasibility)
    confirmed_faults = (max(state.faults.values(), default=0.0) * state.support for state in states.values())
    return ResolutionFindings(
        states=states,
        service_count=len(signs),
        series_read=len(telemetry.metrics),
        defect_opinions=defect_opinions,
        objections=collect_objections(telemetry, object_to_useless_actions),
        evidence=(
            *defect_opinions.evidence,
            *_strongest_evidence(signs.values(), telemetry),
            *(each.evidence for each in case.recalled.experience),
        ),
        experience=case.recalled.experience,
        confidence=max(defect_opinions.confidence, max(confirmed_faults, default=measure_metric_coverage(telemetry))),
    )


def _state_of(signs: Signs, *, has_logs: bool) -> ServiceScoringData:
    recovery = signs.self_recovery
    unmet = {
        name: describe_unmet_precondition(signs, spec.preconditions) for name, spec in load_catalogue().proposed.items()
    }
    return ServiceScoringData(
        service=signs.service,
        faults=_fault_strengths(signs),
        outgrows_scaling=outgrows_scaling(signs),
        support=_support(signs, has_logs=has_logs),
        symptom=min(1.0, signs.symptom),
        waiting_share=_waiting_share(signs),
        waiting_for=signs.explained_by.dependency if signs.explained_by else None,
        suspected_changes=tuple(review.change.reference for review in signs.suspected_changes),
        filler=signs.filler,
        recovery_probability=recovery.probability if recovery is not None else 0.0,
        recovery_reason=recovery.clue.what if recovery is not None else "",
        dependents=signs.dependents,
        unmet_preconditions={name: problem for name, problem in unmet.items() if problem},
    )


def _fault_strengths(signs: Signs) -> dict[FaultKind, float]:
    """Return how strongly a service shows each kind of fault, based on exhausted resources and unexplained latency."""
    faults = dict(signs.strengths)
    slowness = _unexplained_slowness(signs)
    if slowness > _MIN_UNEXPLAINED_SLOWNESS and signs.explained_by is None:
        faults["node_failure"] = slowness
        if "connection_pool_exhaustion" in faults:
            faults["connection_pool_exhaustion"] *= 1.0 - _STALLED_POOL_PENALTY * slowness
    if not faults and signs.symptom > 0:
        faults["unknown"] = _UNKNOWN_FAULT_FACTOR * signs.symptom
    return faults


def _unexplained_slowness(signs: Signs) -> float:
    """Return how much of a service's latency none of its resources explains, in [0, 1].

    High CPU usage without increased traffic does not explain latency, because it only shows that requests take longer.
    """
    explanations: list[FaultKind] = ["memory_leak", "disk_full"]
    if signs.traffic_growth > MAX_NORMAL_TRAFFIC_GROWTH:
        explanations.append("overload")
    return signs.slowness * (1.0 - max(signs.strengths.get(fault, 0.0) for fault in explanations))


def _support(signs: Signs, *, has_logs: bool) -> float:
    """Return how strongly logs and symptoms confirm a service's problem. A single metric can be misleading."""
    symptom = min(1.0, signs.symptom / _CLEAR_SYMPTOM_SCORE)
    if has_logs:
        support = _BASE_SUPPORT + _LOG_SUPPORT * _log_strength(signs) + _SYMPTOM_SUPPORT * symptom
    else:
        support = _BASE_SUPPORT + _SYMPTOM_SUPPORT_WITHOUT_LOGS * symptom
    strongest_lead = max((lead.strength for lead in signs.leads), default=0.0)
    return min(1.0, max(_LEAD_SUPPORT_FACTOR * strongest_lead, support))


def _log_strength(signs: Signs) -> float:
    if signs.local_errors:
        return 1.0
    return _MENTION_FACTOR if signs.mentioned_by else 0.0


def _waiting_share(signs: Signs) -> float:
    """Return how much of a service's problem is explained by one of its dependencies, in [0, 1].

    The value is highest if all of the service's own faults can result from waiting for that dependency.
    """
    if signs.explained_by is None:
        return 0.0
    dependency, share = signs.explained_by
    faults = {fault for fault, strength in signs.strengths.items() if strength > _MIN_LOCAL_FAULT_STRENGTH}
    if faults - WAITING_FAULTS:
        share *= _LOCAL_FAULT_FACTOR
    if dependency in signs.mentions:
        share *= _MENTIONED_DEPENDENCY_FACTOR
    return min(1.0, share)


def _strongest_evidence(services: Iterable[Signs], telemetry: Observations) -> list[Evidence]:
    evidence = [each for signs in services for each in _evidence_about(signs, telemetry)]
    return sorted(evidence, key=lambda each: -each.weight)[:_MAX_EVIDENCE]


def _evidence_about(signs: Signs, telemetry: Observations) -> Iterator[Evidence]:
    """Yield a service's first lead and, if its metrics are abnormal, one metric, one log pattern and one change."""
    service = signs.service
    if signs.leads:
        lead = signs.leads[0]
        clue = max(lead.clues, key=lambda each: each.strength)
        yield Evidence(
            signal=clue.signal,
            what=clue.what,
            when=convert_epoch_to_utc(lead.onset),
            service=service,
            weight=_LEAD_WEIGHT * clue.strength,
            provenance=telemetry.provenance_of(clue.signal, service),
        )
    if not signs.deviations:
        return
    yield build_metric_evidence(max(signs.deviations, key=lambda each: each.score), telemetry)
    if signs.local_errors:
        pattern = signs.local_errors[0]
        yield Evidence(
            signal="logs",
            what=pattern.sentence,
            when=pattern.first_seen,
            service=service,
            weight=1.0,
            provenance=telemetry.provenance_of("logs", service),
        )
    if signs.suspected_changes:
        review = signs.suspected_changes[0]
        yield Evidence(
            signal="changes",
            what=f"Deployment {review.change.reference} is suspected: {add_full_stop(review.reason)}",
            when=review.change.at,
            service=service,
            weight=1.0,
            provenance=telemetry.provenance_of("changes", service),
        )
