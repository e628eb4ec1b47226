"""The prediction agent, which uses trends and capacities to forecast the next failure and the effect of each plan."""

import math
from datetime import datetime, timedelta
from decimal import Decimal

import numpy as np
from pydantic import Field

from ..actions.catalogue import ActionSpec, load_catalogue
from ..analysis.anomalies.deviations import Deviation, clean, deviations_seen
from ..analysis.call_graph import call_graph
from ..analysis.forecast.limits import Forecast, time_to_limit
from ..analysis.meaning.metric_kinds import NO_TROUBLE, Resource, meaning_of
from ..analysis.root_cause.lead_rules.load_surges import are_repeated
from ..analysis.root_cause.lead_rules.releases import blamed_release
from ..analysis.root_cause.resources import (
    GROWN,
    fault_shown,
    harm_now,
    is_symptom,
    onset_of,
    traffic_factor,
    waits_for_callee,
)
from ..analysis.words import amount, sentence
from ..domain.ballot import Judgement
from ..domain.base import Digest, ServiceName, Value
from ..domain.findings import NOT_RECOVERED, Evidence, FaultKind, Prediction
from ..domain.plan import Action, Plan
from ..domain.telemetry import MetricSeries, Topology, from_epoch
from ..domain.texts.wording import duration, metric_of
from .account_opinions import would_help
from .case import Case
from .cluster_opinions import would_recover
from .coverage import coverage
from .error_budget import budget_told
from .objections import Objection, adds_load, objections, overrule
from .opinions import Opinions, opinions
from .preference import abstain, prefer
from .signs import OF_THE_PROCESS, RUNS_AWAY, leads_to_act_on, stopped_since, support_for

NAME = "prediction"

HORIZON = timedelta(minutes=30)
"""How far ahead the agent forecasts."""
FULL = 0.9
"""The utilisation at which a resource counts as exhausted, because waiting times grow steeply above it."""
_PERSISTS = timedelta(minutes=10)
_NEVER = timedelta(days=365)
"""A trend that would take longer than this to cross its threshold is treated as flat."""
_SUSPECT_DEPLOY_SECONDS = 1800.0
_DRIVES_SECONDS = 120.0
_REPORTED = 6
_AFTER_RETRIES = 0.75
"""The factor by which added capacity changes a resource's utilisation when most requests are retries."""
_ATTACK_CONTINUES = 0.3
"""The share of an action's benefit that is lost if an attack is not blocked, because the attack also uses any added
capacity.
"""
_SLOW_STAYS = 0.9
"""The probability that a slow volume or cache does not recover by itself."""
_PLAUSIBLE = 0.7
"""The expected benefit of rolling back or restarting the service in which the symptoms start.

This value applies if no exhausted resource explains the symptoms.
"""
_STILL_PERSISTS = 0.3
"""The probability that a problem persists even though there is a reason to expect it to end by itself."""


class Load(Value):
    """The current and usual utilisation of one resource of a service, and its trend.

    Attributes:
        fills: The probability that the resource is exhausted now or within `HORIZON`.
        began: When the resource became abnormal, in seconds since the epoch, or None if it is normal.
        waits: The share of the utilisation that is explained by a slow dependency, in [0, 1].
    """

    service: ServiceName
    resource: Resource
    fault: FaultKind
    usual: float
    now: float
    fills: float
    began: float | None
    waits: float


class Deployed(Value):
    """A change to a service.

    `before_seconds` is the time from the change to the start of the service's problem, or None if the service is
    healthy.
    """

    service: ServiceName
    reference: str
    before_seconds: float | None


class PredictionFindings(Value):
    """The forecast of what happens if nobody acts, and the data needed to score plans.

    Attributes:
        persists: The probability that customers are still affected in ten minutes if nobody acts.
        grown: For each unhealthy service, the ratio of its current request rate to its usual rate.
        repeated: The services that are in a retry storm. A retry storm ends when the service accepts fewer requests.
        attacked: For each service, the strength of an attack on it, in [0, 1].
        stalls: For each service, how strongly its volumes have slowed down or its cache hits have dropped, in [0, 1].
        misused: For each service, the strength of the evidence that its credentials are misused, in [0, 1].
        stopped: For each service, the confidence that it has no running instance, in [0, 1].
        stuck: For each service, the confidence that its processes hang or leak until they are restarted, in [0, 1].
        bad_releases: The confidence that a release causes the problem, in [0, 1], keyed by `service reference`.
        calls: The (caller, callee) pairs, which are used to find the load that a plan adds downstream.
        symptoms: For each service, how abnormal its latency, errors or availability are, in [0, 1].
    """

    predictions: tuple[Prediction, ...]
    loads: tuple[Load, ...]
    deployed: tuple[Deployed, ...]
    symptoms: dict[ServiceName, float]
    calls: tuple[tuple[ServiceName, ServiceName], ...]
    persists: float
    grown: dict[ServiceName, float] = {}
    repeated: tuple[ServiceName, ...]
    attacked: dict[ServiceName, float]
    stalls: dict[ServiceName, float]
    misused: dict[ServiceName, float]
    stopped: dict[ServiceName, float] = {}
    stuck: dict[ServiceName, float] = {}
    bad_releases: dict[str, float] = Field(default={}, exclude_if=lambda releases: not releases)
    series_read: int
    evidence: tuple[Evidence, ...]
    confidence: float
    in_cluster: Opinions = Opinions()
    objections: tuple[Objection, ...] = ()


