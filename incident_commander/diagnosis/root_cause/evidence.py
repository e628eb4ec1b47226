"""Applies every evidence rule to every candidate cause. The result does not depend on the weights of the rules."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, FaultKind, Impact
from incident_commander.core.extensions.contracts import MAX_WEIGHT

from ..clues import Clue
from ..weights import Weights, load_prior_weights
from .context import Candidate, CauseContext
from .links import Link, find_link_to_alerts
from .plugin_rules import PREFIX, get_rule_weight
from .registry import CANDIDATE_RULES
from .report.remediation import changes_only_settings
from .resources import measure_current_impact

_MIN_CLUE_STRENGTH = 0.02
"""Weaker clues are dropped. They would not change the ranking, and would clutter the evidence."""
_UNLINKED_MARGIN = 2.5
"""How far a cause without a link to the alerts ranks behind the best cause that has one, in natural log-odds."""
_MIN_STALLED_SHARE = 0.5
"""The share of stalls at which time that is lost between services points to the network rather than to a service."""
_UNCONFIRMED_ALERT_IMPACT = 0.5
"""The impact to assume for an alert that the metrics neither confirm nor refute, in [0, 1]."""
_PLAUSIBLE_ALERT_IMPACT = 0.8
"""The impact to assume for such an alert if a dependency of the alerting service has a clear fault."""
_FAULTS_A_CHANGE_EXPLAINS: frozenset[FaultKind] = frozenset(("unknown", "slow_instance", "service_down"))
"""The kinds of fault that say how a service fails, but not why. If a change is blamed, the change is the reason."""


class RuleClue(NamedTuple):
    """A clue, and the name of the rule that found it."""

    rule: str
    clue: Clue


@dataclass(frozen=True, slots=True)
class EvidenceTableRow:
    """One possible result of a diagnosis: a candidate cause, or "no cause" if `service` is None.

    `strengths` maps each rule to the strength of its evidence. `fixed` is a constant that is added to the row's
    log-odds.
    """

    service: ServiceName | None
    fault: FaultKind
    strengths: Mapping[str, float]
    fixed: float = 0.0

    def score(self, weights: Weights) -> float:
        """Return the row's natural log-odds, up to a constant that all rows of an incident share."""
        return self.fixed + sum(weights[name] * strength for name, strength in self.strengths.items())


@dataclass(frozen=True, slots=True)
class SuspectedCause:
    """A candidate cause with the clues for and against it.

    Attributes:
        fault: The candidate's kind of fault, or a more specific one that a change or the traces show.
    """

    candidate: Candidate
    fault: FaultKind
    clues: tuple[RuleClue, ...]
    defect: Defect | None
    link: Link

    @property
    def service(self) -> ServiceName:
        return self.candidate.service

    @property
    def onset(self) -> float:
        return self.candidate.onset

    @property
    def row(self) -> EvidenceTableRow:
        """The clues, summed by rule. Those of plugins are added to `fixed`, because their weights are not learned."""
        strengths: defaultdict[str, float] = defaultdict(float)
        fixed = 0.0
        for rule, clue in self.clues:
            if rule.startswith(PREFIX):
                fixed += MAX_WEIGHT * clue.strength
            else:
                strengths[rule] += clue.strength
        return EvidenceTableRow(self.service, self.fault, dict(strengths), fixed)


@dataclass(frozen=True, slots=True)
class GatheredEvidence:
    """All the evidence of one incident.

    Attributes:
        rows: One row for each suspect, in the same order, followed by the "no cause" rows.
        impact: How strongly customers are affected now, in [0, 1].
    """

    context: CauseContext
    suspects: tuple[SuspectedCause, ...]
    rows: tuple[EvidenceTableRow, ...]
    impact: float


def gather_evidence(context: CauseContext, measured_impact: Impact | None) -> GatheredEvidence:
    """Return the clues for every candidate, and for the possibility that there is no cause to find."""
    suspects = judge_candidates(context)
    impact = _current_impact(context, measured_impact)
    no_cause = EvidenceTableRow(None, "unknown", {"no_cause": 1.0, "no_harm": 1.0 - max(impact, context.leads.concern)})
    rows = (*(suspect.row for suspect in suspects), *_transient_rows(suspects, context), no_cause)
    return GatheredEvidence(context, suspects, rows, impact)


def judge_candidates(context: CauseContext) -> tuple[SuspectedCause, ...]:
    """Return the candidates with their clues. If two turn out to be the same cause, the better one is kept."""
    priors = load_prior_weights()
    suspects = _with_unlinked_behind(
        [_judge(each, context, priors) for each in context.candidates], priors, context.reading.alert_noun
    )
    suspects.sort(key=lambda each: each.row.score(priors))
    best_of_each_cause = {(each.service, each.fault): each for each in suspects}
    return tuple(reversed(best_of_each_cause.values()))


