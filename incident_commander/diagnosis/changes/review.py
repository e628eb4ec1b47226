"""Reviews whether a change may have caused a service's problem.

The change's service, timing and content must all match the problem. During planning, the agents use keywords to assess
the content. Some keywords show that a change is harmless, and others connect it to the exhausted resource.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.telemetry import Change, Observations

from ..observations import Observation
from ..vocabulary import build_word_set
from .effects import is_rollout
from .explanations import TOO_LITTLE_EVIDENCE
from .failed_rollouts import has_failed_at_start
from .in_effect import find_changed_services
from .problem import AssessedProblem
from .reverting import format_change_reference
from .scoring import MIN_BLAMED_SCORE, ChangeSuspicion
from .suspicion import find_change_by_elimination, rank_suspected_changes

_MAX_AGE_SECONDS = 1800.0
"""A change that is older than this at the onset of the problem is not suspected."""
_SUDDEN_SECONDS = 600.0
"""A change with no relevant keywords is blamed only for failures that began within this time after it."""
_SLACK_SECONDS = 60.0
"""A problem may appear to begin this long before its cause, because metrics are sampled."""
_MIN_STRENGTH = 0.3
"""The strength, in [0, 1], of a change whose score is just enough to blame it."""
_STRENGTH_PER_LOG_ODDS = 0.2
"""The strength that each further unit of a blamed change's score adds."""
_MAX_QUOTED_KEYWORDS = 3
_HARMLESS_WORDS = build_word_set(
    "docs doc readme typo comment comments copy copyright test tests lint format formatting css "
    "colour color style logo translation translations changelog ci rename imports docstring wording shutdown "
    "banner text label labels"
)
_FAULT_KEYWORDS: dict[FaultKind, frozenset[str]] = {
    "connection_pool_exhaustion": build_word_set(
        "pool connection connections conn conns getconn session sessions transaction transactions max_size maxconns"
        " timeout idle lease acquire release cursor"
    ),
    "memory_leak": build_word_set(
        "cache cached memo memoize buffer retain keep dict map list append global static history pool unbounded reuse"
        " collect accumulate queue session"
    ),
    "overload": build_word_set(
        "retry retries loop batch concurrency workers threads limit rate timeout ttl cache query queries index poll"
        " interval parallel replicas budget throttle backoff sample sampling level debug"
    ),
    "disk_full": build_word_set("log logging level debug verbose retention archive dump temp tmp rotate sample write"),
    "certificate_expiry": build_word_set("certificate cert tls ssl ca truststore"),
    "credential_compromise": build_word_set("secret token key credential password iam role policy auth"),
    "dependency_failure": build_word_set("endpoint url host provider client timeout upstream"),
}


@dataclass(frozen=True, slots=True)
class ChangeReview:
    """The assessment of one change as the cause of one service's problem.

    Attributes:
        reason: An explanation of why the change is or is not suspected.
        strength: For a blamed change, how well it fits, in [0, 1]. For any other change, 1 if it was deployed to this
            service and 0 otherwise.
        landed: The service in which the change took effect, or None if that is unknown.
        chain: The symptoms that a blamed change caused, earliest first.
        does: Its runtime effect, completing a sentence that begins with "It". This is empty if its content was not
            read.
        is_linked: Whether more than its time links a blamed change to the symptoms. If not, it is only a lead.
    """

    change: Change
    service: ServiceName
    blamed: bool
    reason: str
    strength: float = 0.0
    landed: ServiceName | None = None
    chain: tuple[Observation, ...] = ()
    does: str = ""
    is_linked: bool = True


def review_changes(
    telemetry: Observations, problem: AssessedProblem, names: frozenset[ServiceName]
) -> tuple[ChangeReview, ...]:
    """Assess whether each change caused the main suspect's problem. Return the most suspicious change first.

    Only the most likely change is blamed, and only if it is likely enough.
    """
    ranked = sorted(rank_suspected_changes(telemetry, problem, names), key=_rank)
    if only_candidate := find_change_by_elimination(ranked, problem):
        cause = only_candidate
        reason = cause.reason.removesuffix(f" {TOO_LITTLE_EVIDENCE}")
        reason += " No other recent change has any effect at run time."
    elif ranked and ranked[0].is_blamed:
        cause = ranked[0]
        reason = cause.reason
    else:
        return tuple(_unblamed_review(suspicion, problem, suspicion.reason) for suspicion in ranked)
    return (_blamed_review(cause, problem, reason), *_other_reviews(ranked, cause, problem))


