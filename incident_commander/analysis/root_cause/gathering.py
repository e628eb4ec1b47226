"""Applies every evidence rule to every candidate cause.

This is the expensive part of a diagnosis, and does not depend on the fitted weights.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime

from ...domain.base import ServiceName
from ...domain.findings import Defect, FaultKind, Impact
from ...domain.plugins import PluginChoice
from ...domain.telemetry import Observations
from ..changes.review import Review, review_changes
from ..changes.suspicion import Trouble, text_said
from ..clues import Clue, Lead
from ..meaning.symptoms import Symptom
from ..weights import Weights, prior_weights
from .candidates import Candidate
from .links import Link, link_of
from .plugin_rules import PREFIX, plugin_leads, weight_of
from .reading import IncidentReading
from .registry import FOR_ALL_AGENTS
from .remedies import settings_only
from .resources import SIMULTANEOUS_SECONDS, WAITING, harm_now
from .weighing import CANDIDATE_RULES, CauseContext

_CLAIMED, _BORNE_OUT = 0.5, 0.8
"""The impact to assume for an alert that the metrics do not confirm, in [0, 1].

The higher value, `_BORNE_OUT`, applies if a dependency of the alerting service has a clear fault.
"""
_WAITING = ("unknown", "connection_pool_exhaustion", "queue_backlog", "slow_queries", "cache_failure", "service_down")
_OUTSIDE = ("dependency_failure", "certificate_expiry", "node_failure", "clock_skew", "bad_data", "quota_exhaustion")
_LOOKED_INTO = 8
"""The number of top suspects whose changes are reviewed."""
_LEAST = 0.02
"""The minimum strength of a clue. Weaker clues are dropped."""
_UNLINKED_BEHIND = 2.5
"""How far a cause without a link to the alerts ranks behind the best cause that has one, in natural log-odds."""


@dataclass(frozen=True, slots=True)
class Row:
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
class Suspect:
    """A candidate cause with its clues, as (rule, clue) pairs.

    Attributes:
        is_guess: Whether its kind of fault is based only on keywords in logs, or whether timing is its only link to the
            alerts.
    """

    service: ServiceName
    fault: FaultKind
    onset: float
    clues: tuple[tuple[str, Clue], ...]
    is_guess: bool
    defect: Defect | None = None
    link: Link = "known"

    @property
    def row(self) -> Row:
        """The suspect's clues, summed by rule.

        Clues from plugins are added to `fixed`, because their weights are not learned.
        """
        strengths: Counter[str] = Counter()
        for name, clue in self.clues:
            strengths.update({name: clue.strength})
        fixed = [weight_of(name, {}) * strengths.pop(name) for name in tuple(strengths) if name.startswith(PREFIX)]
        return Row(self.service, self.fault, dict(strengths), sum(fixed, 0.0))


@dataclass(frozen=True, slots=True)
class Gathered:
    """All the evidence gathered for one incident.

    Attributes:
        rows: One row for each suspect, in the same order, followed by the "no cause" rows.
        harm: The strength of the current impact, in [0, 1].
    """

    context: CauseContext
    suspects: tuple[Suspect, ...]
    rows: tuple[Row, ...]
    harm: float


def gather(
    observations: Observations,
    alerting: Mapping[ServiceName, datetime],
    impact: Impact | None = None,
    plugins: PluginChoice | None = None,
) -> Gathered:
    """Find the candidate causes and their clues at the end of the window. Missing telemetry never raises an error.

    Args:
        alerting: The time at which each service began to alert.
        impact: The measured customer impact. If it is unknown, latency and errors are used instead.
        plugins: The plugins whose rules are applied, or None to use only the built-in rules.
    """
    reading = IncidentReading(observations, alerting)
    context = CauseContext(reading, from_plugins=plugin_leads(reading, plugins) if plugins else ())
    if observations.changes:
        context.reviews = _reviews(context)
    suspects = _suspects(context)
    harm = _harm(context, impact)
    rows = [suspect.row for suspect in suspects]
    # Lasting and passing problems look alike, so a cause that may end by itself is also a way of having no cause.
    passing = [(row, context.passing_at(each.service)) for row, each in zip(rows, suspects, strict=True)]
    rows += [Row(None, row.fault, row.strengths, row.fixed + passes.clue.strength) for row, passes in passing if passes]
    rows.append(Row(None, "unknown", {"no_cause": 1.0, "no_harm": 1.0 - max(harm, context.leads.concern)}))
    return Gathered(context, suspects, tuple(rows), harm)


def _suspects(context: CauseContext) -> tuple[Suspect, ...]:
    """Return the candidates with their clues. Among duplicates, keep the candidate with the most evidence."""
    priors = prior_weights()
    judged = _unlinked_behind([_judged(each, context) for each in context.candidates], priors)
    judged.sort(key=lambda each: each.row.score(priors))
    return tuple(reversed({(each.service, each.fault): each for each in judged}.values()))


def _unlinked_behind(suspects: list[Suspect], weights: Weights) -> list[Suspect]:
    """Rank the suspects that nothing links to the alerts behind the others, however clear their own faults are."""
    linked = max((each.row.score(weights) for each in suspects if each.link != "none"), default=0.0)
    ahead = max(
        (each.row.score(weights) - linked for each in suspects if each.link == "none"), default=-_UNLINKED_BEHIND
    )
    strength = (ahead + _UNLINKED_BEHIND) / -weights["no_path_to_alert"]

    def behind(suspect: Suspect) -> Suspect:
        clue = Clue("topology", f"Nothing links the problem in {suspect.service} to the alert.", strength)
        return replace(suspect, clues=(*suspect.clues, ("no_path_to_alert", clue)))

    return [behind(each) if each.link == "none" and strength >= _LEAST else each for each in suspects]


def _judged(candidate: Candidate, context: CauseContext) -> Suspect:
    clues = [(name, clue) for name, rule in CANDIDATE_RULES.items() for clue in rule(candidate, context)]
    for lead in {each.rule: each for each in reversed(context.leads.to(candidate.service, candidate.fault))}.values():
        clues += [(lead.rule, clue) for clue in lead.clues]
    for lead in context.from_plugins:
        if lead.support < 0 and (lead.service, lead.fault) == (candidate.service, candidate.fault):
            clues += [(lead.rule, clue) for clue in lead.clues]
    priors = prior_weights()
    # One observation counts once, with the rule that makes most of it.
    once = {
        clue.what: (name, clue)
        for name, clue in sorted(clues, key=lambda c: abs(weight_of(c[0], priors) * c[1].strength))
    }
    shown = context.defect_of(candidate)
    fault, is_guess = (shown.fault, shown.is_guess) if shown else _kind(candidate, context)
    kept = tuple((name, clue) for name, clue in once.values() if abs(clue.strength) >= _LEAST)
    link, defect = link_of(candidate, context), shown.defect if shown else None
    return Suspect(candidate.service, fault, candidate.onset, kept, is_guess or link == "none", defect, link)


def _kind(candidate: Candidate, context: CauseContext) -> tuple[FaultKind, bool]:
    """Return a candidate's kind of fault and whether that kind is a guess.

    If the metrics do not identify the kind, it is taken from logs, changes or traces.
    """
    service, review = candidate.service, context.blamed(candidate.service)
    if release := context.release_of(candidate):
        return candidate.fault, release.is_doubtful
    if review and candidate.fault in ("unknown", "slow_instance", "service_down"):
        return "bad_config" if review.change.kind == "config" and settings_only(review.change) else "bad_deploy", False
    if candidate.fault == "unknown" and service in context.requests.on_the_way and context.requests.stalled >= 0.5:
        return "network_fault", False
    return candidate.fault, not review and not _is_grounded(candidate, context)


def _is_grounded(candidate: Candidate, context: CauseContext) -> bool:
    """Return whether an observation at a candidate shows a fault that nothing unobserved could explain.

    An alert is only a lead. Latency, errors and full pools may come from a dependency that is unknown or unmeasured.
    """
    reading, service, own = context.reading, candidate.service, candidate.deviation
    if (reading.alerts and all(each.is_steady for each in reading.alerts)) or context.recurs(candidate):
        return False
    if context.is_end(service) and (candidate.lead_strength or not candidate.strength or own is None or own.capacity):
        return True
    leads = [lead for lead in context.leads.to(service, candidate.fault) if lead.rule != "stated_fault"]
    if candidate.fault != "unknown" and candidate.lead_strength and not leads and not candidate.strength:
        return False  # a fact states this fault, but is too weak or may be an effect
    if context.requests.suspects():
        return True
    signals = {clue.signal for lead in leads for clue in lead.clues}
    is_discovered = reading.telemetry.topology.is_partial
    if signals - {"alerts"} and not (is_discovered and candidate.fault in _WAITING):
        return True
    is_used = own is not None and candidate.strength > 0 and own.meaning.resource not in WAITING
    if is_discovered:
        return is_used and (bool(signals) or (own is not None and own.capacity is not None))
    is_all_measured = reading.graph.callees.get(service, frozenset()) <= {*context.origin, *reading.measured}
    is_shown = own is not None or candidate.lead_strength > 0 or service in (*context.origin, *reading.symptomatic)
    return is_used or (is_all_measured and is_shown)


def _reviews(context: CauseContext) -> tuple[Review, ...]:
    """Review every change as a possible cause for each of the top suspects.

    The top suspects are chosen without using changes as evidence.
    """
    reading, seen, priors = context.reading, context.reading.telemetry, prior_weights()
    likeliest = sorted(_suspects(context), key=lambda each: (-each.row.score(priors), each.onset, each.service))
    said, usual = text_said(seen, reading.onset - SIMULTANEOUS_SECONDS)
    otherwise = max((lead.strength for lead in context.leads.leads if _is_outside(lead)), default=0.0)
    stops = (lead for lead in context.leads.leads if lead.fault == "service_down" and not lead.defect)
    symptoms = (
        *reading.symptoms,
        *(Symptom("errors", s.service, "metrics", s.strength, s.onset, s.clues[0].what) for s in stops),
    )
    reviews: list[Review] = []
    for service in list(dict.fromkeys(each.service for each in likeliest))[:_LOOKED_INTO]:
        since = min(c.onset for c in context.candidates if c.service == service)
        now = seen.window.end.timestamp()
        trouble = Trouble(
            symptoms,
            service,
            reading.graph,
            said,
            usual,
            otherwise,
            since,
            now,
            reading.releases,
            reading.first_alerted,
        )
        reviews += review_changes(seen, trouble, reading.names)
    return tuple(reviews)


def _is_outside(lead: Lead) -> bool:
    """Return whether a lead explains the problem without any change to the services."""
    return lead.fault != "unknown" and (lead.rule not in FOR_ALL_AGENTS or (lead.fault in _OUTSIDE and not lead.defect))


def _harm(context: CauseContext, impact: Impact | None) -> float:
    """Return the strength of the current impact, in [0, 1].

    The result is 1 if the metrics confirm an alert. An unconfirmed alert may count as a partial impact.
    """
    reading = context.reading
    if (
        context.origin
        or any(c.service in reading.alerting for c in context.observed)
        or any(state.is_end and state.is_linked for state in context.walk.states.values())
        or any(a.onset and a.is_beyond for a in reading.alerts)
    ):
        return 1.0
    harm = harm_now(reading.deviations, impact)
    refuted = all(each.is_steady or each.is_beyond is False for each in reading.alerts)
    if refuted or (impact is not None and reading.alerting.keys() <= reading.series.keys()):
        return harm
    borne_out = any(
        context.clearly_faulty.intersection(reading.graph.dependencies(service)) for service in reading.alerting
    )
    return max(harm, context.requests.harm, _BORNE_OUT if borne_out else _CLAIMED)
