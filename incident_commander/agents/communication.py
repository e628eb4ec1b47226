"""The communication agent, which measures customer impact, votes on plans, and writes updates and the postmortem."""

from ..actions.catalogue import load_catalogue
from ..analysis.anomalies.deviations import Deviation, clean, deviations_seen
from ..analysis.forecast.limits import time_to_limit
from ..analysis.meaning.metric_kinds import meaning_of
from ..analysis.root_cause.leads import Leads
from ..analysis.root_cause.reading import bad_patterns, began
from ..analysis.root_cause.resources import is_symptom
from ..analysis.words import sentence
from ..domain.ballot import Judgement
from ..domain.base import Digest, ServiceName, Value
from ..domain.findings import Evidence
from ..domain.plan import Action, Plan
from ..domain.policy import Notice
from ..domain.telemetry import Observations, Topology, from_epoch
from ..domain.texts.wording import listed
from .account_opinions import relieves_alerts
from .case import Case
from .cluster_opinions import affects_customers
from .customer_paths import FEWEST_TRACES, RECENT_SECONDS, FailingPaths, follow, told_by
from .objections import Objection, nobody_notices, objections, overrule
from .opinions import Opinions, opinions
from .postmortem import postmortem
from .preference import abstain, prefer
from .signs import leads_without_changes, support_for
from .updates import Moment, draft_update

__all__ = ["NAME", "CommunicationFindings", "Moment", "draft_update", "examine", "judge", "postmortem"]

NAME = "communication"

SERIOUS_SHARE = 0.02
"""Customers count as definitely affected when at least this share of their requests fails or is too slow."""
_IN_MAINTENANCE = 0.4
"""The factor that reduces a plan's score during a maintenance window, when alerts are expected."""
_DELAYED = 0.8
"""The weight of delayed background work or a predicted failure. Currently failing requests have a weight of 1."""
_FULL = 0.95
_SOON_SECONDS = 1800.0


class CommunicationFindings(Value):
    """The communication agent's findings on whether customers are affected, and through which services.

    Attributes:
        suffering: How strongly customers are affected now, in [0, 1].
        soon: For each service, the probability that a resource runs out within half an hour if nobody acts.
        failed_share: The share of customer requests that fail or are too slow, or None if it is not measured.
        on_path: For each service, the share of failing customer requests that pass through it.
        blame: For each service, how well it explains the failing requests. The highest score is 1. See
            `FailingPaths`.
        told: For each service, how often the error logs of customer-facing services mention it, directly or through the
            error logs of other services. The highest value is 1.
        traces: The number of failing customer requests that were traced.
        hostile: For each edge service and attacked service, the strength of the attack, in [0, 1].
        exposed: For each service, the strength of the evidence that its credentials are misused, in [0, 1].
        backlogs: For each service, the confidence that its background work is piling up, in [0, 1].
        behind: The worker services, which serve customers indirectly through queues.
        seen: Whether any data about customer impact could be read.
        confidence: The share of the agent's three inputs that were available. The inputs are the customer impact, the
            metrics, and a sufficient number of failing traces.
        alerting: The services that have alerts.
        notices: The active change freezes and maintenance windows.
    """

    suffering: float
    soon: dict[ServiceName, float]
    failed_share: float | None
    on_path: dict[ServiceName, float]
    blame: dict[ServiceName, float]
    told: dict[ServiceName, float]
    traces: int
    hostile: dict[ServiceName, float]
    exposed: dict[ServiceName, float]
    backlogs: dict[ServiceName, float] = {}
    behind: tuple[ServiceName, ...]
    seen: bool
    alerting: tuple[ServiceName, ...]
    notices: tuple[Notice, ...]
    evidence: tuple[Evidence, ...]
    confidence: float
    in_cluster: Opinions = Opinions()
    objections: tuple[Objection, ...] = ()


