"""Rules about how problems spread. Delays and errors spread to callers, while load spreads to dependencies."""

from collections.abc import Iterator
from dataclasses import replace

from ....domain.base import ServiceName
from ....domain.texts.wording import listed
from ...clues import SUPPORTING, Clue
from ..candidates import LOADS, Candidate
from ..lead_rules.caches import asked_instead
from ..reading import IncidentReading
from ..weighing import CauseContext, rule


@rule
def covers_symptoms(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    names, share = _affected(candidate, context, reached=True)
    if names:
        callers = set(names[:4]) <= set(context.reading.graph.dependents(candidate.service))
        how = f"{'depends' if len(names) == 1 else 'depend'} on" if callers else "can be affected by a fault in"
        yield Clue("topology", f"The problem also affects {listed(names[:4])}, which {how} {candidate.service}.", share)


@rule
def misses_symptoms(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    names, share = _affected(candidate, context, reached=False)
    if names:
        what = f"A fault in {candidate.service} does not explain the problems in {listed(names[:4])}."
        yield Clue("topology", what, share * graph_certainty(context.reading))


@rule
def explained_by_dependency(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    # The checks of a cluster have already told its defects from their effects.
    is_settled = context.defect_of(candidate) or context.is_end(candidate.service)
    share, by = (0.0, None) if is_settled else context.explained[candidate]
    if release := context.release_of(candidate):
        share *= 1.0 - release.difference  # a dependency would affect the old instances too
    if (
        candidate.deviation is not None
        and candidate.deviation.meaning.resource == "pool"
        and by not in context.reading.symptomatic
    ):
        # A callee that is neither slow nor failing delays nobody: the caller itself holds these connections.
        share *= 1.0 if any(c.service == by and c.lead_strength for c in context.observed) else SUPPORTING
    if by is not None:
        if (
            not any(c.service == by and (c.strength or c.lead_strength) for c in context.observed)
            and by in context.origin
        ):
            # Mere symptoms of a dependency explain nothing if the added time or errors do not come from it.
            share *= 1.0 + min(0.0, context.origin[by].strength)
        yield Clue(
            "topology", f"{candidate.service} depends on {by}, so a problem there could explain these symptoms.", share
        )


@rule
def load_from_elsewhere(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    service, graph = candidate.service, context.reading.graph
    if candidate.fault == "overload" and (source := context.load_sources.get(service)):
        yield Clue(
            "metrics",
            f"The requests that overload {service} come from {source}, which is also overloaded.",
            1.0 - candidate.lead_strength,
        )
    for lead in () if context.is_own_fault(service) else context.leads.leads:
        below = lead.fault in ("attack_traffic", "credential_compromise") and service in graph.dependencies(
            lead.service
        )
        if lead.fault == "attack_traffic" and (below or service in graph.dependents(lead.service)):
            what, share = f"comes from the attack on {lead.service}", 1.0 if below else 0.5
        elif (
            lead.fault == "cache_failure"
            and service in asked_instead(lead.service, graph)
            and not context.is_end(service)
        ):
            what, share = f"comes from cache misses in {lead.service}", 1.5
        elif below:
            what, share = f"may come from calls made with the stolen credentials of {lead.service}", 1.0
        else:
            continue
        yield Clue("topology", f"The load on {service} {what}.", share * lead.strength)


@rule
def origin_of_excess(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    # If a service has neither latency nor errors to read, its problem seems to begin in its callers.
    called = context.reading.graph.callees.get(candidate.service, frozenset())
    unread = any(c.service in called and c.service not in context.origin for c in context.observed)
    if (clue := context.origin.get(candidate.service)) and clue.strength > 0 and not unread:
        # In a discovered graph, most dependencies are unknown or do not measure their requests.
        sure = SUPPORTING if context.reading.telemetry.topology.is_partial else 1.0
        yield unless_queued(replace(clue, strength=sure * clue.strength), True, candidate, context)


@rule
def not_the_origin(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    # Load shows at the service that receives it, below the one that it comes through.
    if context.release_of(candidate) or context.is_end(candidate.service):
        return  # a release can cause errors in other services while its own looks healthy
    if (clue := context.origin.get(candidate.service)) and clue.strength < 0 and candidate.fault not in LOADS:
        yield unless_queued(replace(clue, strength=-clue.strength), False, candidate, context)


def unless_queued(clue: Clue, supports: bool, candidate: Candidate, context: CauseContext) -> Clue:
    """Weaken a clue about where requests lose time, if that time is spent waiting for a full connection pool.

    By Little's law, a slow dependency fills the pool of its caller. Requests then queue in the caller, although the
    dependency is the cause.
    """
    graph = context.reading.graph
    waiting = (candidate.service,) if supports else graph.callers.get(candidate.service, ())
    slow = {d.series.service for d in context.reading.harmful if d.meaning.kind == "latency"}
    pools = (
        c
        for c in context.observed
        if c.service in waiting and c.deviation is not None and c.deviation.meaning.resource == "pool"
    )
    shares = (
        context.explained[c][0] * c.strength
        for c in pools
        if context.explained[c][1] in slow & graph.callees.get(c.service, frozenset())
    )
    return replace(clue, strength=clue.strength * (1.0 - max(shares, default=0.0)))


def reached_by(candidate: Candidate, context: CauseContext) -> set[ServiceName]:
    """Return the services that a cause can affect.

    These are the service that has the fault, the services that it sends load to, and all services that depend on any of
    them.
    """
    service, reading, graph = candidate.service, context.reading, context.reading.graph
    loaded = {service, *(other for other, source in context.load_sources.items() if source == service)}
    loaded |= {queue for queue in graph.callees.get(service, ()) if service in reading.consumers(queue)}
    if candidate.fault in ("attack_traffic", "credential_compromise") or (
        candidate.fault in LOADS and candidate.lead_strength
    ):
        loaded |= set(graph.dependencies(service))
    elif reading.telemetry.topology.kind_of(service) == "cache":
        loaded |= asked_instead(service, graph)
    if (shown := context.defect_of(candidate)) and shown.defect:
        loaded |= {*shown.defect.affected, *(() if shown.is_guess else reading.alerting)}
    if (state := context.walk.states.get(service)) and state.is_linked:
        loaded |= reading.alerted
    return loaded.union(*map(graph.dependents, loaded))


def graph_certainty(reading: IncidentReading) -> float:
    """Return the confidence that a missing edge in the call graph means that one service does not call another.

    The value is low for a graph that was discovered or built from traces and logs, because it is never complete.
    """
    return SUPPORTING if reading.components.is_partial else 1.0


def _affected(candidate: Candidate, context: CauseContext, *, reached: bool) -> tuple[list[ServiceName], float]:
    """Return the other services that have symptoms, worst first, and their share of all symptoms.

    If `reached` is true, only the services that the cause can affect are included. Otherwise, only those that it cannot
    affect are included.
    """
    others = {name: score for name, score in context.reading.symptomatic.items() if name != candidate.service}
    within = reached_by(candidate, context)
    names = sorted(
        (n for n in others if context.reading.graph.callees and (n in within) == reached), key=lambda n: (-others[n], n)
    )
    return names, sum(others[name] for name in names) / max(1.0, sum(others.values()))