def examine(case: Case) -> PredictionFindings:
    """Forecast every persistent symptom and every resource that has a limited capacity."""
    observations = case.observations
    found = deviations_seen(observations)
    by_series = {(d.series.service, d.series.metric): d for d in found}
    cost = case.impact.usd_per_minute if case.impact is not None else None
    loads: list[Load] = []
    predictions: list[Prediction] = []
    for series in observations.metrics:
        deviation = by_series.get((series.service, series.metric))
        load, forecast = _load(series, deviation, observations.topology, found)
        if load is None:
            continue
        loads.append(load)
        if forecast is not None and deviation is not None and deviation.harmful and deviation.ongoing:
            prediction = _filling(case, deviation, forecast, cost)
            if prediction is not None:
                predictions.append(prediction)
    lasting = [d for d in found if is_symptom(d) and d.harmful and d.ongoing]
    predictions.extend(_lasting(case, d, cost) for d in lasting[:3])
    predictions.sort(key=lambda p: (-p.probability, p.by, p.service, p.metric))
    abnormal = tuple(d for d in found if d.harmful and d.ongoing)
    leads = leads_to_act_on(observations)
    filling = max((p.probability for p in predictions if meaning_of(p.metric, p.unit).resource == "disk"), default=0.0)
    full = max((load.fills for load in loads if load.resource == "disk" and load.began is not None), default=0.0)
    stalls = {lead.service: lead.strength for lead in leads.leads if lead.fault in ("node_failure", "cache_failure")}
    misused = {lead.service: lead.strength for lead in leads.leads if lead.fault == "credential_compromise"}
    stopped = {lead.service: lead.strength * lead.concern for lead in leads.leads if lead.fault == "service_down"}
    harm = harm_now(found, case.impact) * (1.0 - (1.0 - _STILL_PERSISTS) * leads.passes)
    troubled: dict[ServiceName, list[Deviation]] = {}
    symptoms: dict[ServiceName, float] = {}
    for d in abnormal:
        if d.meaning.kind not in NO_TROUBLE:
            troubled.setdefault(d.series.service, []).append(d)
        if is_symptom(d):
            symptoms[d.series.service] = max(symptoms.get(d.series.service, 0.0), min(1.0, d.score))
    began = stopped_since(leads) | {service: onset_of(tuple(own)) for service, own in troubled.items()}
    graph, release = call_graph(observations), blamed_release(observations)
    harm = max(harm, release.certainty if release else 0.0)
    in_cluster = opinions(case, would_recover, would_help)
    return PredictionFindings(
        predictions=tuple(predictions[:_REPORTED]),
        loads=tuple(sorted(loads, key=lambda load: (-load.fills, load.service, load.resource))),
        deployed=tuple(
            Deployed(
                service=change.service,
                reference=change.reference,
                before_seconds=began[change.service] - change.at.timestamp() if change.service in began else None,
            )
            for change in observations.changes
            if change.service is not None and change.kind in ("deploy", "config", "flag", "commit")
        ),
        symptoms=symptoms,
        calls=observations.topology.calls,
        persists=max(
            harm, filling, full, *misused.values(), *stopped.values(), *(_SLOW_STAYS * each for each in stalls.values())
        ),
        grown={service: traffic_factor(service, found) for service in symptoms.keys() | troubled.keys()},
        repeated=tuple(sorted(s for s in symptoms if are_repeated(s, found, graph))),
        attacked={lead.service: lead.strength for lead in leads.leads if lead.fault == "attack_traffic"},
        stalls=stalls,
        misused=misused,
        stopped=stopped,
        stuck={s: each for s, each in support_for(leads, *OF_THE_PROCESS).items() if traffic_factor(s, found) < GROWN},
        bad_releases={f"{release.service} {release.change.reference}": release.certainty} if release else {},
        series_read=len(observations.metrics),
        in_cluster=in_cluster,
        objections=objections(observations, adds_load),
        evidence=in_cluster.evidence + tuple(
            Evidence(
                signal="metrics", what=sentence(d), when=from_epoch(d.onset), service=d.series.service,
                weight=2.0 * d.score, provenance=observations.provenance_of("metrics", d.series.service),
            )
            for d in found[:_REPORTED]
        ),
        confidence=max(in_cluster.confidence, max((d.score for d in found), default=coverage(observations))),
    )  # fmt: skip


