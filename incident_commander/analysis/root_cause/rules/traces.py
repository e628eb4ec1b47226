"""Rules about where requests lose time, leave their usual path or fail."""

from collections.abc import Iterator

from ...clues import SLIGHT, Clue
from ..candidates import Candidate
from ..weighing import CauseContext, rule
from .topology import unless_queued

_MUCH, _LITTLE = 0.3, 0.1
"""Two thresholds for a service's share of the added latency.

A service is suspected above `_MUCH`, and is ruled out below `_LITTLE`.
"""
_PARTIAL = 0.5
"""The weight of a changed request path if some logs or traces are missing."""


@rule
def added_latency(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if (share := min(1.0, context.requests.added.get(candidate.service, 0.0))) >= _MUCH:
        yield unless_queued(_added(candidate, context, share * _news(candidate, context)), True, candidate, context)


@rule
def no_added_latency(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    service, requests = candidate.service, context.requests
    # A failing cache answers quickly: the time is lost in the stores behind it. So does a service that skips its work.
    quick = candidate.fault == "cache_failure" or service in requests.diverted
    if service in requests.traced and requests.added.get(service, 0.0) < _LITTLE and not quick:
        yield unless_queued(_added(candidate, context, 1.0), False, candidate, context)


@rule
def changed_path(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if found := context.requests.diverted.get(candidate.service):
        # In telemetry that was read only in part, steps seem to be missing.
        whole = not any(gap.signal == found.signal for gap in context.reading.telemetry.gaps)
        yield Clue(
            found.signal, found.sentence, found.strength * _news(candidate, context) * (1.0 if whole else _PARTIAL)
        )


@rule
def first_error(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    share = context.requests.failing.get(candidate.service, 0.0)
    if share >= 0.5 or (context.requests.failing and not share and candidate.fault != "cache_failure"):
        what = f"{share:.0%} of the failed requests had their first error in {candidate.service}."
        yield unless_queued(Clue("traces", what, 1.0 if share else -0.5), bool(share), candidate, context)


def _added(candidate: Candidate, context: CauseContext, strength: float) -> Clue:
    requests, service = context.requests, candidate.service
    share = min(1.0, requests.added.get(service, 0.0))
    part = f"{share:.0%}" if round(share, 2) else "None"
    what = f"{part} of the added latency comes from {service} or the network path to it."
    # A stall is far rarer by chance than a higher mean.
    return Clue("traces", what, strength * (requests.slower + requests.stalled / 2) * bool(requests.slower))


def _news(candidate: Candidate, context: CauseContext) -> float:
    """Return the weight of the evidence that traces provide about a service.

    The weight is low if the service has exhausted a resource, because its requests are then slow in any case.
    """
    return max(SLIGHT, 1.0 - max(c.strength for c in context.candidates if c.service == candidate.service))