def examine(case: Case) -> CommunicationFindings:
    """Measure customer impact from the impact source and the edge services' metrics, and trace the failing requests."""
    observations = case.observations
    found = deviations_seen(observations)
    harmful = tuple(d for d in found if d.harmful and d.ongoing)
    symptoms = tuple(d for d in harmful if is_symptom(d))
    facing = _customer_facing(observations.topology)
    meanings = (meaning_of(series.metric, series.unit) for series in observations.metrics if series.service in facing)
    # A count of rejected connections, which is all that nginx reports, does not show failed requests.
    measured = any(each.kind == "latency" or (each.kind == "errors" and each.share) for each in meanings)
    # An edge that is not measured does not show that customers are spared.
    felt = tuple(d for d in symptoms if not measured or d.series.service in facing)
    by_metrics = max((d.score for d in felt), default=0.0)
    share = case.impact.failed_share if case.impact is not None and case.impact.provenance.available else None
    suffering = by_metrics if share is None else min(1.0, share / SERIOUS_SHARE)
    until = observations.window.end.timestamp()
    paths = follow(observations.traces, min((d.onset for d in symptoms), default=until - RECENT_SECONDS), until)
    leads = leads_without_changes(observations)
    seen = share is not None or bool(observations.metrics)
    readable = (share is not None, bool(observations.metrics), paths.failing >= FEWEST_TRACES)
    in_cluster = opinions(case, affects_customers, relieves_alerts)
    return CommunicationFindings(
        suffering=suffering,
        soon=_leaking(leads) | _running_out(harmful),
        failed_share=share,
        on_path=paths.on_path,
        blame=paths.blame,
        told=told_by(bad_patterns(observations, began(observations, found)), facing),
        traces=paths.failing,
        hostile=_hostile(observations, leads),
        exposed={lead.service: lead.strength for lead in leads.leads if lead.fault == "credential_compromise"},
        backlogs=support_for(leads, "queue_backlog"),
        behind=_behind(observations.topology, facing),
        seen=seen,
        alerting=case.incident.services,
        notices=case.notices,
        in_cluster=in_cluster,
        objections=objections(case.observations, nobody_notices),
        evidence=in_cluster.evidence + _evidence(case, felt, paths),
        confidence=max(sum(readable), bool(in_cluster.every)) / len(readable),
    )


def judge(plans: tuple[Plan, ...], findings: CommunicationFindings) -> Judgement:
    """Score each plan by weighing its benefit to customers against the disruption that it would cause."""
    if not findings.seen and not findings.in_cluster.read:
        return abstain(plans, "No metrics are available, so the impact on customers is unknown.")
    catalogue = load_catalogue()
    scores: dict[Digest, float] = {}
    why: dict[Digest, str] = {}
    for plan in plans:
        if plan.action is None:
            continue
        target, spec = plan.action.target, catalogue[plan.action.name]
        reach, because = _reach(target, findings)
        if plan.action.name == "block_sources" and findings.hostile.get(target, 0.0) > reach:
            reach = findings.hostile[target]
            because = f"Attack traffic at {target} is crowding out customers."
        # Capacity lost while it runs affects the same customers, but is a small part of the cost of waiting.
        score = findings.suffering * reach
        if findings.soon.get(target, 0.0) > score:
            score = findings.soon[target]
            because = f"Customers will be affected soon, when {target} runs out of a resource such as memory."
        if _DELAYED * findings.backlogs.get(target, 0.0) > score:
            score = _DELAYED * findings.backlogs[target]
            because = f"Customers are waiting for the background work of {target}."
        if plan.action.name == "revoke_credentials" and findings.exposed.get(target, 0.0) > score:
            score = findings.exposed[target]
            because = f"Customer data is at risk, because the credentials of {target} are being misused."
        if (opinion := findings.in_cluster.on(plan)) and opinion.score > score:
            score, because = opinion.score, opinion.evidence.what
        score *= 1.0 - 0.07 * spec.disturbs
        scores[plan.digest], why[plan.digest] = _held_back(plan.action, score, because, findings)
    overrule(
        (plan for plan in plans if plan.action and not findings.in_cluster.on(plan)),
        findings.objections,
        scores,
        why,
    )
    for plan in plans:
        if plan.action is None:
            scores[plan.digest] = 1.0 - max(scores.values(), default=0.0)
            why[plan.digest] = _why_wait(plans, findings)
    return prefer(plans, scores, findings.confidence, why, tuple(e.reference() for e in findings.evidence))


def _held_back(action: Action, score: float, because: str, findings: CommunicationFindings) -> tuple[float, str]:
    """Reduce a plan's score during a change freeze or maintenance window, and give the reason."""
    for notice in findings.notices:
        if notice.stops(action):
            return 0.0, _noticed(notice)
    for notice in findings.notices:
        if notice.kind == "maintenance" and any(map(notice.concerns, (action.target, *findings.alerting))):
            return _IN_MAINTENANCE * score, f"{because} {_noticed(notice)}"
    return score, because


def _why_wait(plans: tuple[Plan, ...], findings: CommunicationFindings) -> str:
    """Return the reason why doing nothing may be the best plan."""
    actions = [plan.action for plan in plans if plan.action is not None]
    for notice in findings.notices:
        if actions and all(map(notice.stops, actions)):
            return _noticed(notice)
        if notice.kind == "maintenance" and any(map(notice.concerns, findings.alerting)):
            return _noticed(notice)
    if opinion := next(filter(None, map(findings.in_cluster.on, plans)), None):
        return opinion.evidence.what
    if findings.suffering < 0.5 and findings.seen:
        return "Customers are barely affected, so waiting is safer than acting."
    return "None of the plans acts where customer requests fail."


