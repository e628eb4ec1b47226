"""Rules about the deployments, commits and settings that took effect at a service."""

from collections.abc import Iterator, Mapping

from incident_commander.core.base import ServiceName
from incident_commander.core.marks import mark_text
from incident_commander.diagnosis.call_graph import CallGraph
from incident_commander.diagnosis.changes.releases.judging import RIVAL, JudgedRelease
from incident_commander.diagnosis.changes.reverting import format_change_reference
from incident_commander.diagnosis.changes.review import ChangeReview
from incident_commander.diagnosis.clues import SUPPORTING, Clue
from incident_commander.diagnosis.words import describe_deviation

from ..context import Candidate, CauseContext
from ..lead_rules.releases import find_suspected_releases
from ..registry import rule
from ..resources import GROWN, SIMULTANEOUS_SECONDS, compute_traffic_factor

_FULL_RELEASE_SUPPORT = 0.5
"""The support at which a release fully explains symptoms in other services."""
_MAX_ERROR_DELAY_SECONDS = 180.0
"""Errors that begin within this time of a change were probably caused by it. A rollout takes about this long."""


@rule
def suspicious_change(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause whose service got a change that fits the problem."""
    if review := _blamed_review(candidate, context):
        yield _clue_of(review)


@rule
def harmless_change(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Report the changes to the service that do not fit the problem."""
    yield from (_clue_of(review) for review in _reviews(candidate, context) if not review.blamed)


@rule
def effect_of_change(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Cite the symptoms that the blamed change can cause."""
    if review := _blamed_review(candidate, context):
        already_cited = describe_deviation(candidate.deviation) if candidate.deviation is not None else ""
        for symptom in review.chain:
            if symptom.sentence != already_cited:
                yield Clue(symptom.signal, symptom.sentence, at=symptom.since)


@rule
def failure_burns_cpu(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt an overload or a leak if requests have been failing since a change, because failing takes resources too."""
    service, reading = candidate.service, context.reading
    review = context.blamed_change(service)
    onsets = [
        each.onset for each in reading.abnormal if each.series.service == service and each.meaning.kind == "errors"
    ]
    if not onsets or review is None or compute_traffic_factor(service, reading.deviations) > GROWN:
        return
    delay_seconds = min(onsets) - review.change.at.timestamp()
    follows_change = -SIMULTANEOUS_SECONDS <= delay_seconds <= _MAX_ERROR_DELAY_SECONDS
    if follows_change and (candidate.fault == "overload" or _is_memory_of_failures(candidate, min(onsets))):
        what = f"Errors in {service} began right after it was changed, and its traffic did not grow."
        yield Clue("changes", f"{what} Failing requests use CPU and memory.")


@rule
def follows_bad_release(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt the other causes if the metrics show a release to be bad."""
    suspected = {each.service: each for each in find_suspected_releases(context.reading)}
    blamed = next((each for each in suspected.values() if each.is_blamed), None)
    if blamed is None or context.defect_lead(candidate):
        return
    if _share_callers(candidate.service, blamed.service, context.reading.graph):
        what = f"The release of {blamed.service} explains these symptoms better."
        yield Clue("changes", what, _share_explained_by(blamed, candidate, suspected))


def _reviews(candidate: Candidate, context: CauseContext) -> list[ChangeReview]:
    """Return the reviews of the changes to a candidate's service. A defect's check identifies its change itself."""
    if context.defect_lead(candidate):
        return []
    return [review for review in context.reviews if review.service == candidate.service]


def _blamed_review(candidate: Candidate, context: CauseContext) -> ChangeReview | None:
    return next((review for review in _reviews(candidate, context) if review.blamed), None)


def _clue_of(review: ChangeReview) -> Clue:
    change = review.change
    has_diff = any(line.startswith(("+", "-")) for line in change.detail.splitlines())
    if has_diff and review.does and change.summary not in review.does:  # Unlike its diff, its summary is public.
        mark_text("quotation", review.does, review.landed or review.service)
    name = change.reference if change.kind == "flag" else format_change_reference(change.reference)
    subject = f"{name} by {change.author}" if change.author else name
    if change.call and not change.call.name:  # Without a recorded call, it has neither an ID nor a known author.
        subject = f"of {review.landed or review.service}"
    what = f"{change.kind.capitalize()} {subject} at {change.at:%H:%M} UTC: {review.reason}"
    return Clue("changes", what, review.strength, change.at.timestamp(), is_hint=review.blamed and not review.is_linked)


def _is_memory_of_failures(candidate: Candidate, errors_began: float) -> bool:
    """Return whether memory grew with the errors. A leak grows first, and requests fail when it nears a limit."""
    if candidate.fault != "memory_leak" or candidate.deviation is None or candidate.deviation.capacity is not None:
        return False
    return errors_began <= candidate.onset + SIMULTANEOUS_SECONDS


def _share_callers(one: ServiceName, other: ServiceName, graph: CallGraph) -> bool:
    """Return whether a request may pass through both services. Without any known call, it may."""
    if not graph.callees:
        return True
    return not {one, *graph.dependents(one)}.isdisjoint({other, *graph.dependents(other)})


def _share_explained_by(
    blamed: JudgedRelease, candidate: Candidate, suspected: Mapping[ServiceName, JudgedRelease]
) -> float:
    if candidate.fault == "bad_deploy" and (rival := suspected.get(candidate.service)):
        return (1.0 - rival.support / blamed.support) / (1.0 - RIVAL)
    # A coincidence in time explains symptoms, but not a fault that has evidence of its own.
    if candidate.fault not in ("unknown", "slow_instance") and candidate.fault_strength > SUPPORTING:
        return blamed.difference
    return min(1.0, blamed.support / _FULL_RELEASE_SUPPORT)
