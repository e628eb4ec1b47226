"""Weighs the evidence for and against each candidate for a root cause, in nats. The weights are judgements."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property

from ...domain.base import ServiceName
from ...domain.findings import Evidence, FaultKind
from ...domain.telemetry import Change, Observations, from_epoch
from ...domain.texts.fault_texts import cause_phrase
from ...domain.texts.wording import clock_time, date_time, listed
from ..anomalies.deviations import Deviation
from ..call_graph import CallGraph, mentioned
from ..changes.review import Review
from ..clues import Clue
from ..logs.patterns import Pattern
from ..logs.stated_faults import last_words
from ..words import multiple, sentence
from .caches import asked_instead
from .candidates import LOADS, Candidate, explained_by
from .leads import Leads
from .observed_origin import ObservedOrigin
from .request_changes import RequestChanges
from .resources import SIMULTANEOUS_SECONDS, jumped, traffic_factor

_OWN, _SYMPTOM, _LEADS, _LATER_PER_MINUTE, _COVERS = 5.0, 1.6, 1.0, 0.15, 1.5
_EXPLAINED, _LOG, _BLAMED, _ERROR_ORIGIN = 3.5, 1.0, 0.8, 0.8
_ADDED, _REPEATED, _NOT_ADDED, _CUT = 3.5, 0.25, 0.6, 4.0
_LOADED, _RETRIED, _SLOWED, _FOREIGN_WORK, _MISSED, _MISCOUNTED = 3.0, 1.5, 2.0, 4.0, 4.5, 5.0
_OLDER, _SPREADS_SECONDS = 2.0, 240.0
_PAGED = 0.8
_STEP = 0.2
"""For each step of the causal chain from a guilty change to the symptoms."""
_GUESSED_GRAPH = 0.4
_HELD = 0.35
_FAINT = 0.4
"""A service counts as earlier only if its anomaly is at least this clear, relative to the candidate's."""
_LEAST = 0.05
"""Evidence that weighs less is not reported."""
_FAULT_WORDS: tuple[tuple[FaultKind, tuple[str, ...]], ...] = (
    ("bad_deploy", ("panic", "nil pointer", "nullpointer", "undefined", "traceback", "typeerror", "unhandled")),
    ("connection_pool_exhaustion", ("pool", "connection slots", "too many connections", "acquire connection")),
    ("memory_leak", ("out of memory", "oom", "heap", "garbage", "gc pause", "memory")),
    ("overload", ("overload", "shedding", "saturated", "queue full", "backlog", "throttl", "thread")),
    ("disk_full", ("no space", "disk", "read-only file system")),
    ("node_failure", ("node not ready", "unreachable", "host down", "instance terminated", "hardware")),
    ("certificate_expiry", ("certificate", "x509", "tls handshake")),
    ("credential_compromise", ("unauthorized", "access denied", "invalid token")),
    ("dependency_failure", ("upstream", "provider", "third-party", "external", "vendor")),
)