def judge(plans: tuple[Plan, ...], findings: PredictionFindings) -> Judgement:
    """Score each plan by its predicted benefit to the service that it acts on.

    The score is reduced by the disruption and the overload that the plan may cause.
    """
    if findings.series_read == 0 and not findings.in_cluster.read:
        return abstain(plans, "No metrics are available, so nothing can be predicted.")
    catalogue = load_catalogue()
    scores: dict[Digest, float] = {}
    why: dict[Digest, str] = {}
    for plan in plans:
        if plan.action is None:
            continue
        spec = catalogue[plan.action.name]
        relief, because = _relief(plan.action, spec, findings)
        harm, victim = _harm(plan.action, spec, findings)
        if plan.action.name != "block_sources":
            relief *= 1.0 - _ATTACK_CONTINUES * findings.attacked.get(plan.action.target, 0.0)
        stuck = _unstuck(plan.action.target, plan.addresses, findings) if plan.action.name == "restart" else 0.0
        lasting = findings.persists * relief
        if stuck > lasting:
            lasting, because = stuck, f"A restart replaces hung or leaking processes in {plan.action.target}."
        scores[plan.digest] = lasting * (1.0 - 0.5 * spec.risk) * (1.0 - harm)
        why[plan.digest] = because if harm < 0.5 else f"{spec.noun} would overload {victim}."
    overrule(plans, findings.objections, scores, why)
    findings.in_cluster.apply(plans, scores, why)
    for plan in plans:
        if plan.action is None:
            scores[plan.digest] = 1.0 - max(scores.values(), default=0.0)
            why[plan.digest] = findings.in_cluster.objection(plans) or (
                f"Even without action, customers should be unaffected in {duration(_PERSISTS.total_seconds())}."
                if findings.persists < 0.5 and findings.series_read and not findings.in_cluster.every
                else "None of the plans is expected to help."
            )
    return prefer(plans, scores, findings.confidence, why, tuple(e.reference() for e in findings.evidence))


def _unstuck(target: ServiceName, fault: FaultKind | None, findings: PredictionFindings) -> float:
    """Return how much lasting impact a restart would remove, if the evidence suggests a hang or a leak."""
    symptom = findings.symptoms.get(target, 0.0)
    passed_on = max((findings.symptoms.get(to, 0.0) for caller, to in findings.calls if caller == target), default=0.0)
    consistent = fault in OF_THE_PROCESS and findings.grown.get(target, 1.0) < GROWN and passed_on < 0.5 * symptom
    shown = findings.stuck.get(target, 0.0) * (RUNS_AWAY if fault == "connection_pool_exhaustion" else 1.0)
    return max(shown, _PLAUSIBLE * symptom * findings.persists if consistent else 0.0)


def _load(
    series: MetricSeries, deviation: Deviation | None, topology: Topology, found: tuple[Deviation, ...]
) -> tuple[Load | None, Forecast | None]:
    """Return the load and the forecast of the resource that a series measures.

    Both are None if the series is normal and the resource's capacity is unknown.
    """
    meaning = meaning_of(series.metric, series.unit)
    if meaning.kind != "saturation":
        return None, None
    times, values = clean(series.timestamps, series.values)
    if values.size < 5:
        return None, None
    capacity = meaning.capacity(series.unit, float(values.max()))
    latest = float(np.median(values[-5:]))
    abnormal = deviation is not None and deviation.harmful and deviation.ongoing
    began = deviation.onset if deviation is not None and abnormal else None
    fault = fault_shown(deviation, topology.kind_of(series.service), found) if deviation is not None else "unknown"
    waits = waits_for_callee(deviation, found, topology.callees(series.service)) if deviation is not None else 0.0
    if capacity is None:
        if deviation is None or not abnormal:
            return None, None
        # Without a known capacity, a value far above the usual one counts as used up.
        factor = abs(deviation.excursion.latest) / max(abs(deviation.excursion.baseline), deviation.excursion.spread)
        share = float(min(1.0, factor / 10.0))
        load = Load(
            service=series.service, resource=meaning.resource, fault=fault, usual=min(share, 0.1), now=share,
            fills=deviation.score * share, began=began, waits=waits,
        )  # fmt: skip
        return load, None
    usual = (deviation.excursion.baseline if deviation is not None else float(np.median(values))) / capacity
    forecast = None
    fills = float(np.clip((latest / capacity - 0.75) / (FULL - 0.75), 0.0, 1.0))
    if deviation is not None and abnormal:
        recent = times >= deviation.onset
        forecast = time_to_limit(times[recent], values[recent], FULL * capacity, "above", HORIZON.total_seconds())
        if forecast is not None:
            fills = max(fills, forecast.probability)
    load = Load(
        service=series.service, resource=meaning.resource, fault=fault, usual=usual, now=latest / capacity,
        fills=fills, began=began, waits=waits,
    )  # fmt: skip
    return load, forecast


