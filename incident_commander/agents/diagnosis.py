"""The diagnosis agent, which ranks the possible root causes and lists the evidence for and against each."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from pydantic import Field

from ..actions.catalogue import load_catalogue
from ..analysis.changes.effects import flags_read
from ..analysis.changes.reverting import revert_step
from ..analysis.logs.database_findings import with_database_findings
from ..analysis.observations import observation_kind
from ..analysis.root_cause.headline import false_alarm, headline, second_fault, state_behind
from ..analysis.root_cause.ranking import Gathered, Ranking, Row, gather, rank
from ..analysis.root_cause.reading import IncidentReading
from ..analysis.root_cause.remedies import remedy_for
from ..analysis.root_cause.walk import State
from ..analysis.weights import Weights, says
from ..domain.ballot import Judgement
from ..domain.base import Digest, ServiceName, Value
from ..domain.findings import (
    ChangedMetric,
    Defect,
    Diagnosis,
    Evidence,
    FaultKind,
    Hypothesis,
    Impact,
    Location,
    Remediation,
    ReviewedChange,
    Verdict,
)
from ..domain.memory import Witness
from ..domain.plan import Plan
from ..domain.telemetry import TESTIMONY, Gap, Observations, Signal
from ..domain.texts.diagnosis_texts import CHECK_THE_ALERT
from ..domain.texts.fault_texts import fault_text, hypothesis_phrase
from ..domain.texts.wording import listed, share
from .case import Case
from .cures import cures
from .preference import abstain, prefer

NAME = "diagnosis"

CONFIRMED = 0.85
"""The minimum probability of a confirmed cause.

Confirmation also requires two kinds of telemetry and no important missing data.
"""
LIKELY = 0.5
"""The minimum probability of a likely cause. Below it, the verdict is inconclusive."""
PLACED = 0.7
"""A `likely` verdict requires at least this probability that the cause is in the suspected service.

Below this probability, the suspected service is wrong too often to act on.
"""
SEEN_UNAIDED = 0.35
"""A `likely` verdict requires the cause to reach this probability without input from past incidents or people."""
_DISTINGUISHED_BY: dict[FaultKind, frozenset[Signal]] = {
    "overload": frozenset({"logs"}),
    "node_failure": frozenset({"changes"}),
    "credential_compromise": frozenset({"changes", "logs"}),
}
"""For each kind of fault, the telemetry needed to rule out similar causes, such as noisy neighbours or planned work."""
_TELLING = 2.0
"""The weight at which new evidence may replace a cause that was already given."""
_WORTH_ASKING = 0.05
_REPORTED = 5
_SIDE_NOTES = 20
_ALSO_CHANGED, _OF_ONE_SERVICE = 10, 4
"""The maximum number of changed metrics to report in total, and for each service other than the main suspect."""
_DELAYS = 0.6
"""The chance that a higher memory limit fixes a leak.

It is low because a higher limit only delays the next OOM kill.
"""
_GAP_DISCOUNT = 0.9
_OPEN_QUESTION = 0.1
_COST_SIGNALS: frozenset[Signal] = frozenset(("impact", "details", "alerts"))
"""The kinds of telemetry that only measure the impact or add detail to the metrics.

