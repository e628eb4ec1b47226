"""Decides whether a rollout introduced a defect, in which case a rollback fixes it."""

from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from incident_commander.core.kubernetes import Container, Pod, PodTemplate, Workload, parse_kubernetes_quantity
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.revisions import WorkloadRevision, is_same_release, list_workload_revisions
from incident_commander.core.texts.wording import join_with_and
from incident_commander.diagnosis.defects.detected import Aspect, DetectedDefect, select_whole_template
from incident_commander.diagnosis.first_symptoms import is_clearly_after

from .kubectl import format_object_command
from .safety import find_controlling_resource, format_describe_command
from .view import InspectedCluster

_MAX_DELAY_AFTER_ROLLOUT = timedelta(minutes=10)
"""A defect is attributed to a rollout if it appears within this time. Later defects may have other causes."""
_MAX_ROLLOUT_AGE = timedelta(hours=6)
"""If a defect's start time is unknown, a rollout is blamed only if it happened within this period."""

_UNLIMITED = "1E"
"""A quantity that is larger than any real limit."""

_Release = list[WorkloadRevision]
"""A revision, followed by those that only restarted its pods."""


@dataclass(frozen=True, slots=True)
class BadRollout:
    """The revision that introduced a defect, and the revision to roll back to.

    Attributes:
        later: The revisions that were rolled out after the problem began, and that a rollback undoes too.
    """

    bad: WorkloadRevision
    good: WorkloadRevision
    later: tuple[WorkloadRevision, ...]


def find_bad_rollout(defect: DetectedDefect, cluster: InspectedCluster) -> BadRollout | None:
    """Return the rollout that introduced a defect, or None if a rollback would not help."""
    app = defect.app
    if app is None or defect.aspect is None or not isinstance(app.owner, Workload):
        return None
    releases = _releases(list_workload_revisions(app.owner, app.stored))
    responses, first_symptom = _responses(releases, app, cluster)
    before_symptoms = releases[: len(releases) - len(responses)]
    if len(before_symptoms) < 2:
        return None
    *earlier, suspect = before_symptoms
    target = _target(defect, app, earlier=_revisions(earlier), suspects=_revisions([suspect, *responses]))
    if target is None or _is_ruled_out(suspect, target, defect.aspect, app, cluster):
        return None
    is_stuck = _is_serving(target, app) and not app.owner.rolled_out
    if is_stuck or _is_timely(_began(suspect[0], target), defect, first_symptom, cluster):
        return BadRollout(bad=suspect[0], good=target, later=tuple(release[0] for release in responses))
    return None


def add_rollback_fix(defect: DetectedDefect, app: App, rollout: BadRollout) -> DetectedDefect:
    """Return a defect whose fix is to undo the rollout that introduced it."""
    advice = _rollback_advice(app, rollout)
    if source := find_controlling_resource(app.owner):
        advice += f" Do this in {source.kind} {source.name}, which controls its pods."
    elif app.owner.metadata.labels.get("app.kubernetes.io/managed-by") == "Helm":
        advice += f" These numbers are the {app.owner.kind}'s revisions, not Helm's."
        advice += " If you use kubectl for this, add `--force-conflicts` to the next upgrade with Helm 4."
    connective = "Then" if defect.is_symptom else "Alternatively,"
    return replace(
        defect,
        rollout="" if source else rollout.bad.reference,
        fault="bad_deploy" if defect.fault == "service_down" else defect.fault,
        fix=f"{advice} {connective} {defect.fix[0].lower()}{defect.fix[1:]}",
        command=format_describe_command(source, app.namespace) if source else _rollback_command(app, rollout.good),
    )


def _rollback_advice(app: App, rollout: BadRollout) -> str:
    advice = f"Roll back {app.name} to revision {rollout.good.number}, because revision {rollout.bad.number} is faulty."
    later = [str(revision.number) for revision in rollout.later]
    if not later:
        return advice
    noun = "revisions" if len(later) > 1 else "revision"
    return f"{advice} This also undoes the later {noun} {join_with_and(later)}."


def _rollback_command(app: App, target: WorkloadRevision) -> str:
    undo = format_object_command(app.owner, "rollout undo", f"--to-revision={target.number}")
    if isinstance(app.owner, Workload) and app.owner.spec.paused:
        return f"{format_object_command(app.owner, 'rollout resume')} && {undo}"
    return undo


def _releases(revisions: list[WorkloadRevision]) -> list[_Release]:
    releases: list[_Release] = []
    for revision in revisions:
        if releases and is_same_release(releases[-1][0].template, revision.template):
            releases[-1].append(revision)
        else:
            releases.append([revision])
    return releases