def _noticed(notice: Notice) -> str:
    """Describe a notice, for example `Changes are frozen until 2026-12-01 00:00 UTC (the sale). Notify ana.`"""
    until = f"{notice.until:%Y-%m-%d %H:%M} UTC ({notice.reason})"
    tell = f" Notify {listed(notice.tell)}." if notice.tell else ""
    if notice.kind == "maintenance":
        return f"Alerts are expected during maintenance until {until}.{tell}"
    return f"Changes are frozen until {until}.{tell}"


def _reach(target: ServiceName, findings: CommunicationFindings) -> tuple[float, str]:
    """Return how much an action on a service would help the affected customers, in [0, 1], and the reason."""
    if target in findings.behind:
        return _DELAYED, f"Customers depend on the background work of {target}."
    path, blame = findings.on_path.get(target, 0.0), findings.blame.get(target, 0.0)
    told = findings.told.get(target, 0.0)
    if told > blame:
        return told, f"The errors that customers see lead back to {target}."
    if findings.traces < FEWEST_TRACES:
        return 0.6, "Too few failing customer requests were traced to show where they fail."
    if path == 0.0:
        return 0.0, f"No failing customer request passes through {target}."
    passing = f"Of {findings.traces} failed requests that were traced, {path:.0%} passed through {target}."
    if blame == 1.0:
        return blame, f"{passing} No other service explains the failures better."
    return blame, f"{passing} Another service explains the failures better."


def _leaking(leads: Leads) -> dict[ServiceName, float]:
    """Return, for each service, the probability that it will fail from leaking a resource whose limit is unknown."""
    return {name: _DELAYED * each for name, each in support_for(leads, "memory_leak", "resource_leak").items()}


def _running_out(harmful: tuple[Deviation, ...]) -> dict[ServiceName, float]:
    """Return, for each service, the probability that its memory or disk fills up within half an hour."""
    soon: dict[ServiceName, float] = {}
    for deviation in harmful:
        # Pools and queues fill while they wait for another service and recover with it; memory and disks do not.
        if deviation.meaning.resource not in ("memory", "disk") or deviation.capacity is None:
            continue
        times, values = clean(deviation.series.timestamps, deviation.series.values)
        since = times >= deviation.onset
        forecast = time_to_limit(times[since], values[since], _FULL * deviation.capacity, "above", _SOON_SECONDS)
        if forecast is not None and forecast.slope > 0:
            service = deviation.series.service
            soon[service] = max(soon.get(service, 0.0), 0.9 * forecast.probability)
    return soon


def _customer_facing(topology: Topology) -> frozenset[ServiceName]:
    """Return the edge services or, if there are none, the services that no other service calls."""
    edges = frozenset(service.name for service in topology.services if service.kind == "edge")
    if edges:
        return edges
    called = {callee for _, callee in topology.calls}
    return frozenset(caller for caller, _ in topology.calls if caller not in called)


def _hostile(observations: Observations, leads: Leads) -> dict[ServiceName, float]:
    """Return the attack strength for each attacked service and for each edge service."""
    hostile: dict[ServiceName, float] = {}
    edges = [service.name for service in observations.topology.services if service.kind == "edge"]
    for lead in leads.leads:
        if lead.fault == "attack_traffic":
            for service in (lead.service, *edges):
                hostile[service] = max(lead.strength, hostile.get(service, 0.0))
    return hostile


def _behind(topology: Topology, facing: frozenset[ServiceName]) -> tuple[ServiceName, ...]:
    """Return the worker services, which do background work that no customer request waits for."""
    return tuple(s.name for s in topology.services if s.kind == "worker" and s.name not in facing)


def _evidence(case: Case, felt: tuple[Deviation, ...], paths: FailingPaths) -> tuple[Evidence, ...]:
    found: list[Evidence] = []
    if case.impact is not None and case.impact.provenance.available:
        found.append(
            Evidence(
                signal="impact",
                what=f"{case.impact.failed_share:.1%} of customer requests fail or are too slow, out of "
                f"{case.impact.requests_per_second:.0f} per second.",
                when=case.now,
                weight=3.0 * min(1.0, case.impact.failed_share / SERIOUS_SHARE) - 1.0,
                provenance=case.impact.provenance,
            )
        )
    found.extend(
        Evidence(
            signal="metrics", what=sentence(d), when=from_epoch(d.onset), service=d.series.service,
            weight=2.0 * d.score, provenance=case.observations.provenance_of("metrics", d.series.service),
        )
        for d in felt[:3]
    )  # fmt: skip
    for service, blame in sorted(paths.blame.items(), key=lambda entry: -entry[1])[:3]:
        if blame > 0:
            found.append(
                Evidence(
                    signal="traces",
                    what=(
                        f"{paths.on_path[service]:.0%} of {paths.failing} traced failing requests pass through "
                        f"{service}, and {paths.precision[service]:.0%} of the requests through it fail."
                    ),
                    when=case.now,
                    service=service,
                    weight=2.0 * blame,
                    provenance=case.observations.provenance_of("traces", service),
                )
            )
    return tuple(found)
