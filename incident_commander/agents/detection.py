"""The detection agent, which finds anomalies in metrics and logs, and determines their onset and current status."""

import math
from dataclasses import replace

from ..actions.catalogue import load_catalogue
from ..analysis.anomalies.deviations import deviations_seen
from ..analysis.clues import Lead
from ..analysis.root_cause.lead_rules.releases import blamed_release
from ..analysis.root_cause.resources import fault_shown, harm_now, is_symptom, own_strength, waits_for_callee
from ..analysis.words import sentence
from ..domain.ballot import Judgement
from ..domain.base import Digest, ServiceName, Value
from ..domain.findings import Anomaly, Evidence, FaultKind
from ..domain.plan import Plan
from ..domain.telemetry import Observations, from_epoch
from .account_opinions import is_still_failing
from .case import Case
from .cluster_opinions import fails_now
from .coverage import coverage
from .objections import Objection, objections, overrule, starts_elsewhere
from .opinions import Opinions, opinions
from .preference import abstain, prefer
from .signs import OF_THE_PROCESS, leads_without_changes

NAME = "detection"
_LEAD_SECONDS = 600.0
"""The time constant for reducing the weight of problems that began after the incident's first problem.

A problem that began this many seconds after the first one keeps 1/e of its weight.
"""
_OWN_SYMPTOM, _PASSED_ON = 0.7, 0.35
"""The weights of a service's latency or errors as evidence that the service itself is at fault.

The second, lower weight applies if one of its dependencies has the same symptoms.
"""
_CLEAR = 0.6
"""A problem can count as the incident's first only if its strength is at least this share of the highest strength."""
_REPORTED = 40
_ATTACK_LOSS = 0.3
"""The relative score penalty for a plan that acts on an attacked service without blocking the attack."""


class Trouble(Value):
    """A service that has a problem of its own, or symptoms with an unknown cause.

    Attributes:
        strength: How clearly the service's own resources show the problem, in [0, 1].
        lag_seconds: The time from the first clear problem in any service to the start of this service's problem.
    """

    service: ServiceName
    fault: FaultKind
    strength: float
    lag_seconds: float


class DetectionFindings(Value):
    """The anomalies and the unhealthy services that the detection agent found.

    Attributes:
        real: The confidence that the symptoms are real and still present, in [0, 1].
        series_read: The number of series that were read. If it is 0, only the cluster's state can be assessed.
    """

    anomalies: tuple[Anomaly, ...]
    troubles: tuple[Trouble, ...]
    real: float
    series_read: int
    evidence: tuple[Evidence, ...]
    confidence: float
    in_cluster: Opinions = Opinions()
    objections: tuple[Objection, ...] = ()


def examine(case: Case) -> DetectionFindings:
    """Find every abnormal metric, and the services whose own resources are abnormal."""
    observations = case.observations
    found = deviations_seen(observations)
    strengths: dict[tuple[ServiceName, FaultKind], tuple[float, float]] = {}
    for deviation in found:
        if not (deviation.harmful and deviation.ongoing):
            continue
        service = deviation.series.service
        callees = observations.topology.callees(service)
        strength = own_strength(deviation) * (1.0 - waits_for_callee(deviation, found, callees))
        fault = fault_shown(deviation, observations.topology.kind_of(service), found)
        if strength < 0.1:
            if not is_symptom(deviation):
                continue
            passed_on = any(d.series.service in callees and is_symptom(d) and d.harmful and d.ongoing for d in found)
            strength, fault = (_PASSED_ON if passed_on else _OWN_SYMPTOM) * deviation.score, "unknown"
        known = strengths.get((service, fault), (0.0, math.inf))
        strengths[service, fault] = (max(known[0], strength), min(known[1], deviation.onset))
    pointed = _leads(observations)
    # CPU use without a known limit never looks used up, so an alert about it adds to what it shows.
    busy = {key: strength for key, (strength, _) in strengths.items() if key[1] == "overload"}
    for service, lead in pointed:
        if lead.strength >= 0.1:
            known = strengths.get((service, lead.fault), (0.0, math.inf))
            together = sum(each.strength for at, each in pointed if (at, each.fault) == (service, lead.fault))
            together += busy.get((service, lead.fault), 0.0)
            strengths[service, lead.fault] = (max(known[0], min(1.0, together)), min(known[1], lead.onset))
    most = max((strength for strength, _ in strengths.values()), default=0.0)
    first = min((onset for strength, onset in strengths.values() if strength >= _CLEAR * most), default=0.0)
    harm = max(harm_now(found, case.impact), max((lead.concern for _, lead in pointed), default=0.0))
    firing = 1.0 if not case.alerts or any(alert.status == "firing" for alert in case.alerts) else 0.5
    in_cluster = opinions(case, fails_now, is_still_failing)
    return DetectionFindings(
        anomalies=tuple(deviation.anomaly() for deviation in found[:_REPORTED]),
        troubles=tuple(
            Trouble(service=service, fault=fault, strength=min(1.0, strength), lag_seconds=max(0.0, onset - first))
            for (service, fault), (strength, onset) in sorted(strengths.items(), key=lambda e: (-e[1][0], e[0]))
        ),
        real=harm * firing,
        series_read=len(observations.metrics),
        in_cluster=in_cluster,
        objections=objections(observations, starts_elsewhere),
        evidence=in_cluster.evidence
        + tuple(
            Evidence(
                signal="metrics",
                what=sentence(deviation),
                when=from_epoch(deviation.onset),
                service=deviation.series.service,
                weight=3.0 * deviation.score if deviation.ongoing else -1.0,
                provenance=observations.provenance_of("metrics", deviation.series.service),
            )
            for deviation in found[:_REPORTED]
        ),
        confidence=max(in_cluster.confidence, max((d.excursion.score for d in found), default=coverage(observations))),
    )