def _revisions(releases: list[_Release]) -> list[WorkloadRevision]:
    return [revision for release in releases for revision in release]


def _responses(releases: list[_Release], app: App, cluster: InspectedCluster) -> tuple[list[_Release], float | None]:
    """Return the last releases if they began clearly after the first symptoms, and when those symptoms began."""
    first = len(releases)
    symptom = None
    while first > 1:
        began = _began(releases[first - 1][0], releases[first - 2][-1]).timestamp()
        if (earlier := _symptom_before(began, app, cluster)) is None:
            break
        first -= 1
        symptom = earlier
    return releases[first:], symptom


def _symptom_before(at: float, app: App, cluster: InspectedCluster) -> float | None:
    """Return when a workload's problem began, if that was clearly before a time."""
    times = [cluster.first_symptoms.before(at, [app.service])]
    unavailable = app.owner.status.condition("Available", "False")
    if unavailable and unavailable.last_transition_time:
        down_since = unavailable.last_transition_time.timestamp()
        if is_clearly_after(at, down_since):
            times.append(down_since)
    return min((time for time in times if time), default=None)


def _began(revision: WorkloadRevision, preceding: WorkloadRevision) -> datetime:
    """Return when a revision was rolled out. A rollback reuses an older object, so its creation is no guide then."""
    stored = revision.stored
    return stored.created if stored.created >= preceding.stored.created else stored.written


def _target(
    defect: DetectedDefect, app: App, *, earlier: list[WorkloadRevision], suspects: list[WorkloadRevision]
) -> WorkloadRevision | None:
    """Return the revision to roll back to, or None if the pods of earlier revisions fail too."""
    if not all(_is_made_by(failing.pod, suspects) for failing in defect.explains):
        return None
    old_pods = [pod for pod in app.pods if pod.is_active and not _is_made_by(pod, suspects)]
    if not old_pods:
        return earlier[-1]
    serving = [revision for revision in earlier if any(pod.ready and revision.made(pod) for pod in old_pods)]
    return serving[-1] if serving else None


def _is_made_by(pod: Pod, revisions: list[WorkloadRevision]) -> bool:
    return any(revision.made(pod) for revision in revisions)


def _is_serving(revision: WorkloadRevision, app: App) -> bool:
    return any(pod.ready and pod.is_active and revision.made(pod) for pod in app.pods)


def _is_timely(began: datetime, defect: DetectedDefect, symptom: float | None, cluster: InspectedCluster) -> bool:
    """Return whether the problem began soon after a rollout. A later rollout resets the times in the pods' status."""
    if symptom is not None:
        return symptom - began.timestamp() < _MAX_DELAY_AFTER_ROLLOUT.total_seconds()
    return (
        defect.since - began < _MAX_DELAY_AFTER_ROLLOUT if defect.is_dated else cluster.now - began < _MAX_ROLLOUT_AGE
    )


def _is_ruled_out(
    release: _Release, target: WorkloadRevision, aspect: Aspect, app: App, cluster: InspectedCluster
) -> bool:
    """Return whether a release cannot have caused a defect that depends on this aspect of the pod template."""
    before = PodTemplate.model_validate(target.template)
    after = PodTemplate.model_validate(release[0].template)
    if aspect is not select_whole_template:
        return aspect(before) == aspect(after)
    # Timing is the only link between the release and the failure, so look for evidence against it.
    # A restart loads changed ConfigMaps and Secrets, so it is a change of its own.
    was_restarted = len(release) > 1 and not _is_serving(target, app)
    return was_restarted or _has_working_pods(release, app, cluster) or _only_raises_limits(before, after)


def _has_working_pods(release: _Release, app: App, cluster: InspectedCluster) -> bool:
    failing_owners = {failing.pod.owner for failing in cluster.failing_pods if failing.app is app}
    return any(pod.ready and pod.owner not in failing_owners and _is_made_by(pod, release) for pod in app.pods)


def _only_raises_limits(before: PodTemplate, after: PodTemplate) -> bool:
    if len(before.spec.every) != len(after.spec.every):
        return False
    changed = [(old, new) for old, new in zip(before.spec.every, after.spec.every, strict=True) if old != new]
    return bool(changed) and all(_only_got_more(old, new) for old, new in changed)


def _only_got_more(old: Container, new: Container) -> bool:
    limits = old.resources.limits
    is_raised = all(
        parse_kubernetes_quantity(limit) >= parse_kubernetes_quantity(limits.get(name, _UNLIMITED))
        for name, limit in new.resources.limits.items()
    )
    return is_raised and old == new.model_copy(update={"resources": old.resources})