@dataclass(frozen=True)
class CauseContext:
    """Everything that candidates are weighed with.

    Attributes:
        found: Every deviation that was examined.
        sources: For each overloaded service the caller whose requests overload it.
        retried: Services whose requests grew because callers retry failed calls.
        began: When each service's own problem began, seconds since the epoch.
        symptomatic: How abnormal the latency, errors or availability of each service are, in [0, 1].
        patterns: Warnings and errors that became more frequent.
        requests: Where requests became slower or end early.
        signs: Weak signs by service; empty if a clear cause explains them.
        felt_at: When latency or errors of an alerting service became abnormal; None if they did not.
        alerting: The services that alerts name.
        origin: Where the problem of the alerting service closest to customers begins.
    """

    observations: Observations
    candidates: tuple[Candidate, ...]
    found: tuple[Deviation, ...]
    graph: CallGraph
    sources: dict[ServiceName, ServiceName]
    retried: frozenset[ServiceName]
    began: dict[ServiceName, float]
    symptomatic: dict[ServiceName, float]
    patterns: tuple[Pattern, ...]
    names: frozenset[ServiceName]
    requests: RequestChanges
    signs: dict[ServiceName, list[Clue]]
    felt_at: float | None
    reviews: tuple[Review, ...]
    leads: Leads
    alerting: frozenset[ServiceName]
    origin: ObservedOrigin | None

    @cached_property
    def onsets(self) -> dict[ServiceName, tuple[float, float]]:
        """When each service's part in this problem began, and how clear it is, in [0, 1]."""
        found: dict[ServiceName, tuple[float, float]] = {}
        for each in self.candidates:
            if each.service in self.began and not _is_older(each, self):
                at, clearness = found.get(each.service, (each.onset, 0.0))
                found[each.service] = min(at, each.onset), max(clearness, each.own.score if each.own else 1.0)
        return found

    @cached_property
    def last_words(self) -> dict[ServiceName, Clue]:
        """What the process of each service that crashed last said at its end."""
        return last_words(self.observations)

    @cached_property
    def queued(self) -> dict[ServiceName, float]:
        """How far a slow callee with a problem of its own explains the full pool of each service, in [0, 1]."""
        slow = {d.series.service for d in self.found if d.harmful_now and d.meaning.kind == "latency"}
        found: dict[ServiceName, float] = {}
        for each in self.candidates:
            if each.own is not None and each.own.meaning.resource == "pool":
                share, by = explained_by(each, self.candidates, self.graph, self.sources, self.retried)
                if by in slow and by in self.graph.callees.get(each.service, ()):
                    found[each.service] = share * each.strength
        return found

    @cached_property
    def origin_clues(self) -> dict[ServiceName, Clue]:
        """The clues of `origin`, except for caches: a failing one is slow for its callers and stores, not itself."""
        caches = {service.name for service in self.observations.topology.services if service.kind == "cache"}
        return {name: clue for name, clue in self.origin.clues.items() if name not in caches} if self.origin else {}


def weigh(candidate: Candidate, scene: CauseContext) -> tuple[Candidate, tuple[Evidence, ...]]:
    """Return all evidence for and against a candidate; if only symptoms are known, logs and changes name the fault."""
    fault = _fault_read(candidate, scene)
    named = Candidate(candidate.service, fault, candidate.own, candidate.strength, candidate.onset)
    clues = (
        *_of_its_own(candidate, scene),
        *_of_its_alert(candidate, scene),
        *_of_its_time(candidate, scene),
        *_of_its_reach(candidate, scene),
        *_of_load_and_waiting(candidate, scene),
        *_of_leads(candidate, scene),
        *_of_logs(named, scene),
        *_unless_queued(_of_traces(named, scene), candidate, scene),
        *scene.signs.get(candidate.service, ()),
        *_unless_queued(_of_origin(candidate, scene), candidate, scene),
        *_of_changes(candidate, scene),
    )
    strongest = {clue.what: clue for clue in sorted(clues, key=lambda clue: abs(clue.weight))}
    return named, tuple(
        Evidence(
            signal=clue.signal,
            what=clue.what,
            when=from_epoch(candidate.onset if clue.at is None else clue.at),
            service=candidate.service,
            weight=clue.weight,
            provenance=scene.observations.provenance_of(clue.signal, candidate.service),
        )
        for clue in clues
        if abs(clue.weight) >= _LEAST and strongest[clue.what] is clue
    )


