"""Decides whether a rollout introduced a defect, in which case a rollback fixes it."""

from dataclasses import dataclass
from datetime import datetime, timedelta

from ...domain.cluster import Container, Template, Workload, quantity
from ...domain.cluster.revisions import Revision, history, same_release
from ..defects.finding import Finding, anything
from ..first_symptoms import is_clearly_after
from .apps import App
from .view import Cluster

_SOON = timedelta(minutes=10)
"""A defect is attributed to a rollout if it appears within this time. Later defects may have other causes."""
_RECENT = timedelta(hours=6)
"""If a defect's start time is unknown, a rollout is blamed only if it happened within this period."""

_Release = list[Revision]
"""A revision, followed by those that only restarted its pods."""


@dataclass(frozen=True, slots=True)
class BadRollout:
    """The revision that introduced a defect, and the revision to roll back to.

    Attributes:
        later: The revisions that were rolled out after the problem began, and that a rollback undoes too.
    """

    bad: Revision
    good: Revision
    later: tuple[Revision, ...]


def introduced_by(finding: Finding, cluster: Cluster) -> BadRollout | None:
    """Return the rollout that introduced a defect, or None if a rollback would not help."""
    app, aspect = finding.app, finding.aspect
    if app is None or aspect is None or not isinstance(app.owner, Workload):
        return None
    releases = _releases(history(app.owner, app.stored))
    responses, symptom = _responses(releases, app, cluster)
    timely = releases[: len(releases) - len(responses)]
    if len(timely) < 2:
        return None
    *earlier, release = timely
    target = _target(finding, app, _revisions(earlier), _revisions([release, *responses]))
    if target is None:
        return None
    is_serving = any(pod.ready and pod.is_active and target.made(pod) for pod in app.pods)
    before, after = (Template.model_validate(each.template) for each in (target, release[0]))
    if aspect is not anything and aspect(before) == aspect(after):
        return None
    if aspect is anything and _is_cleared(release, before, after, is_serving, app, cluster):
        return None
    if (is_serving and not app.owner.rolled_out) or _is_timely(_began(release[0], target), finding, symptom, cluster):
        return BadRollout(release[0], target, tuple(each[0] for each in responses))
    return None


def _releases(revisions: list[Revision]) -> list[_Release]:
    releases: list[_Release] = []
    for revision in revisions:
        if releases and same_release(releases[-1][0].template, revision.template):
            releases[-1].append(revision)
        else:
            releases.append([revision])
    return releases


def _revisions(releases: list[_Release]) -> list[Revision]:
    return [revision for release in releases for revision in release]


def _responses(releases: list[_Release], app: App, cluster: Cluster) -> tuple[list[_Release], float | None]:
    """Return the last releases if they began clearly after the first symptoms, and when those symptoms began."""
    first, symptom = len(releases), None
    while first > 1:
        began = _began(releases[first - 1][0], releases[first - 2][-1]).timestamp()
        if (earlier := _symptom_before(began, app, cluster)) is None:
            break
        first, symptom = first - 1, earlier
    return releases[first:], symptom


def _symptom_before(at: float, app: App, cluster: Cluster) -> float | None:
    """Return when a workload's problem began, if that was clearly before a time."""
    unavailable = app.owner.status.condition("Available", "False")
    down = [unavailable.last_transition_time.timestamp()] if unavailable and unavailable.last_transition_time else []
    times = [each for each in down if is_clearly_after(at, each)]
    return min(filter(None, (*times, cluster.first_symptoms.before(at, [app.service]))), default=None)


def _began(revision: Revision, preceding: Revision) -> datetime:
    """Return when a revision was rolled out. A rollback reuses an older object, so its creation is no guide then."""
    stored = revision.stored
    return stored.created if stored.created >= preceding.stored.created else stored.written


def _target(finding: Finding, app: App, earlier: list[Revision], suspects: list[Revision]) -> Revision | None:
    """Return the revision to roll back to, or None if the pods of earlier revisions fail too."""
    if not all(any(each.made(trouble.pod) for each in suspects) for trouble in finding.explains):
        return None
    old = [pod for pod in app.pods if pod.is_active and not any(each.made(pod) for each in suspects)]
    serving = [each for each in earlier if any(pod.ready and each.made(pod) for pod in old)]
    return None if old and not serving else (serving or earlier)[-1]


def _is_timely(began: datetime, finding: Finding, symptom: float | None, cluster: Cluster) -> bool:
    """Return whether the problem began soon after a rollout. A later rollout resets the times in the pods' status."""
    if symptom is not None:
        return symptom - began.timestamp() < _SOON.total_seconds()
    return finding.since - began < _SOON if finding.is_dated else cluster.now - began < _RECENT


def _is_cleared(release: _Release, old: Template, new: Template, is_stuck: bool, app: App, cluster: Cluster) -> bool:
    """Return whether a release can be ruled out as the cause of a failure when timing is the only link between them."""
    troubled = {trouble.pod.owner for trouble in cluster.troubles if trouble.app is app}
    works = any(pod.ready and pod.owner not in troubled and each.made(pod) for each in release for pod in app.pods)
    # A restart loads changed ConfigMaps and Secrets, so it is a change of its own.
    was_restarted = len(release) > 1 and not is_stuck
    before, after = old.spec.every, new.spec.every
    pairs = [pair for pair in zip(before, after, strict=False) if pair[0] != pair[1]]
    got_more = len(before) == len(after) and bool(pairs) and all(_only_got_more(*pair) for pair in pairs)
    return works or was_restarted or got_more


def _only_got_more(old: Container, new: Container) -> bool:
    limits = old.resources.limits
    is_raised = all(quantity(limit) >= quantity(limits.get(name, "1E")) for name, limit in new.resources.limits.items())
    return is_raised and old == new.model_copy(update={"resources": old.resources})
