"""Rules about where requests lose time, leave their usual path or fail."""

from collections.abc import Iterator

from ....domain.base import ServiceName
from ...clues import SLIGHT, Clue
from ..context import Candidate, CauseContext
from ..registry import rule
from .topology import share_not_queued

_MIN_SUSPECT_LATENCY_SHARE = 0.3
"""The share of the added latency at which a service is suspected. A slow link splits its delay between two services."""
_MAX_INNOCENT_LATENCY_SHARE = 0.1
"""Below this share of the added latency, a service's part is within the noise of a sample of traces."""
_STALL_BONUS = 0.5
"""The strength that stalled requests add. A stall is far rarer by chance than a higher mean."""
_PARTIAL_DATA_DISCOUNT = 0.5
"""The factor for a changed request path if the telemetry was read only in part, so that steps seem to be missing."""
_MIN_FIRST_ERROR_SHARE = 0.5
"""A service is suspected if most failed requests have their first error there."""
_NO_FIRST_ERROR_STRENGTH = -0.5
"""The strength if no failed request has its first error in a service. It is small, since a fault may be silent."""


@rule
def added_latency(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause in a service where much of the added latency arises."""
    service = candidate.service
    share = _latency_share(service, context)
    if share >= _MIN_SUSPECT_LATENCY_SHARE:
        strength = share * _overlap_discount(service, context) * share_not_queued([service], context)
        yield _latency_clue(service, strength, context)


@rule
def no_added_latency(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause in a traced service where little of the added latency arises."""
    service, requests = candidate.service, context.requests
    # A failing cache answers quickly, and so does a service that skips its work.
    if candidate.fault == "cache_failure" or service in requests.diverted:
        return
    if service in requests.traced and _latency_share(service, context) < _MAX_INNOCENT_LATENCY_SHARE:
        yield _latency_clue(service, _share_not_queued_in_callers(service, context), context)


@rule
def changed_path(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause in a service where requests have begun to skip a step."""
    if diversion := context.requests.diverted.get(candidate.service):
        strength = diversion.strength * _overlap_discount(candidate.service, context)
        if any(gap.signal == diversion.signal for gap in context.reading.telemetry.gaps):
            strength *= _PARTIAL_DATA_DISCOUNT
        yield Clue(diversion.signal, diversion.sentence, strength)


@rule
def first_error(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause where most failed requests have their first error, and doubt one where none has."""
    service, failing = candidate.service, context.requests.failing
    share = failing.get(service, 0.0)
    what = f"{share:.0%} of the failed requests had their first error in {service}."
    if share >= _MIN_FIRST_ERROR_SHARE:
        yield Clue("traces", what, share_not_queued([service], context))
    elif failing and not share and candidate.fault != "cache_failure":
        yield Clue("traces", what, _NO_FIRST_ERROR_STRENGTH * _share_not_queued_in_callers(service, context))


def _latency_share(service: ServiceName, context: CauseContext) -> float:
    return min(1.0, context.requests.added.get(service, 0.0))


def _latency_clue(service: ServiceName, strength: float, context: CauseContext) -> Clue:
    requests, share = context.requests, _latency_share(service, context)
    part = f"{share:.0%}" if round(share, 2) else "None"
    slowdown = requests.slower + _STALL_BONUS * requests.stalled if requests.slower else 0.0
    what = f"{part} of the added latency comes from {service} or the network path to it."
    return Clue("traces", what, strength * slowdown)


def _share_not_queued_in_callers(service: ServiceName, context: CauseContext) -> float:
    return share_not_queued(context.reading.graph.callers.get(service, ()), context)


def _overlap_discount(service: ServiceName, context: CauseContext) -> float:
    """Return the factor for evidence from traces. It is low if an exhausted resource makes requests slow anyway."""
    resource_strength = max(each.resource_strength for each in context.candidates if each.service == service)
    return max(SLIGHT, 1.0 - resource_strength)