def _filling(case: Case, deviation: Deviation, forecast: Forecast, cost: Decimal | None) -> Prediction | None:
    """Predict when a resource will be exhausted.

    Return None if the resource is already exhausted or is not expected to run out.
    """
    if deviation.capacity is None or forecast.seconds in (None, 0.0) or forecast.probability < 0.5:
        return None
    series, limit = deviation.series, FULL * deviation.capacity
    latest = forecast.latest if forecast.latest is not None else HORIZON.total_seconds()
    return Prediction(
        service=series.service,
        metric=series.metric,
        unit=series.unit,
        direction="above",
        threshold=limit,
        by=case.now + timedelta(seconds=round(min(max(latest, 60.0), HORIZON.total_seconds()), 3)),
        probability=round(min(forecast.probability, 0.95), 3),
        usd_per_minute=cost,
        basis=(
            f"{sentence(deviation)} It is now at {amount(forecast.level, series.unit)} and grows by "
            f"{amount(forecast.slope * 60, series.unit)} per minute."
        ),
        earliest=_time_of(case, forecast.earliest),
        latest=_time_of(case, forecast.latest),
    )


def _time_of(case: Case, seconds: float | None) -> datetime | None:
    """Return the time `seconds` from now, or None if `seconds` is None or more than a year."""
    if seconds is None or seconds > _NEVER.total_seconds():
        return None
    return case.now + timedelta(seconds=round(seconds, 3))


def _lasting(case: Case, deviation: Deviation, cost: Decimal | None) -> Prediction:
    """Predict that, in ten minutes, a symptom's deviation will still be at least half of its current size."""
    excursion = deviation.excursion
    threshold = 0.5 * (excursion.baseline + excursion.latest)
    return Prediction(
        service=deviation.series.service,
        metric=deviation.series.metric,
        unit=deviation.series.unit,
        direction="above" if excursion.direction == "up" else "below",
        threshold=threshold,
        by=case.now + _PERSISTS,
        probability=round(min(0.9, 0.5 + 0.4 * deviation.score), 3),
        usd_per_minute=cost,
        basis=f"{sentence(deviation)} {NOT_RECOVERED} {budget_told(deviation.series, case.now)}".rstrip(),
    )


def _relief(action: Action, spec: ActionSpec, findings: PredictionFindings) -> tuple[float, str]:
    """Return the share of the target's excess load or failures that the action would remove, and the reason."""
    loads = [
        (load, load.began, load.fills)
        for load in findings.loads
        if load.service == action.target and load.began is not None and load.fills > 0.05
    ]
    known = _known_relief(action, findings)
    if known is not None:
        return known
    best, because = 0.0, f"{spec.noun} would not reduce the load on {action.target}."
    # The resource that ran out first drives the others: relieving a later one does not last while the first is used up.
    first = min((began for _, began, _ in loads), default=0.0)
    whole = sum(fills * math.exp(-(began - first) / _DRIVES_SECONDS) for _, began, fills in loads)
    relieved = 0.0
    for load, began, fills in loads:
        if load.fault not in spec.addresses:
            continue
        after = _after(action, load, findings)
        eased = float(np.clip((load.now - after) / max(load.now - min(load.usual, 0.6), 0.05), 0.0, 1.0))
        part = eased * (1.0 - load.waits) * fills * math.exp(-(began - first) / _DRIVES_SECONDS) / whole
        relieved += part
        if part > best:
            best = part
            used = metric_of(f"{load.resource}_usage", action.target)
            because = f"{used} would fall from {load.now:.0%} to about {after:.0%}."
    best = relieved * max((fills for _, _, fills in loads), default=0.0)
    # CPU that is not used up explains nothing: failing requests use it too.
    unexplained = all(load.resource == "cpu" and load.now < FULL for load, _, _ in loads)
    if unexplained and action.target in findings.symptoms and action.name == "rollback" and _deployed(action, findings):
        best = max(best, _PLAUSIBLE * findings.symptoms[action.target])
        because = f"A rollback undoes the change made to {action.target} shortly before the problem."
    return best, because


