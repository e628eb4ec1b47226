"""Ranks root causes from anomalies, topology, traces, logs and changes.

Every (service, kind of fault) with symptoms of its own is a candidate. The evidence for and against each is summed as
log-likelihood ratios, and the posterior is normalised over all candidates and over "no fault, or one that was not
observed". Victims are separated from causes by explaining away (Pearl 1988, ch. 4): a problem of a dependency that
began no later explains the latency, errors and waiting of its callers, never the other way round. The walk to the
deepest abnormal service follows MonitorRank (Kim et al. 2013).
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cache, partial

import numpy as np

from ...domain.base import ServiceName
from ...domain.findings import Evidence, Hypothesis, Impact
from ...domain.memory import Cause, Witness
from ...domain.telemetry import FloatArray, Observations, from_epoch
from ..anomalies.deviations import Deviation, deviations_seen
from ..anomalies.metric_kinds import NO_TROUBLE
from ..call_graph import call_graph
from ..changes.review import Review, review_changes
from ..changes.suspicion import Trouble, text_said
from ..symptoms import symptoms_in
from .affected_services import affected_services, is_machine
from .candidates import (
    Candidate,
    alerted_candidates,
    further_candidates,
    is_retried,
    load_sources,
    names_in,
    seen_candidates,
    unseen_candidates,
    with_leads,
)
from .external_causes import operational_leads
from .leads import Leads, bad_patterns, read_leads
from .leads import began as began_at
from .observed_origin import observed_origin
from .recorded_incident import as_paged
from .request_changes import request_changes
from .resources import SIMULTANEOUS_SECONDS, exhausted_leads, harm_now, is_symptom
from .signs import weak_signs
from .traffic_surges import has_stayed
from .weighing import CauseContext, weigh

_CLAIMED = 0.5
"""Impact assumed when an alert fires for a service without any telemetry to confirm it."""
_BORNE_OUT = 0.8
"""Impact assumed when an alerting service shows nothing itself, but depends on one with a clear fault."""
_UNTHOUGHT_OF = 0.03
"""Probability reserved for causes that are not among the candidates."""
_ALERT_WAITS = 180.0
"""How long before its alert a problem usually begins, in seconds. What stirred earlier may be another one."""
_EXPLAINS = 0.7
"""With a cause of this strength, weak signs are its consequences or chance."""
_LOOKED_INTO = 8
"""Number of likely origins whose changes are reviewed."""
_PRIOR_NOTHING = 2.2
_QUIET = 4.0


@dataclass(frozen=True, slots=True)
class Ranking:
    """The ranked causes, and what was found on the way.

    Attributes:
        hypotheses: Ranked; their probabilities and `nothing` sum to 1.
        nothing: Probability that there is no fault now, or one that the telemetry does not show.
        deviations: Every deviation that was examined.
        harm: Whether customers are affected now, in [0, 1].
        reviews: The assessment of each change.
        unaided: The probability of the first hypothesis without any testimony; `unaided_there`: of its service.
        guessed: Whether the kind of the first hypothesis rests on words in log lines alone.
    """

    hypotheses: tuple[Hypothesis, ...]
    nothing: float
    first_failing: ServiceName | None
    blast_radius: tuple[ServiceName, ...]
    deviations: tuple[Deviation, ...]
    harm: float
    reviews: tuple[Review, ...]
    unaided: float
    unaided_there: float
    guessed: bool = False


def rank_causes(
    observations: Observations,
    impact: Impact | None = None,
    alerting: Mapping[ServiceName, datetime] | None = None,
    testimony: Sequence[Witness] = (),
) -> Ranking:
    """Rank the root causes of what the observations show at the end of their window. Never raises for missing signals.

    Args:
        impact: The measured customer impact, if known; otherwise latency and errors count as impact.
        alerting: When the alerts of each service began to fire. Without metrics, changes are compared with these times.
        testimony: Evidence from memory and models. It changes the weight of observed causes and never adds one.
    """
    alerting = alerting or {}
    recorded = observations
    if observations.provenance.kind == "recorded" and alerting:
        paged = min(alerting.values())
        observations, until = as_paged(observations, paged), paged.timestamp()
    else:
        until = observations.window.end.timestamp()
    found = deviations_seen(observations, until)
    machine = cache(partial(is_machine, observations=observations))
    bad = tuple(d for d in found if d.harmful_now and not machine(d.series.service))
    graph = call_graph(observations)
    onset = began_at(observations, found)
    split = onset - SIMULTANEOUS_SECONDS
    patterns = bad_patterns(recorded, onset if bad else onset - _ALERT_WAITS)
    names = names_in(observations) | frozenset(alerting)
    symptoms = symptoms_in(observations, tuple(d for d in found if d.ongoing), patterns)
    operational = operational_leads(recorded, found, symptoms, graph, names, split, frozenset(alerting))
    leads = read_leads(observations, found, patterns, graph)
    # If the recording shows that a surge stayed, it was not one that ends by itself.
    still = tuple(p for p in leads.passing if recorded is observations or not has_stayed(p.service, recorded))
    leads = Leads((*leads.leads, *operational, *exhausted_leads(observations.metrics, found, alerting)), still)

    alerted = min((since.timestamp() for since in alerting.values()), default=split)
    lately = max(split, alerted - _ALERT_WAITS) if bad else min(split, alerted - _ALERT_WAITS)
    requests = request_changes(observations.traces, lately)
    seen = with_leads(seen_candidates(bad, found, graph, observations), leads)
    seen = (*seen, *alerted_candidates(alerting, found, seen))
    clear = {c.service for c in seen if c.strength >= _EXPLAINS}
    clear |= {lead.service for lead in leads.leads if lead.strength >= _EXPLAINS}
    signs = {} if clear else weak_signs(observations, patterns, names, lately, until)
    # An alert without latency or errors has been judged by its own metric, which the signs would only repeat.
    judged = {c.service for c in seen if c.own is not None and c.service in alerting}
    judged -= {d.series.service for d in bad if is_symptom(d)}
    signs = {service: clues for service, clues in signs.items() if service not in judged}
    suspected = {service: since.timestamp() for service, since in alerting.items()}
    suspected |= {service: clues[0].at or onset for service, clues in signs.items() if not machine(service)}
    suspected |= dict.fromkeys(requests.suspects(), max(onset, lately))
    candidates = (*seen, *further_candidates(suspected, seen))
    harm = harm_now(found, impact)
    if any(c.service in alerting for c in seen):
        harm = 1.0  # an alert that fired for a service with visible symptoms is real impact
    elif impact is None:
        borne_out = any(clear.intersection(graph.dependencies(service)) for service in alerting)
        unrefuted = alerting and (signs or not observations.metrics or recorded is not observations)
        harm = max(harm, requests.harm, _BORNE_OUT if borne_out else _CLAIMED if unrefuted else 0.0)
    if unseen_candidates(alerting, observations):
        harm = max(harm, _CLAIMED)
    symptomatic: dict[ServiceName, float] = {}
    for d in bad:
        if is_symptom(d):
            symptomatic[d.series.service] = max(d.score, symptomatic.get(d.series.service, 0.0))
    nearest = max(
        (service for service in alerting if service in symptomatic),
        key=lambda s: (len(graph.dependencies(s)), symptomatic[s], s),
        default=None,
    )

    scene = CauseContext(
        observations=observations, candidates=candidates, found=found, graph=graph,
        sources=load_sources(candidates, graph, found),
        retried=frozenset(c.service for c in candidates if is_retried(c.service, found)),
        began={c.service: min(o.onset for o in seen if o.service == c.service) for c in seen},
        symptomatic=symptomatic, patterns=patterns, names=names,
        requests=requests,
        signs=signs,
        felt_at=min((d.onset for d in bad if is_symptom(d) and d.series.service in alerting), default=None),
        reviews=(), leads=leads, alerting=frozenset(alerting),
        origin=observed_origin(observations.metrics, graph, nearest, onset, until) if nearest is not None else None,
    )  # fmt: skip
    said, usual = text_said(recorded, split)
    strongest = max((lead.strength for lead in operational), default=0.0)
    reviews: list[Review] = []
    for service in _likely_origins(scene):
        since = min(c.onset for c in candidates if c.service == service)
        trouble = Trouble(symptoms, service, graph, said, usual, strongest, onset=since, now=until)
        reviews += review_changes(recorded, trouble, names)
    scene = replace(scene, reviews=tuple(reviews))

    quiet = _PRIOR_NOTHING + _QUIET * (1.0 - max(harm, leads.concern))
    nothing, ranked = _ranked(scene, testimony, quiet)
    leading = ranked[0].candidate.service if ranked else None
    first = min(filter(_is_trouble, bad), key=lambda d: (d.onset, -d.score, d.series.service), default=None)
    radius: tuple[ServiceName, ...] = ()
    if leading is not None and observations.topology.calls:
        radius = tuple(s for s in graph.dependents(leading) if s in symptomatic)
    elif leading is not None:
        radius = affected_services(leading, split, recorded, patterns, graph)
    return Ranking(
        hypotheses=tuple(_hypothesis(rank, cause, scene.reviews) for rank, cause in enumerate(ranked, 1)),
        nothing=nothing,
        first_failing=leading if leading is not None else (first.series.service if first else None),
        blast_radius=radius,
        deviations=found,
        harm=harm,
        reviews=tuple(r for r in reviews if r.service == leading),
        unaided=ranked[0].unaided if ranked else 0.0,
        unaided_there=min(1.0, sum(cause.unaided for cause in ranked if cause.candidate.service == leading)),
        guessed=bool(ranked) and _is_guess(ranked[0].candidate, scene),
    )


def _is_guess(candidate: Candidate, scene: CauseContext) -> bool:
    changed = any(review.blamed and review.service == candidate.service for review in scene.reviews)
    shown = candidate.own or scene.leads.at(candidate.service, candidate.fault) or candidate.fault == "network_fault"
    return not (shown or changed)


@dataclass(frozen=True, slots=True)
class _RankedCause:
    """A candidate with its evidence and its probability, with and without testimony."""

    candidate: Candidate
    evidence: tuple[Evidence, ...]
    probability: float
    unaided: float


def _ranked(scene: CauseContext, testimony: Sequence[Witness], quiet: float) -> tuple[float, list[_RankedCause]]:
    """Return the probability that nothing is wrong, and the candidates, the most probable first.

    Args:
        quiet: The prior log score of "nothing is wrong".
    """
    weighed = [weigh(candidate, scene) for candidate in scene.candidates]
    weights = [sum(e.weight for e in evidence) for _, evidence in weighed]
    # Lasting and passing problems look alike, so the weight removed from one is added to the other.
    passes = [
        weight + passing.clue.weight
        for (candidate, _), weight in zip(weighed, weights, strict=True)
        if (passing := scene.leads.passing_at(candidate.service, scene.graph)) is not None
    ]
    scores = np.array([np.logaddexp.reduce([quiet, *passes]), *weights])
    by_cause: defaultdict[Cause | None, list[Evidence]] = defaultdict(list)
    for witness in testimony:
        by_cause[witness.cause].append(witness.evidence)
    told = [by_cause[Cause(service=c.service, fault=c.fault)] for c, _ in weighed]
    added = np.array([sum(e.weight for e in each) for each in (by_cause[None], *told)], dtype=np.float64)
    nothing, *posterior = _posterior(scores + added).tolist()
    unaided = _posterior(scores).tolist()[1:]
    ranked = [
        _RankedCause(candidate, (*evidence, *testified), probability, alone)
        for (candidate, evidence), testified, probability, alone in zip(weighed, told, posterior, unaided, strict=True)
    ]
    ranked.sort(key=lambda cause: (-cause.probability, cause.candidate.onset, cause.candidate.service))
    return nothing, ranked


def _hypothesis(rank: int, cause: _RankedCause, reviews: tuple[Review, ...]) -> Hypothesis:
    service = cause.candidate.service
    return Hypothesis(
        rank=rank,
        service=service,
        fault=cause.candidate.fault,
        change=next((r.change.reference for r in reviews if r.service == service and r.blamed), None),
        onset=from_epoch(cause.candidate.onset),
        probability=min(1.0, cause.probability),
        evidence=tuple(sorted((e for e in cause.evidence if e.weight > 0), key=lambda e: -e.weight)),
        against=tuple(sorted((e for e in cause.evidence if e.weight < 0), key=lambda e: e.weight)),
    )


def _posterior(scores: FloatArray) -> FloatArray:
    """Normalise log scores, "nothing is wrong" first, and reserve some probability for unknown causes."""
    belief: FloatArray = np.exp(scores - scores.max())
    belief /= belief.sum()
    belief *= 1.0 - _UNTHOUGHT_OF
    belief[0] += _UNTHOUGHT_OF
    return belief


def _likely_origins(scene: CauseContext) -> tuple[ServiceName, ...]:
    """The services where the problem most likely started, before any change is reviewed, likeliest first."""
    weighed = ((sum(e.weight for e in weigh(c, scene)[1]), c) for c in scene.candidates)
    ranked = [c.service for _, c in sorted(weighed, key=lambda entry: (-entry[0], entry[1].onset, entry[1].service))]
    return tuple(dict.fromkeys(ranked))[:_LOOKED_INTO]


def _is_trouble(deviation: Deviation) -> bool:
    return deviation.meaning.kind not in NO_TROUBLE