Their absence cannot hide a cause, so it does not lower the confidence of the diagnosis.
"""


class DiagnosisFindings(Value):
    """The diagnosis, including the probability that there is no current problem or that the cause was not found.

    Attributes:
        remediation: The fix for the leading hypothesis, or None if there is no hypothesis or its cause is unknown.
        reviews: The assessment of each change, with suspected changes first.
        rows: The strength of each rule's evidence for every candidate cause. The rule weights are learned from these
            rows.
    """

    diagnosis: Diagnosis
    nothing: float
    evidence: tuple[Evidence, ...]
    confidence: float
    remediation: Remediation | None = None
    reviews: tuple[ReviewedChange, ...] = ()
    rows: tuple[Row, ...] = Field(default=(), exclude=True)


def examine(case: Case, weights: Weights | None = None) -> DiagnosisFindings:
    """Rank the possible causes. Missing telemetry is listed as gaps and lowers the confidence.

    See `conclude` for `weights`.
    """
    gathered, learned = gather(case.observations, alerting_since(case), case.impact, case.plugins), dict(case.weights)
    own = conclude(gathered, weights, (*case.recalled.testimony, *case.hints), learned)
    if case.earlier is not None and not case.hints and _still_stands(case.earlier, own.diagnosis):
        return own.model_copy(update={"diagnosis": case.earlier.updated({"gaps": own.diagnosis.gaps})})
    return own


def _still_stands(earlier: Diagnosis, now: Diagnosis) -> bool:
    """Return whether an earlier cause is kept, because only time has passed and no new evidence points elsewhere.

    A cluster's defect is not kept, because the cluster shows whether it still exists.
    """
    if earlier.cause is None or earlier.defect is not None or _conclusion(earlier)[1] == _conclusion(now)[1]:
        return False
    if now.cause is None and now.hypotheses and _is_similar(now.hypotheses[0], earlier.cause):
        return True
    known = {(h.service, h.fault, e.rule) for h in earlier.hypotheses for e in h.evidence if e.weight >= _TELLING}
    is_still_suspected = any(
        (h.service, h.fault) == (earlier.cause.service, earlier.cause.fault) for h in now.hypotheses
    )
    rivals = now.hypotheses[:1] if is_still_suspected else now.hypotheses
    new = (each for h in rivals for each in h.evidence if (h.service, h.fault, each.rule) not in known)
    return not any(each.weight >= _TELLING for each in new)


def _is_similar(lead: Hypothesis, cause: Hypothesis) -> bool:
    """Return whether strong evidence still points to the service or to the kind of fault of a cause."""
    is_same = lead.service == cause.service or lead.fault == cause.fault != "unknown"
    return is_same and any(each.weight >= _TELLING for each in lead.evidence)


def diagnose(
    observations: Observations,
    alerting: Mapping[ServiceName, datetime],
    impact: Impact | None = None,
    testimony: Sequence[Witness] = (),
    weights: Weights | None = None,
) -> DiagnosisFindings:
    """Diagnose an incident from observations only. See `conclude` for `testimony` and `weights`.

    Args:
        alerting: The time at which each service began to alert.
        impact: The current impact on customers, if known.
    """
    return conclude(gather(observations, alerting, impact), weights, testimony)


def conclude(
    gathered: Gathered,
    weights: Weights | None = None,
    testimony: Sequence[Witness] = (),
    learned: Weights | None = None,
) -> DiagnosisFindings:
    """Weigh the gathered evidence and return the diagnosis.

    Args:
        weights: Weights that override the defaults of the given rules.
        testimony: Causes suggested by past incidents and people. They cannot raise a verdict to confirmed, and
            cannot make a cause likely if the other evidence for it is weak.
        learned: The weights that this installation has learned. The same limits apply as for `testimony`.
    """
    ranking, reading = rank(gathered, weights, testimony, learned), gathered.context.reading
    observations, alerting = reading.telemetry, reading.alerting
    gaps = observations.gaps + _silent(observations)

    lead = ranking.hypotheses[0] if ranking.hypotheses else None
    # What was not read matters as far as the evidence leaves a question open.
    doubt = min(1.0, (1.0 - ranking.unaided) / _OPEN_QUESTION)
    blind = _GAP_DISCOUNT ** (doubt * len({gap.signal for gap in gaps} - _COST_SIGNALS))
    sure = (lead.probability if lead else 0.0) * blind
    state = state_behind(lead, gathered.context) if lead else None
    misleading, correction = false_alarm(gathered.context)
    # An observation can say why a component fails although no kind of fault fits it.
    is_stated = state is not None and state.is_end and not state.observations[0].is_effect
    verdict = _sureness(lead, sure, gaps) if lead and is_stated else verdict_of(lead, sure, gaps)
    ranking = replace(ranking, guessed=True) if misleading else ranking
    if verdict == "confirmed" and ranking.unaided * blind < CONFIRMED:
        verdict = "likely"
    if _is_open(ranking) or (verdict == "likely" and ranking.unaided * blind < SEEN_UNAIDED):
        verdict = "inconclusive"
    revert = revert_step(lead, observations) if lead and verdict != "inconclusive" else ""
    finding = next((alert.finding for alert in observations.alerts if alert.finding), "")
    step = correction or _step(lead, state) or _next_question(ranking, verdict, gaps, reading)
    is_worth_saying = lead is not None and (verdict != "inconclusive" or _there(ranking) >= _OPEN_QUESTION)
    diagnosis = Diagnosis(
        verdict=verdict,
        hypotheses=with_database_findings(ranking.hypotheses[:_REPORTED], observations, alerting),
        first_failing=None if misleading else ranking.first_failing,
        blast_radius=ranking.blast_radius,
        gaps=gaps,
        next_question=" ".join(filter(None, (finding, step, revert, second_fault(lead, gathered.context)))),
        location=_location(ranking, blind, gaps),
        also_changed=_also_changed(gathered, ranking.first_failing),
        side_notes=_side_notes(gathered, ranking),
        has_path=ranking.link == "known",
        headline=misleading or (headline(lead, gathered.context) if lead and is_worth_saying else ""),
    )
    cited = (*lead.evidence, *lead.against) if lead else ()
    has_data = observations.metrics or observations.clusters or observations.accounts
    return DiagnosisFindings(
        diagnosis=diagnosis,
        nothing=ranking.nothing,
        evidence=cited,
        confidence=max(sure, ranking.nothing * blind) if has_data else 0.0,
        remediation=_remediation(lead, state, observations) if lead else None,
        rows=gathered.rows,
        reviews=_reviewed(ranking, lead.defect if lead else None),
    )


def _reviewed(ranking: Ranking, defect: Defect | None) -> tuple[ReviewedChange, ...]:
    """Return the assessment of each change, with suspected changes first.

    If a defect was found, the rollout that introduced it is blamed. If no rollout introduced the defect, no
    change is blamed.
    """
    found = []
    for each in ranking.reviews:
        is_blamed, reason = each.blamed, each.reason
        if defect is not None and each.change.reference in (defect.rollout, defect.change):
            is_blamed, reason = True, f"It introduced the defect. {defect.what}"
        elif defect is not None and is_blamed and not defect.rollout:
            is_blamed, reason = False, "Undoing it would not remove the defect that was found."
        found.append(
            ReviewedChange(change=each.change, service=each.landed, convicted=is_blamed, reason=reason, does=each.does)
        )
    return tuple(sorted(found, key=lambda review: not review.convicted))


def _also_changed(gathered: Gathered, leading: ServiceName | None) -> tuple[ChangedMetric, ...]:
    """Return the discovered series that changed most, one per metric. The main suspect's series come first."""
    chosen: dict[ServiceName, dict[str, ChangedMetric]] = {}
    telling = (
        s for s in gathered.context.reading.shifts if not says("housekeeping", s.series.metric.partition("{")[0])
    )
    for shift in sorted(telling, key=lambda shift: shift.series.service != leading):
        own = chosen.setdefault(shift.series.service, {})
        if len(own) < (_ALSO_CHANGED - _OF_ONE_SERVICE if shift.series.service == leading else _OF_ONE_SERVICE):
            own.setdefault(shift.series.metric.partition("{")[0], shift.changed_metric())
    return tuple(each for own in chosen.values() for each in own.values())[:_ALSO_CHANGED]