def _known_relief(action: Action, findings: PredictionFindings) -> tuple[float, str] | None:
    """Return an action's benefit if it targets a fault other than resource exhaustion. Otherwise, return None."""
    target = action.target
    match action.name:
        case "block_sources":
            behind = _behind(target, findings.calls)
            pressed = {s: strength for s, strength in findings.attacked.items() if s == target or s in behind}
            if not pressed:
                return 0.0, f"There is no attack on {target} or on the services behind it."
            most = max(pressed, key=lambda service: (pressed[service], service))
            return pressed[most], f"With the attack blocked, {most} would serve only real customers."
        case "revoke_credentials":
            if target not in findings.misused:
                return 0.0, f"There is no sign that the credentials of {target} are misused."
            return findings.misused[target], f"Revoking the credentials of {target} would stop their misuse."
        case "restart" | "failover" if target in findings.stopped:
            return findings.stopped[target], f"This action would bring {target} back up."
        case "rollback" if certainty := findings.bad_releases.get(f"{target} {action.arguments.get('reference')}"):
            return certainty, f"A rollback replaces the new instances of {target}, which cause the problem."
        case "rollback" if target in findings.stopped and _deployed(action, findings):
            return findings.stopped[target], f"A rollback undoes the change after which {target} stopped."
        case "failover" if target in findings.stalls:
            return findings.stalls[target], f"The standby of {target} is not affected by the slowdown."
        case _:
            return None


def _behind(service: ServiceName, calls: tuple[tuple[ServiceName, ServiceName], ...]) -> frozenset[ServiceName]:
    """Return all services that a request to this service can reach."""
    reached: frozenset[ServiceName] = frozenset()
    layer = frozenset((service,))
    while layer:
        layer = frozenset(callee for caller, callee in calls if caller in layer) - reached - {service}
        reached |= layer
    return reached


def _after(action: Action, load: Load, findings: PredictionFindings) -> float:
    """Return the expected utilisation of a resource after the action."""
    match action.name:
        case "scale_out" if action.target in findings.repeated:
            return load.now * _AFTER_RETRIES
        case "scale_out" | "raise_pool" | "grow_storage":
            return load.now / max(_number(action, "factor", 2.0), 0.1)
        case "rate_limit" if action.target in findings.repeated:
            return load.usual
        case "rate_limit":
            return load.now * _number(action, "admit", 0.7)
        case "restart" if load.fault in ("overload", "connection_pool_exhaustion"):
            return load.now - RUNS_AWAY * max(0.0, load.now - load.usual * findings.grown.get(action.target, 1.0))
        case "restart" | "failover" | "free_storage":
            return load.usual
        case "rollback" if _deployed(action, findings):
            return load.usual
        case _:
            return load.now


def _harm(action: Action, spec: ActionSpec, findings: PredictionFindings) -> tuple[float, ServiceName]:
    """Return the harm that the action may cause, in [0, 1], and the service that would be harmed.

    An action may disrupt its own target. Adding instances or connections may also overload a busy dependency.
    """
    harm, victim = 0.3 * spec.disturbs, action.target
    if action.name in ("scale_out", "raise_pool"):
        for caller, callee in findings.calls:
            if caller != action.target:
                continue
            for load in findings.loads:
                if load.service == callee and load.resource in ("pool", "cpu") and load.fills > harm and load.now > 0.7:
                    harm, victim = load.fills, callee
    return min(1.0, harm), victim


def _deployed(action: Action, findings: PredictionFindings) -> bool:
    """Return whether the change that would be rolled back was made shortly before the target's problem began."""
    return any(
        deployed.service == action.target
        and deployed.reference == action.arguments.get("reference")
        and deployed.before_seconds is not None
        and -60.0 <= deployed.before_seconds <= _SUSPECT_DEPLOY_SECONDS
        for deployed in findings.deployed
    )


def _number(action: Action, name: str, default: float) -> float:
    value = action.arguments.get(name, default)
    return default if isinstance(value, str) else float(value)