def _leads(observations: Observations) -> list[tuple[ServiceName, Lead]]:
    """Return the suspected faults of each service, based only on metrics and logs.

    An attack is also listed for the edge services. Reported changes, such as deployments, are ignored, because an
    announced change does not make an anomaly normal.
    """
    pointed: list[tuple[ServiceName, Lead]] = []
    for lead in leads_without_changes(observations).leads:
        pointed.append((lead.service, lead))
        if lead.fault == "attack_traffic":
            edges = [s.name for s in observations.topology.services if s.kind == "edge" and s.name != lead.service]
            pointed.extend((edge, lead) for edge in edges)
    if release := blamed_release(observations):
        # This is measured too: the release only says which instances to compare, and when.
        clue = replace((*release.differences, *release.aftermath)[0], strength=release.certainty)
        pointed.append(
            (release.service, Lead(release.service, "bad_deploy", release.onset, (clue,), release.certainty))
        )
    return pointed


def judge(plans: tuple[Plan, ...], findings: DetectionFindings) -> Judgement:
    """Score each plan by whether its target has a real, ongoing problem of a kind that the action can fix."""
    if findings.series_read == 0 and not findings.in_cluster.read:
        return abstain(plans, "No metrics are available, so anomalies cannot be detected.")
    catalogue = load_catalogue()
    hostile = {t.service: t.strength for t in findings.troubles if t.fault == "attack_traffic"}
    scores: dict[Digest, float] = {}
    why: dict[Digest, str] = {}
    for plan in plans:
        if plan.action is None:
            continue
        target, addresses = plan.action.target, catalogue[plan.action.name].addresses
        noun = catalogue[plan.action.name].noun
        # A bad release, a hang and a leak often show only as symptoms, and a bad release also as a stopped service.
        if "bad_deploy" in addresses:
            addresses = (*addresses, "unknown", "service_down")
        elif plan.action.name == "restart" and plan.addresses in OF_THE_PROCESS:
            addresses = (*addresses, "unknown")
        fits = [
            trouble.strength * math.exp(-trouble.lag_seconds / _LEAD_SECONDS)
            for trouble in findings.troubles
            if trouble.service == target and trouble.fault in addresses
        ]
        fit = max(fits, default=0.0)
        if target in hostile and plan.action.name != "block_sources":
            # Capacity added for hostile requests, or traffic rejected for everybody, costs customers.
            fit *= 1.0 - _ATTACK_LOSS * hostile[target]
        scores[plan.digest] = findings.real * fit
        why[plan.digest] = (
            f"{noun} can fix the kind of anomaly found in {target}."
            if fit > 0.3
            else f"{noun} is unlikely to fix anything in {target}."
        )
    overrule(plans, findings.objections, scores, why)
    findings.in_cluster.apply(plans, scores, why)
    for plan in plans:
        if plan.action is None:
            scores[plan.digest] = 1.0 - max(scores.values(), default=0.0)
            why[plan.digest] = findings.in_cluster.objection(plans) or (
                "The symptoms have ended or no longer affect anyone."
                if findings.real < 0.5 and findings.series_read and not findings.in_cluster.every
                else "None of the plans acts where the problem started."
            )
    return prefer(plans, scores, findings.confidence, why, tuple(e.reference() for e in findings.evidence[:8]))