def _side_notes(gathered: Gathered, ranking: Ranking) -> tuple[Defect, ...]:
    """Return the defects that are not suspected of causing the incident."""
    suspected = [h.defect for h in ranking.hypotheses if h.rank == 1 or h.probability >= _OPEN_QUESTION]
    found = (cause.defect for cause in gathered.context.reading.defects)
    return tuple(defect for defect in found if defect not in suspected)[:_SIDE_NOTES]


def verdict_of(lead: Hypothesis | None, probability: float, gaps: tuple[Gap, ...]) -> Verdict:
    """Return the verdict for the leading hypothesis.

    The verdict cannot be `confirmed` if required telemetry is missing.
    """
    return "inconclusive" if lead is None or lead.fault == "unknown" else _sureness(lead, probability, gaps)


def _sureness(lead: Hypothesis, probability: float, gaps: tuple[Gap, ...]) -> Verdict:
    if probability < LIKELY:
        return "inconclusive"
    signals = {evidence.signal for evidence in lead.evidence} - TESTIMONY
    needed = _DISTINGUISHED_BY.get(lead.fault, frozenset[Signal]()) | {"metrics"}
    if lead.defect is not None:
        needed = frozenset({"account" if lead.defect.account else "cluster"})
    if probability >= CONFIRMED and len(signals) >= 2 and not any(gap.signal in needed for gap in gaps):
        return "confirmed"
    return "likely"


def _there(ranking: Ranking) -> float:
    """Return the probability that the cause is in the service of the leading hypothesis."""
    return min(1.0, sum(h.probability for h in ranking.hypotheses if h.service == ranking.hypotheses[0].service))


def _is_open(ranking: Ranking) -> bool:
    return ranking.guessed or _there(ranking) < PLACED