def review_changes_by_words(
    changes: tuple[Change, ...],
    began: dict[ServiceName, float],
    names: frozenset[ServiceName],
    faults: Mapping[ServiceName, FaultKind],
) -> tuple[ChangeReview, ...]:
    """Return the blamed changes that belong to or mention an affected service, latest first.

    Args:
        began: The onset of each service's own problem, in seconds since the epoch.
        faults: Each service's kind of fault, if known. A change must relate to the resource that the fault exhausts.
    """
    reviews = []
    for change in sorted(changes, key=lambda change: change.at, reverse=True):
        affected = [service for service in find_changed_services(change, names) if service in began]
        for service in affected:
            reason = _why_blamed(change, service, fault=faults.get(service, "unknown"), onset=began[service])
            if reason:
                reviews.append(ChangeReview(change, service, blamed=True, reason=reason))
    return tuple(reviews)


def _rank(suspicion: ChangeSuspicion) -> tuple[int, float]:
    """Return a sort key that puts blamed changes first, highest score first.

    Among the remaining changes, those whose service is known come before flags and those whose service was inferred.
    """
    if suspicion.is_blamed:
        return 0, -suspicion.score
    if suspicion.applied.is_certain and suspicion.applied.change.kind != "flag":
        return 1, 0.0
    return 2, 0.0


def _blamed_review(cause: ChangeSuspicion, problem: AssessedProblem, reason: str) -> ChangeReview:
    applied = cause.applied
    margin = max(0.0, cause.score - MIN_BLAMED_SCORE)
    return ChangeReview(
        change=applied.change,
        service=problem.service,
        blamed=True,
        reason=reason,
        strength=min(1.0, _MIN_STRENGTH + _STRENGTH_PER_LOG_ODDS * margin),
        landed=applied.service or None,
        chain=cause.chain,
        does=cause.effect.description,
        is_linked=cause.is_linked,
    )


def _other_reviews(
    ranked: list[ChangeSuspicion], cause: ChangeSuspicion, problem: AssessedProblem
) -> Iterator[ChangeReview]:
    """Yield the reviews of all changes except the cause."""
    for suspicion in ranked:
        if suspicion is cause:
            continue
        reason = suspicion.reason
        if suspicion.is_blamed:
            reason += (
                f" However, {format_change_reference(cause.applied.change.reference)} explains the problem better."
            )
        yield _unblamed_review(suspicion, problem, reason)


def _unblamed_review(suspicion: ChangeSuspicion, problem: AssessedProblem, reason: str) -> ChangeReview:
    applied = suspicion.applied
    is_deployed_there = applied.is_certain and applied.service == problem.service
    return ChangeReview(
        change=applied.change,
        service=problem.service,
        blamed=False,
        reason=reason,
        strength=1.0 if is_deployed_there else 0.0,
        landed=applied.service or None,
        does=suspicion.effect.description,
    )


def _why_blamed(change: Change, service: ServiceName, fault: FaultKind, onset: float) -> str:
    """Return why a change is blamed, or an empty string if it is not.

    The text becomes part of the signed rollback plan.
    """
    age = onset - change.at.timestamp()
    if change.kind == "scaling" or not -_SLACK_SECONDS <= age <= _MAX_AGE_SECONDS:
        return ""
    if has_failed_at_start(change, onset):
        return change.failure
    # The words in the name of an object or an image, such as `test/docs:ci-7`, do not describe the change.
    has_generated_summary = is_rollout(change) or change.call is not None
    summary_words = set() if has_generated_summary else _words_in(change.summary)
    if summary_words & _HARMLESS_WORDS:
        return ""
    timing = f"the problem of {service} began {max(age, 0) / 60:.0f} min after it"
    keywords = sorted((summary_words | _words_in(change.detail)) & _FAULT_KEYWORDS.get(fault, frozenset()))
    if keywords:
        return f"{timing}, and it changes what fails ({', '.join(keywords[:_MAX_QUOTED_KEYWORDS])})"
    if fault in ("unknown", "bad_deploy") and age <= _SUDDEN_SECONDS:
        return timing
    return ""


def _words_in(text: str) -> set[str]:
    return set(re.findall(r"[a-z]+", text.lower()))
