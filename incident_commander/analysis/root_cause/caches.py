"""Finds caches whose hit ratio fell; the stores behind them show clearer symptoms than the cache itself."""

from ...domain.base import ServiceName
from ..anomalies.deviations import Deviation
from ..call_graph import CallGraph
from ..clues import Clue, Lead
from ..words import sentence
from .resources import is_symptom, own_strength

_MISSES, _FELT_BEHIND = 4.0, 2.0
_SLACK_SECONDS = 60.0


def cache_leads(found: tuple[Deviation, ...], graph: CallGraph) -> tuple[Lead, ...]:
    """Return the caches whose hit ratio fell and did not recover, as it would after a restart."""
    leads: list[Lead] = []
    ongoing = tuple(d for d in found if d.harmful_now)
    for deviation in ongoing:
        if deviation.meaning.kind != "cache":
            continue
        cache = deviation.series.service
        clues = [Clue("metrics", sentence(deviation), _MISSES * deviation.score, deviation.onset)]
        stores = asked_instead(cache, graph)
        pressed = [
            d
            for d in ongoing
            if d.series.service in stores
            and d.onset >= deviation.onset - _SLACK_SECONDS
            and (own_strength(d) > 0.3 or is_symptom(d))
        ]
        if pressed:
            worst = max(pressed, key=lambda d: d.score)
            what = f"Cache misses go to {worst.series.service}. {sentence(worst)}"
            clues.append(Clue("metrics", what, _FELT_BEHIND * worst.score))
        leads.append(Lead(cache, "node_failure", deviation.onset, tuple(clues), 0.0))
    return tuple(leads)


def asked_instead(cache: ServiceName, graph: CallGraph) -> frozenset[ServiceName]:
    """Return the other services that a cache's callers call: cache misses go there."""
    callers = graph.callers.get(cache, frozenset())
    return frozenset().union(*(graph.callees.get(caller, frozenset()) for caller in callers)) - {cache, *callers}