def _location(ranking: Ranking, blind: float, gaps: tuple[Gap, ...]) -> Location | None:
    """Return the service of the leading hypothesis, with the combined probability of all its possible faults."""
    if not ranking.hypotheses:
        return None
    lead = ranking.hypotheses[0]
    there = _there(ranking)
    return Location(
        service=lead.service,
        verdict="inconclusive"
        if _is_open(ranking)
        else _sureness(lead, min(there, ranking.unaided_there) * blind, gaps),
        probability=there,
        fault=lead.fault,
        fault_probability=min(1.0, lead.probability / there) if there else 0.0,
        since=lead.onset,
    )


def justifies(diagnosis: Diagnosis | None, plan: Plan) -> bool:
    """Return whether the diagnosis is certain enough to run a plan.

    The diagnosis must either identify a cause that the plan can cure, or identify the failing service and show that the
    plan will probably fix that service.
    """
    if diagnosis is None or plan.action is None:
        return False
    place, addresses = diagnosis.location, load_catalogue()[plan.action.name].addresses
    if diagnosis.cause is not None:
        return _fix_chance(plan, diagnosis.cause, addresses) >= LIKELY
    if place is None or place.verdict == "inconclusive" or place.service != plan.action.target:
        return False
    return sum(h.probability * _fix_chance(plan, h, addresses) for h in diagnosis.hypotheses) >= LIKELY


def judge(plans: tuple[Plan, ...], findings: DiagnosisFindings) -> Judgement:
    """Score each plan by the probability that its action fixes the root cause."""
    if findings.confidence == 0.0:
        return abstain(plans, "No metrics are available, so no root cause can be found.")
    catalogue = load_catalogue()
    scores: dict[Digest, float] = {}
    why: dict[Digest, str] = {}
    mended = 0.0
    for plan in plans:
        if plan.action is None:
            continue
        fits = [
            (hypothesis.probability * _fix_chance(plan, hypothesis, catalogue[plan.action.name].addresses), hypothesis)
            for hypothesis in findings.diagnosis.hypotheses
        ]
        score = sum(fit for fit, _ in fits)
        scores[plan.digest] = score
        mended = max(mended, score)
        best = max(fits, key=lambda entry: entry[0], default=None)
        why[plan.digest] = _why(catalogue[plan.action.name].noun, best[1] if best and best[0] > 0 else None)
    inconclusive = not any(justifies(findings.diagnosis, plan) for plan in plans)
    for plan in plans:
        if plan.action is None:
            scores[plan.digest] = max(1.0 - mended, 0.75 if inconclusive else 0.0)
            why[plan.digest] = (
                "The root cause is too uncertain to act on."
                if inconclusive and findings.diagnosis.verdict == "inconclusive"
                else "None of the plans would fix the root cause."
            )
    return prefer(plans, scores, findings.confidence, why, tuple(e.reference() for e in findings.evidence[:8]))


def _why(noun: str, fixed: Hypothesis | None) -> str:
    if fixed is None:
        return f"{noun} would not fix any of the suspected causes."
    if fixed.fault == "unknown":
        return f"{noun} may help {fixed.service}, but the cause is unknown."
    return f"{noun} addresses {hypothesis_phrase(fixed)} ({share(fixed.probability)} likely)."


def _fix_chance(plan: Plan, hypothesis: Hypothesis, addresses: tuple[str, ...]) -> float:
    """Return the probability that the plan's action fixes the problem, assuming that the hypothesis is true."""
    if plan.action is None:
        return 0.0
    if hypothesis.defect is not None:
        return 0.95 if cures(plan, hypothesis.defect) else 0.0
    if plan.action.name == "raise_memory" and hypothesis.fault == "memory_leak":
        return _DELAYS if plan.action.target == hypothesis.service else 0.0
    undone = plan.action.arguments.get("reference") if plan.action.name == "rollback" else None
    if plan.action.target == hypothesis.service and undone is not None and undone == hypothesis.change:
        return 0.95  # rolling back a change removes its trouble, of whatever kind
    if hypothesis.fault not in addresses:
        return 0.0
    if plan.action.target != hypothesis.service:
        # Hostile requests can be blocked wherever they pass; only plans for edges are made for an attack on another
        # service.
        return 0.9 if plan.action.name == "block_sources" and plan.addresses == hypothesis.fault else 0.0
    if plan.action.name == "rollback":
        return 0.1
    if hypothesis.fault == "attack_traffic" and plan.action.name != "block_sources":
        return 0.6
    return 0.8 if hypothesis.change is not None else 0.9