def _unless_queued(clues: Iterator[Clue], candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    """Discount where requests lose time: behind a slow callee they wait in its caller's pool (Little's law)."""
    waits = scene.queued.get(candidate.service, 0.0)
    delays = max(
        (scene.queued.get(caller, 0.0) for caller in scene.graph.callers.get(candidate.service, ())), default=0.0
    )
    return (replace(clue, weight=clue.weight * (1.0 - (waits if clue.weight > 0 else delays))) for clue in clues)


def _fault_read(candidate: Candidate, scene: CauseContext) -> FaultKind:
    read = _fault_in([p for p in scene.patterns if p.service == candidate.service])
    if candidate.fault in ("unknown", "dependency_failure") and read is not None:
        return read[0]
    blamed = any(r.service == candidate.service and r.blamed for r in scene.reviews)
    if candidate.fault != "unknown":
        return candidate.fault
    on_the_way = candidate.service in scene.requests.on_the_way and scene.requests.stalled >= 0.5
    return "bad_deploy" if blamed else "network_fault" if on_the_way else "unknown"


def _of_its_own(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    service = candidate.service
    if candidate.own is not None and candidate.strength > 0:
        yield Clue("metrics", sentence(candidate.own), _OWN * candidate.strength, candidate.own.onset)
        fills = candidate.fault in ("memory_leak", "disk_full")
        if fills and service not in scene.symptomatic and jumped(candidate.own):
            what = f"The metric jumped suddenly, but the latency and errors of {service} are normal."
            yield Clue("metrics", what, -_MISCOUNTED)
        traffic = traffic_factor(service, scene.found)
        if candidate.fault == "overload" and traffic > 1.2:
            yield Clue("metrics", f"Requests to {service} grew to {multiple(traffic)} times the usual rate.", 0.5)
    elif candidate.own is not None:
        yield Clue("metrics", sentence(candidate.own), _SYMPTOM * candidate.own.score, candidate.own.onset)
        if scene.leads.at(service, candidate.fault) is None:
            yield Clue("metrics", f"No resource of {service} is near its limit.", -0.6)
    elif scene.leads.at(service, candidate.fault) is None and service in scene.alerting:
        onset = from_epoch(candidate.onset)
        since = clock_time(onset) if onset.date() == scene.observations.window.end.date() else date_time(onset)
        yield Clue(
            "alerts", f"An alert for {service} has been firing since {since} UTC, but no metric shows why.", _SYMPTOM
        )


def _of_its_alert(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    """In a recorded incident the paged service is evidence; live, the alert repeats a metric that is read anyway."""
    if scene.observations.provenance.kind == "recorded" and scene.alerting == {candidate.service}:
        yield Clue("alerts", f"Only {candidate.service} has an alert.", _PAGED)


def _of_its_time(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    if _is_older(candidate, scene):
        yield Clue(
            "metrics", "This anomaly began minutes earlier, while the alerting service was still healthy.", -_OLDER
        )
        return
    if len(scene.began) < 2 or (candidate.own is None and not _is_missing_cache(candidate, scene)):
        return
    # A weak anomaly before a clear one may be chance.
    clear = _FAINT * scene.onsets.get(candidate.service, (0.0, 1.0))[1]
    began = {name: at for name, (at, clearness) in scene.onsets.items() if clearness >= clear}
    began.setdefault(candidate.service, candidate.onset)
    lag = candidate.onset - min(began.values())
    if lag <= SIMULTANEOUS_SECONDS:
        yield Clue("metrics", f"{candidate.service} was among the first services to show an anomaly.", _LEADS)
    else:
        first = min(began, key=lambda name: (began[name], name))
        yield Clue(
            "metrics",
            f"The anomaly in {candidate.service} began {lag / 60:.1f} min after the one in {first}.",
            -min(2.0, _LATER_PER_MINUTE * lag / 60),
        )


def _is_missing_cache(candidate: Candidate, scene: CauseContext) -> bool:
    is_cache = scene.observations.topology.kind_of(candidate.service) == "cache"
    return is_cache and scene.leads.at(candidate.service, "node_failure") is not None


def _is_older(candidate: Candidate, scene: CauseContext) -> bool:
    """Whether a sudden change came so long before any effect that it is another problem. A slow rise may take long."""
    own = candidate.own
    if own is None or scene.felt_at is None or candidate.service in scene.alerting:
        return False
    return own.onset < scene.felt_at - _SPREADS_SECONDS and jumped(own)


def _of_its_reach(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    service, graph = candidate.service, scene.graph
    others = sorted((o for o in scene.symptomatic if o != service), key=lambda o: (-scene.symptomatic[o], o))
    total = max(1.0, sum(scene.symptomatic[other] for other in others))
    above = set(graph.dependents(service))
    if candidate.fault == "attack_traffic":
        for loaded in graph.dependencies(service):
            above |= {loaded, *graph.dependents(loaded)}
    elif scene.observations.topology.kind_of(service) == "cache":
        for loaded in asked_instead(service, graph):
            above |= {loaded, *graph.dependents(loaded)}
    elif candidate.fault == "overload":
        for loaded in (other for other, origin in scene.sources.items() if origin == service):
            above |= {loaded, *graph.dependents(loaded)}
    if not others or not graph.callees:
        return
    reached = [other for other in others if other in above]
    if reached:
        depend = "depends" if len(reached) == 1 else "depend"
        what = f"The problem also affects {listed(reached[:4])}, which {depend} on {service}."
        yield Clue("topology", what, _COVERS * sum(scene.symptomatic[o] for o in reached) / total)
    missed = [other for other in others if other not in above]
    if missed:
        # A call graph read from traces and logs is never complete.
        if scene.observations.topology.calls:
            known, what = 1.0, f"A fault in {service} does not explain the problems in {listed(missed[:4])}."
        else:
            known, what = _GUESSED_GRAPH, f"No observed request connects {service} with {listed(missed[:4])}."
        yield Clue("topology", what, -_COVERS * known * sum(scene.symptomatic[o] for o in missed) / total)


def _of_load_and_waiting(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    """What the problem of another service explains: load travels down the calls, waiting travels up."""
    service = candidate.service
    source = scene.sources.get(service) if candidate.fault == "overload" else None
    if source is not None:
        what = f"The requests that overload {service} come from {source}, which is also overloaded."
        yield Clue("metrics", what, -_LOADED)
    elif candidate.fault == "overload" and service in scene.retried:
        what = f"Requests to {service} grew only after it became slow, so they are retries."
        yield Clue("metrics", what, -_RETRIED)
    slowed = next((c for c in scene.candidates if c.service == service and c.fault == "node_failure"), None)
    if (
        slowed is not None
        and candidate.fault in ("connection_pool_exhaustion", "overload")
        and slowed.onset <= candidate.onset + SIMULTANEOUS_SECONDS / 2
    ):
        what = f"{service} became slower, so requests to it are piling up."
        yield Clue("metrics", what, -_SLOWED * slowed.strength)
    share, by = explained_by(candidate, scene.candidates, scene.graph, scene.sources, scene.retried)
    if candidate.own is not None and candidate.own.meaning.resource == "pool" and by not in scene.symptomatic:
        # A callee that is neither slow nor failing delays nobody: the caller itself holds these connections.
        share *= _HELD
    if by is not None and share > 0:
        # A service that logs failed calls to that dependency confirms the explanation.
        said = any(p.service == service and mentioned(p.example, (by,)) for p in scene.patterns)
        weight = -(_EXPLAINED + _LOG * said) * share
        yield Clue("topology", f"{service} depends on {by}, so a problem there could explain these symptoms.", weight)


def _of_leads(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    """The clues of its own lead, what leads to other causes explain, and why the problem may end by itself."""
    service, graph, leads = candidate.service, scene.graph, scene.leads
    own = leads.at(service, candidate.fault)
    if own is not None:
        yield from (replace(clue, at=own.onset) if clue.at is None else clue for clue in own.clues)
    for lead in leads.leads:
        if lead is own:
            continue
        below = service in graph.dependencies(lead.service)
        missing = scene.observations.topology.kind_of(lead.service) == "cache"
        if lead.fault == "attack_traffic" and (below or service in graph.dependents(lead.service)):
            what = f"The load on {service} comes from the attack on {lead.service}."
            yield Clue("topology", what, -_LOADED * (1.0 if below else 0.5) * lead.strength)
        elif lead.fault == "node_failure" and service in asked_instead(lead.service, graph) and missing:
            what = f"The load on {service} comes from cache misses in {lead.service}."
            yield Clue("topology", what, -_MISSED * lead.strength)
        elif lead.fault == "credential_compromise" and service in graph.dependencies(lead.service):
            what = f"The load on {service} may come from calls made with the stolen credentials of {lead.service}."
            yield Clue("topology", what, -_LOADED * lead.strength)
        elif lead.service == service and lead.fault != candidate.fault and lead.strength > 0.5:
            if own is not None and own.weight >= lead.weight:
                continue
            what = f"These symptoms are better explained by {cause_phrase(lead.fault, service)}."
            yield Clue("metrics", what, -_FOREIGN_WORK * lead.strength)
    passing = leads.passing_at(service, graph)
    if passing is not None:
        yield Clue(passing.clue.signal, passing.clue.what, passing.against)


def _of_logs(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    service = candidate.service
    own = [p for p in scene.patterns if p.service == service]
    if service in scene.last_words:
        yield scene.last_words[service]
    read = _fault_in(own)
    if read is not None and read[0] == candidate.fault:
        yield Clue("logs", read[1].sentence, _LOG, _seen(read[1]))
    elsewhere = [p for p in own if any(name != service for name in mentioned(p.example, scene.names))]
    if elsewhere:
        what = f"The logs point to another service: {elsewhere[0].sentence}"
        yield Clue("logs", what, -0.5 * _LOG, _seen(elsewhere[0]))
    blaming = [p for p in scene.patterns if p.service != service and service in mentioned(p.example, scene.names)]
    if blaming:
        yield Clue("logs", blaming[0].sentence, _BLAMED, _seen(blaming[0]))


def _of_traces(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    service = candidate.service
    requests = scene.requests
    # An exhausted resource always slows requests, so traces add little evidence.
    exhausted = max(c.strength for c in scene.candidates if c.service == service)
    news = max(_REPEATED, 1.0 - exhausted)
    # A failing cache answers quickly: the time is lost in the stores behind it.
    if requests.slower and (service in requests.suspects() or scene.observations.topology.kind_of(service) != "cache"):
        share = min(1.0, requests.added.get(service, 0.0))
        what = f"{share:.0%} of the added latency arises in {service} or on the network path to it."
        weight = _ADDED * news * share
        if share < 0.3:
            weight = -_NOT_ADDED * (share < 0.1 and service in requests.traced)
        # A stall is far rarer by chance than a higher mean.
        yield Clue("traces", what, weight * (requests.slower + requests.stalled / 2))
    if cut := requests.cut.get(service):
        step = f"{cut.step.name!r} in {cut.step.service}"
        what = (
            f"{cut.operation.name!r} in {cut.operation.service} reaches {step} {cut.share:.0%} less often than usual."
        )
        yield Clue("traces", what, _CUT * cut.clearness * news)
    if requests.failing and (service in requests.failing or not _is_missing_cache(candidate, scene)):
        origin = requests.failing.get(service, 0.0)
        yield Clue(
            "traces",
            f"{origin:.0%} of the failed requests had their first error in {service}.",
            _ERROR_ORIGIN if origin >= 0.5 else (-0.5 * _ERROR_ORIGIN if origin == 0 else 0.0),
        )


def _of_origin(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    """Where the problem of the alerting service begins; the same for every kind of fault of a candidate."""
    clues = scene.origin_clues
    clue = clues.get(candidate.service)
    if clue is None:
        return
    # If a service has neither latency nor errors to read, its problem seems to begin in its callers.
    called = scene.graph.callees.get(candidate.service, frozenset())
    unread = any(c.service in called and c.service not in clues for c in scene.candidates)
    # Load shows at the service that receives it, below the one that it comes through.
    if not (clue.weight > 0 and unread) and not (clue.weight < 0 and candidate.fault in LOADS):
        yield clue


def _of_changes(candidate: Candidate, scene: CauseContext) -> Iterator[Clue]:
    for review in scene.reviews:
        if review.service == candidate.service:
            what = f"{_change_words(review.change)} {review.reason}"
            yield Clue("changes", what, review.weight, review.change.at.timestamp())
            told = {sentence(candidate.own)} if candidate.own is not None else set()
            for step in review.chain:
                if step.text not in told:
                    yield Clue(step.signal, step.text, _STEP, step.onset)


def _seen(pattern: Pattern) -> float:
    return pattern.first_seen.timestamp()


def _fault_in(patterns: list[Pattern]) -> tuple[FaultKind, Pattern] | None:
    """Return the kind of fault that the strongest of these log patterns mentions."""
    for pattern in patterns:
        text = pattern.example.lower()
        for fault, words in _FAULT_WORDS:
            # Match only at the start of a word: `shop_pool` is a name, not a pool.
            if any(re.search(rf"(?<![a-z_-]){re.escape(word)}", text) for word in words):
                return fault, pattern
    return None


def _change_words(change: Change) -> str:
    by = f" by {change.author}" if change.author else ""
    name = change.reference if change.kind == "flag" else change.reference[:12]
    return f"{change.kind.capitalize()} {name}{by} at {change.at:%H:%M} UTC:"
