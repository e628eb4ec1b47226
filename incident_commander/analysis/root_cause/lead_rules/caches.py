"""Finds caches whose hit ratio fell.

A failing cache is easy to miss, because the stores behind it show clearer symptoms.
"""

from collections.abc import Iterator

from ....domain.base import ServiceName
from ...anomalies.deviations import Deviation
from ...call_graph import CallGraph
from ...clues import DECISIVE, STRONG, Clue, Lead
from ...words import sentence
from ..reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import SIMULTANEOUS_SECONDS, is_symptom, own_strength


@shared_lead_rule
def cache_misses(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a cache whose hit ratio fell and has stayed low. After an ordinary restart, the ratio would recover."""
    for fell in (d for d in reading.harmful if d.meaning.kind == "cache" and _misses_multiplied(d)):
        if any((each.about, each.kind) == (fell.series.service, "failing") for each in reading.observations):
            continue  # errors are not cached
        clues = [Clue("metrics", sentence(fell), DECISIVE * fell.score, fell.onset)]
        stores = asked_instead(fell.series.service, reading.graph)
        since = [
            d for d in reading.harmful if d.series.service in stores and d.onset >= fell.onset - SIMULTANEOUS_SECONDS
        ]
        for d in [d for d in since if own_strength(d) > 0.3 or is_symptom(d)][:1]:
            clues.append(Clue("metrics", f"Cache misses go to {d.series.service}. {sentence(d)}", STRONG * d.score))
        # A database misses its own cache when queries begin to read far more pages.
        reads_more = reading.telemetry.topology.kind_of(fell.series.service) == "database"
        cache = reading.components.cache_of(fell.series.service) or fell.series.service
        yield Lead(cache, "slow_queries" if reads_more else "cache_failure", fell.onset, tuple(clues), 0.0)


def _misses_multiplied(fell: Deviation) -> bool:
    whole = fell.capacity or 0.0
    return not whole or whole - fell.excursion.extreme >= 2.5 * (whole - fell.excursion.baseline)


def asked_instead(cache: ServiceName, graph: CallGraph) -> frozenset[ServiceName]:
    """Return the other dependencies of a cache's callers, which may receive the requests that miss the cache."""
    callers = graph.callers.get(cache, frozenset())
    return frozenset().union(*(graph.callees.get(caller, frozenset()) for caller in callers)) - {cache, *callers}
