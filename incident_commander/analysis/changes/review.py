"""Reviews whether a change may have caused a service's problem.

The change's service, timing and content must all match the problem. During planning, the agents use keywords to assess
the content. Some keywords show that a change is harmless, and others connect it to the exhausted resource.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from ...domain.base import ServiceName
from ...domain.findings import FaultKind
from ...domain.telemetry import Change, Observations
from ..call_graph import mentioned
from ..meaning.symptoms import Symptom
from ..vocabulary import word_set
from .effects import is_rollout
from .failed_rollouts import failed_at_start
from .reverting import revert_text
from .suspicion import GUILTY, TOO_LITTLE, Suspicion, Trouble, left_over, suspicions

SUSPECT_SECONDS = 1800.0
"""A change that is older than this at the onset of the problem is not suspected."""
_SUDDEN_SECONDS = 600.0
"""A change with no relevant keywords is blamed only for failures that began within this time after it."""
_SLACK_SECONDS = 60.0
_LEAST_STRENGTH, _STRENGTH_PER_NAT = 0.3, 0.2
"""The parameters that convert the score of a blamed change to a strength in [0, 1].

A change whose score is exactly `GUILTY` has `_LEAST_STRENGTH`. Each further unit of log-odds adds `_STRENGTH_PER_NAT`.
"""
_HARMLESS = word_set(
    "docs doc readme typo comment comments copy copyright test tests lint format formatting css "
    "colour color style logo translation translations changelog ci rename imports docstring wording shutdown "
    "banner text label labels"
)


_TOUCHES: dict[FaultKind, frozenset[str]] = {
    "connection_pool_exhaustion": word_set(
        "pool connection connections conn conns getconn session sessions transaction transactions max_size maxconns"
        " timeout idle lease acquire release cursor"
    ),
    "memory_leak": word_set(
        "cache cached memo memoize buffer retain keep dict map list append global static history pool unbounded reuse"
        " collect accumulate queue session"
    ),
    "overload": word_set(
        "retry retries loop batch concurrency workers threads limit rate timeout ttl cache query queries index poll"
        " interval parallel replicas budget throttle backoff sample sampling level debug"
    ),
    "disk_full": word_set("log logging level debug verbose retention archive dump temp tmp rotate sample write"),
    "certificate_expiry": word_set("certificate cert tls ssl ca truststore"),
    "credential_compromise": word_set("secret token key credential password iam role policy auth"),
    "dependency_failure": word_set("endpoint url host provider client timeout upstream"),
}


@dataclass(frozen=True, slots=True)
class Review:
    """The assessment of one change as the cause of one service's problem.

    Attributes:
        reason: An explanation of why the change is or is not suspected.
        strength: For a blamed change, how well it fits, in [0, 1]. For any other change, 1 if it was deployed to this
            service and 0 otherwise.
        landed: The service in which the change took effect, or None if that is unknown.
        chain: The symptoms that a blamed change caused, earliest first.
        does: Its runtime effect, completing a sentence that begins with "It". This is empty if its content was not
            read.
    """

    change: Change
    service: ServiceName
    blamed: bool
    reason: str
    strength: float = 0.0
    landed: ServiceName | None = None
    chain: tuple[Symptom, ...] = ()
    does: str = ""


def review_changes(observations: Observations, trouble: Trouble, names: frozenset[ServiceName]) -> tuple[Review, ...]:
    """Assess whether each change caused the main suspect's problem. Return the most suspicious change first.

    Only the most likely change is blamed, and only if it is likely enough.
    """
    suspected = suspicions(observations, trouble, names)
    last = left_over(suspected, trouble)
    ordered = sorted(suspected, key=lambda suspicion: (suspicion is not last, *_order(suspicion)))
    reviews: list[Review] = []
    for rank, suspicion in enumerate(ordered):
        blamed = rank == 0 and (suspicion.blamed or suspicion is last)
        reason = suspicion.reason
        if suspicion is last:
            reason = f"{reason.removesuffix(f' {TOO_LITTLE}')} No other recent change has any effect at run time."
        if not blamed and suspicion.blamed:
            reason += f" However, {ordered[0].applied.change.reference[:12]} explains the problem better."
        if blamed and (gitops := (suspicion.applied.by or suspicion.applied.change).gitops):
            reason += f" {revert_text(gitops, suspicion.applied.service)}"
        deployed_there = suspicion.applied.certain and suspicion.applied.service == trouble.service
        strength = min(1.0, _LEAST_STRENGTH + _STRENGTH_PER_NAT * max(0.0, suspicion.score - GUILTY))
        strength, chain = (strength, suspicion.chain) if blamed else (float(deployed_there), ())
        change, landed = suspicion.applied.change, suspicion.applied.service or None
        reviews.append(Review(change, trouble.service, blamed, reason, strength, landed, chain, suspicion.effect.what))
    return tuple(reviews)


def _order(suspicion: Suspicion) -> tuple[bool, float]:
    """Return a sort key that puts blamed changes first, highest score first.

    Among the remaining changes, a change whose service is known comes before a change whose service was inferred.
    """
    sure = suspicion.applied.certain and suspicion.applied.change.kind != "flag"
    return not suspicion.blamed, -suspicion.score if suspicion.blamed else -float(sure)


def review_by_words(
    changes: tuple[Change, ...],
    began: dict[ServiceName, float],
    names: frozenset[ServiceName],
    faults: Mapping[ServiceName, FaultKind],
) -> tuple[Review, ...]:
    """Return the blamed changes that belong to or mention an affected service, latest first.

    Args:
        began: The onset of each service's own problem, in seconds since the epoch.
        faults: Each service's kind of fault, if known. A change must relate to the resource that the fault exhausts.
    """
    return tuple(
        Review(change, service, True, reason)
        for change in sorted(changes, key=lambda c: c.at, reverse=True)
        for service in ((change.service,) if change.service is not None else mentioned(change.summary, names))
        if service in began and (reason := _why_blamed(change, service, faults.get(service, "unknown"), began[service]))
    )


def _why_blamed(change: Change, service: ServiceName, fault: FaultKind, onset: float) -> str:
    """Return why a change is blamed, or an empty string if it is not.

    The text becomes part of the signed rollback plan.
    """
    age = onset - change.at.timestamp()
    if change.kind == "scaling" or not -_SLACK_SECONDS <= age <= SUSPECT_SECONDS:
        return ""
    if failed_at_start(change, onset):
        return change.failure
    # The words in the name of an object or an image, such as `test/docs:ci-7`, do not describe the change.
    said = frozenset(re.findall(r"[a-z]+", "" if is_rollout(change) or change.call else change.summary.lower()))
    if said & _HARMLESS:
        return ""
    after = f"the problem of {service} began {max(age, 0) / 60:.0f} min after it"
    content = said | frozenset(re.findall(r"[a-z]+", change.detail.lower()))
    if touched := sorted(content & _TOUCHES.get(fault, frozenset())):
        return f"{after}, and it changes what fails ({', '.join(touched[:3])})"
    return after if fault in ("unknown", "bad_deploy") and age <= _SUDDEN_SECONDS else ""
