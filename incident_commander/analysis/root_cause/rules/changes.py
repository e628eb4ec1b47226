"""Rules about the deployments, commits and settings that took effect at a service."""

from collections.abc import Iterator

from ...changes.releases.judging import RIVAL
from ...changes.review import Review
from ...clues import SUPPORTING, Clue
from ...words import sentence
from ..candidates import Candidate
from ..lead_rules.releases import suspected_releases
from ..resources import GROWN, SIMULTANEOUS_SECONDS, traffic_factor
from ..weighing import CauseContext, rule

_EXPLAINS = 0.5
"""The evidence score at which a release fully explains symptoms in other services."""
_AT_ONCE_SECONDS = 180.0
"""Errors that begin within this time of a change were probably caused by that change."""


@rule
def suspicious_change(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if context.reviews_of(candidate) and (review := context.blamed(candidate.service)):
        yield _reviewed(review, review.strength)


@rule
def harmless_change(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    for review in context.reviews_of(candidate):
        if not review.blamed:
            yield _reviewed(review, review.strength)


@rule
def effect_of_change(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if context.reviews_of(candidate) and (review := context.blamed(candidate.service)):
        told = sentence(candidate.deviation) if candidate.deviation is not None else ""
        yield from (Clue(step.signal, step.text, at=step.onset) for step in review.chain if step.text != told)


@rule
def failure_burns_cpu(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    service, reading, review = candidate.service, context.reading, context.blamed(candidate.service)
    failed = [d.onset for d in reading.abnormal if d.series.service == service and d.meaning.kind == "errors"]
    if not failed or review is None or traffic_factor(service, reading.deviations) > GROWN:
        return
    # Failing also allocates memory. A leak is different: it grows first, and requests fail when it nears a limit.
    allocates = (
        candidate.fault == "memory_leak" and candidate.deviation is not None and candidate.deviation.capacity is None
    )
    is_effect = candidate.fault == "overload" or (allocates and min(failed) <= candidate.onset + SIMULTANEOUS_SECONDS)
    if is_effect and -SIMULTANEOUS_SECONDS <= min(failed) - review.change.at.timestamp() <= _AT_ONCE_SECONDS:
        what = f"Errors in {service} began right after it was changed, and its traffic did not grow."
        yield Clue("changes", f"{what} Failing requests use CPU and memory.")


@rule
def follows_bad_release(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    suspected = {each.service: each for each in suspected_releases(context.reading)}
    release = next((each for each in suspected.values() if each.is_blamed), None)
    if release is None or context.defect_of(candidate):
        return
    if candidate.fault == "bad_deploy" and (rival := suspected.get(candidate.service)):
        share = (1.0 - rival.support / release.support) / (1.0 - RIVAL)
    elif (
        candidate.fault not in ("unknown", "slow_instance")
        and max(candidate.strength, candidate.lead_strength) > SUPPORTING
    ):
        # A coincidence in time explains symptoms, but not a fault that has evidence of its own.
        share = release.difference
    else:
        share = min(1.0, release.support / _EXPLAINS)
    graph = context.reading.graph
    entries = (release.service, *graph.dependents(release.service))
    is_connected = candidate.service in entries or not set(entries).isdisjoint(graph.dependents(candidate.service))
    if is_connected or not graph.callees:
        yield Clue("changes", f"The release of {release.service} explains these symptoms better.", share)


def _reviewed(review: Review, strength: float) -> Clue:
    change = review.change
    by = f" by {change.author}" if change.author else ""
    name = change.reference if change.kind == "flag" else change.reference[:12]
    what = f"{change.kind.capitalize()} {name}{by} at {change.at:%H:%M} UTC: {review.reason}"
    return Clue("changes", what, strength, change.at.timestamp())
