"""Rules about where requests lose time or leave their usual path."""

from collections.abc import Iterator

from incident_commander.core.base import ServiceName
from incident_commander.diagnosis.clues import SLIGHT, Clue

from ..context import Candidate, CauseContext
from ..registry import rule
from .topology import compute_unqueued_share

_MIN_SUSPECT_LATENCY_SHARE = 0.3
"""The share of the added latency at which a service is suspected. A slow link splits its delay between two services."""
_STALL_BONUS = 0.5
"""The strength that stalled requests add. A stall is far rarer by chance than a higher mean."""
_PARTIAL_DATA_DISCOUNT = 0.5
"""The factor for a changed request path if the telemetry was read only in part, so that steps seem to be missing."""


@rule
def added_latency(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause in a service where much of the added latency arises."""
    service, requests = candidate.service, context.requests
    share = min(1.0, requests.added.get(service, 0.0))
    if share < _MIN_SUSPECT_LATENCY_SHARE or not requests.slower:
        return
    slowdown = requests.slower + _STALL_BONUS * requests.stalled
    strength = share * slowdown * _uncounted_share(service, context) * compute_unqueued_share([service], context)
    yield Clue("traces", f"{share:.0%} of the added latency comes from {service} or the network path to it.", strength)


@rule
def changed_path(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause in a service where requests have begun to skip a step."""
    if diversion := context.requests.diverted.get(candidate.service):
        strength = diversion.strength * _uncounted_share(candidate.service, context)
        if any(gap.signal == diversion.signal for gap in context.reading.telemetry.gaps):
            strength *= _PARTIAL_DATA_DISCOUNT
        yield Clue(diversion.signal, diversion.sentence, strength)


def _uncounted_share(service: ServiceName, context: CauseContext) -> float:
    """Return the factor for evidence from traces. It is low if an exhausted resource makes requests slow anyway."""
    resource_strength = max(each.resource_strength for each in context.candidates if each.service == service)
    return max(SLIGHT, 1.0 - resource_strength)