def _judge(candidate: Candidate, context: CauseContext, priors: Weights) -> SuspectedCause:
    clues = list(_clues_about(candidate, context))
    # If several rules cite the very same sentence, it counts once, with the rule that gives it the most weight.
    clues.sort(key=lambda each: abs(get_rule_weight(each.rule, priors) * each.clue.strength))
    distinct = {each.clue.what: each for each in clues}.values()
    defect_lead = context.defect_lead(candidate)
    return SuspectedCause(
        candidate=candidate,
        fault=candidate.fault if defect_lead else _specific_fault(candidate, context),
        clues=tuple(each for each in distinct if abs(each.clue.strength) >= _MIN_CLUE_STRENGTH),
        defect=defect_lead.defect if defect_lead else None,
        link=find_link_to_alerts(candidate, context),
    )


def _clues_about(candidate: Candidate, context: CauseContext) -> Iterator[RuleClue]:
    for name, rule in CANDIDATE_RULES.items():
        yield from (RuleClue(name, clue) for clue in rule(candidate, context))
    cause = (candidate.service, candidate.fault)
    strongest_of_each_rule = {lead.rule: lead for lead in reversed(context.leads.all_for(*cause))}
    objections = [lead for lead in context.leads.objections if (lead.service, lead.fault) == cause]
    for lead in (*strongest_of_each_rule.values(), *objections):
        yield from (RuleClue(lead.rule, clue) for clue in lead.clues)


def _specific_fault(candidate: Candidate, context: CauseContext) -> FaultKind:
    """Return a candidate's kind of fault. If its metrics do not identify one, a change or the traces may."""
    review = context.blamed_change(candidate.service)
    if review and candidate.fault in _FAULTS_A_CHANGE_EXPLAINS and not _was_killed(candidate, context):
        is_setting = review.change.kind == "config" and changes_only_settings(review.change)
        return "bad_config" if is_setting else "bad_deploy"
    requests = context.requests
    stalls_on_the_way = candidate.service in requests.on_the_way and requests.stalled >= _MIN_STALLED_SHARE
    if candidate.fault == "unknown" and stalls_on_the_way:
        return "network_fault"
    return candidate.fault


def _was_killed(candidate: Candidate, context: CauseContext) -> bool:
    """Return whether a service is down because it was killed. A change is then a suspect, but not the known reason."""
    kills = (seen for seen in context.reading.observations if seen.was_killed and seen.is_ongoing)
    return candidate.fault == "service_down" and any(kill.about == candidate.service for kill in kills)


def _with_unlinked_behind(suspects: list[SuspectedCause], weights: Weights, alert_noun: str) -> list[SuspectedCause]:
    """Rank the suspects that nothing links to the alerts behind the others, however clear their own faults are."""
    unlinked_scores = [each.row.score(weights) for each in suspects if each.link == "none"]
    if not unlinked_scores:
        return suspects
    best_linked_score = max((each.row.score(weights) for each in suspects if each.link != "none"), default=0.0)
    strength = (max(unlinked_scores) - best_linked_score + _UNLINKED_MARGIN) / -weights["no_path_to_alert"]
    if strength < _MIN_CLUE_STRENGTH:
        return suspects

    def demoted(suspect: SuspectedCause) -> SuspectedCause:
        clue = Clue("topology", f"Nothing links the problem in {suspect.service} to the {alert_noun}.", strength)
        return replace(suspect, clues=(*suspect.clues, RuleClue("no_path_to_alert", clue)))

    return [demoted(each) if each.link == "none" else each for each in suspects]


def _transient_rows(suspects: Sequence[SuspectedCause], context: CauseContext) -> Iterator[EvidenceTableRow]:
    """Yield a "no cause" row for each suspect that may end by itself. Such a problem looks just like a lasting one."""
    for suspect in suspects:
        if transient := context.transient_at(suspect.service):
            row = suspect.row
            yield replace(row, service=None, fixed=row.fixed + transient.clue.strength)


def _current_impact(context: CauseContext, measured: Impact | None) -> float:
    """Return how strongly customers are affected now, in [0, 1]. An alert that nothing confirms counts in part."""
    reading = context.reading
    if _are_alerts_confirmed(context):
        return 1.0
    impact = measure_current_impact(reading.deviations, measured)
    are_alerts_refuted = all(each.is_steady or each.is_beyond is False for each in reading.alerts)
    is_fully_measured = measured is not None and reading.alerting.keys() <= reading.series.keys()
    if are_alerts_refuted or is_fully_measured:
        return impact
    dependencies = {name for service in reading.alerting for name in reading.graph.dependencies(service)}
    has_faulty_dependency = any(each.is_clear and each.service in dependencies for each in context.observed)
    assumed = _PLAUSIBLE_ALERT_IMPACT if has_faulty_dependency else _UNCONFIRMED_ALERT_IMPACT
    return max(impact, context.requests.harm, assumed)


def _are_alerts_confirmed(context: CauseContext) -> bool:
    """Return whether the telemetry shows that the alerts report a real problem."""
    reading = context.reading
    is_alerting_service_abnormal = any(each.service in reading.alerting for each in context.observed)
    has_crossed_threshold = any(alert.onset and alert.is_beyond for alert in reading.alerts)
    return bool(context.origin or context.walk.ends) or is_alerting_service_abnormal or has_crossed_threshold
