"""Finds caches whose hit ratio fell.

A failing cache is easy to miss, because the stores behind it show clearer symptoms.
"""

from collections.abc import Iterator

from incident_commander.diagnosis.anomalies.deviations import Deviation
from incident_commander.diagnosis.clues import DECISIVE, STRONG, Clue, Lead
from incident_commander.diagnosis.words import describe_deviation

from ..dependencies import find_stores_behind_cache
from ..incident_reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import SIMULTANEOUS_SECONDS, is_symptom, measure_own_exhaustion

_MIN_MISS_GROWTH_FACTOR = 2.5
"""How much the share of misses must grow. The load on the stores follows the misses, not the hit ratio."""
_MIN_STORE_STRAIN = 0.3
"""How clearly, in [0, 1], a store's resource must be exhausted to count as an effect of the misses."""


@shared_lead_rule
def cache_misses(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a cache whose hit ratio fell and has stayed low. After an ordinary restart, the ratio would recover."""
    for drop in filter(_is_large_drop_in_hits, reading.harmful):
        service = drop.series.service
        if any(each.about == service and each.kind == "failing" for each in reading.observations):
            continue  # Errors are not cached, so the misses are an effect of the failures.
        clues = [Clue("metrics", describe_deviation(drop), DECISIVE * drop.score, drop.onset)]
        if strain := _strain_on_stores(drop, reading):
            what = f"Cache misses go to {strain.series.service}. {describe_deviation(strain)}"
            clues.append(Clue("metrics", what, STRONG * strain.score))
        # A database misses its own cache when queries begin to read far more pages.
        is_database = reading.telemetry.topology.kind_of(service) == "database"
        cache = reading.components.cache_of(service) or service
        yield Lead(cache, "slow_queries" if is_database else "cache_failure", drop.onset, tuple(clues), concern=0.0)


def _is_large_drop_in_hits(deviation: Deviation) -> bool:
    if deviation.meaning.kind != "cache":
        return False
    if not deviation.capacity:
        return True  # The share of misses is unknown.
    usual_misses = deviation.capacity - deviation.excursion.baseline
    peak_misses = deviation.capacity - deviation.excursion.extreme
    return peak_misses >= _MIN_MISS_GROWTH_FACTOR * usual_misses


def _strain_on_stores(drop: Deviation, reading: IncidentReading) -> Deviation | None:
    """Return the most important problem that the stores behind a cache have had since its hit ratio fell."""
    stores = find_stores_behind_cache(drop.series.service, reading)
    for deviation in reading.harmful:
        if deviation.series.service not in stores or deviation.onset < drop.onset - SIMULTANEOUS_SECONDS:
            continue
        if measure_own_exhaustion(deviation) > _MIN_STORE_STRAIN or is_symptom(deviation):
            return deviation
    return None