def _remediation(lead: Hypothesis, state: State | None, observations: Observations) -> Remediation | None:
    if lead.change is None and lead.fault in ("bad_config", "authentication_failure") and _step(lead, state):
        return None  # the observation has its own advice, and there is nothing to restore or to renew
    named = [c for c in observations.changes if c.reference == lead.change]
    # A commit describes what it changes; a deploy only names the commit.
    change = max(named, key=lambda c: (c.kind == "commit", bool(c.detail)), default=None)
    asked = flags_read(change) if change is not None else frozenset()
    switched = any(c.kind == "flag" and c.reference in asked for c in observations.changes)
    return remedy_for(lead, change, observations.topology.kind_of(lead.service), behind_flag=switched)


def _conclusion(found: Diagnosis) -> tuple[object, ...]:
    cause, place = found.cause, found.location
    located = (place.service, place.verdict) if place and place.verdict != "inconclusive" else None
    return found.verdict, cause and (cause.service, cause.fault, cause.change), located


def alerting_since(case: Case) -> dict[ServiceName, datetime]:
    """Return the start time of each service's earliest firing alert."""
    firing = [alert for alert in case.alerts if alert.status == "firing"]
    latest_first = sorted(firing, key=lambda alert: alert.starts_at, reverse=True)
    return {alert.service: alert.starts_at for alert in latest_first if alert.service is not None}


def _silent(observations: Observations) -> tuple[Gap, ...]:
    if observations.metrics or any(gap.signal == "metrics" for gap in observations.gaps):
        return ()
    return (
        Gap(
            signal="metrics",
            reason="no metric has data for this period",
            remedy="connect a metrics source, or check that the services are scraped",
        ),
    )


def _step(lead: Hypothesis | None, state: State | None) -> str:
    """Return what to do about an observation, or an empty string if its kind of fault says that."""
    if lead is None or state is None:
        return ""
    if lead.fault == "unknown" and state.observations[0].is_effect and state.unobserved:
        names = listed(state.unobserved[:3])
        return f"Check {names}, which {lead.service} depends on. No metrics or logs are connected there."
    return observation_kind(state.observations[0].kind).step.replace("SERVICE", lead.service)


def _next_question(ranking: Ranking, verdict: Verdict, gaps: tuple[Gap, ...], reading: IncidentReading) -> str:
    suspect = ranking.hypotheses[0] if ranking.hypotheses else None
    if suspect is not None and suspect.defect is not None:
        doubt = f"Check whether this explains the alert: {suspect.defect.what} " if verdict == "inconclusive" else ""
        return doubt + suspect.defect.fix
    if suspect is not None and suspect.change is not None and any(gap.signal == "metrics" for gap in gaps):
        return (
            f"Check whether the change {suspect.change} broke {suspect.service}. It was made shortly before the "
            "problem, but there are no metrics to confirm a link."
        )
    is_bare = suspect is None or (suspect.fault == "unknown" and all(e.signal == "alerts" for e in suspect.evidence))
    if gaps and is_bare:
        return CHECK_THE_ALERT
    if not ranking.hypotheses:
        return "Check which signal triggered the alert. All available telemetry looks normal now."
    lead = ranking.hypotheses[0]
    if ranking.link == "none":
        return f"{CHECK_THE_ALERT} {lead.service} has a problem too, but nothing links that problem to the alert."
    if verdict == "inconclusive":
        if ranking.harm < 0.5:
            return "Check whether customers are still affected. Latency and errors are back to normal."
        if _there(ranking) < LIKELY:
            return f"Nothing that was measured explains the alert. Start with the logs of {lead.service}."
        if lead.fault == "unknown":
            why = (
                "Its measured resources and its reported changes do not explain the problem."
                if reading.has_resource_metrics(lead.service)
                else "There are no metrics of its CPU, memory or other resources, so check those too."
            )
            return f"Check the logs of {lead.service} and its requests to external systems. {why}"
    others = [h for h in ranking.hypotheses[1:] if h.probability >= _WORTH_ASKING and h.service != lead.service]
    if others:
        return f"Rule out {hypothesis_phrase(others[0])}, which is also a possible cause."
    if lead.change is not None:
        return (
            f"Check that {lead.service} recovers once {lead.change[:12]} is rolled back, and find out which test "
            "would have caught the problem."
        )
    step = fault_text(lead.fault).next_step.replace("SERVICE", lead.service)
    # A database's own report of its locks names the session to end.
    sessions = [e.what for e in lead.evidence if lead.fault == "lock_contention" and e.rule == "stated_fault"]
    return " ".join((step, *sessions[:1]))
