"""Says which commit to revert after a release has caused an incident, or else which range of commits to examine."""

import re
from itertools import chain

from incident_commander.core.diagnosis.findings import Hypothesis
from incident_commander.core.fixes.lasting import SuspectedRelease
from incident_commander.core.kubernetes import Workload
from incident_commander.core.telemetry import Change, GitOps, Observations, is_summary_reference

from .managers import convert_gitops_to_manager, describe_manager, find_gitops_owner

COMMIT = re.compile(r"[0-9a-f]{7,40}")
SHORT_HASH_LENGTH = 12
"""The number of characters of a commit hash that messages show."""
_RANDOM_ID = re.compile(r"(sha256:)?[0-9a-f]{8}[0-9a-f-]*", re.IGNORECASE)
_SAME_RELEASE_SECONDS = 600.0
"""A pipeline and a cluster may both report a release. Reports that are at most this far apart count as one."""
_UID_PREFIX_LENGTH = 7
"""The number of characters of a workload's UID with which the reference of its rollout ends."""
_MIGRATION_WARNING = "The release includes a database migration, so first check that the earlier code still works."


def describe_revert_step(cause: Hypothesis, telemetry: Observations) -> str:
    """Explain how to revert the release behind a cause in Git.

    Return an empty string if there is no such release, or if neither a GitOps tool nor a repository is known for it.
    """
    if cause.change is None:
        return ""
    reports = list_release_reports(cause, telemetry.changes)
    gitops = next((report.gitops for report in reports if report.gitops), None)
    gitops = gitops or _gitops_in_cluster(cause.change, telemetry)
    release = choose_release(reports)
    if gitops is None:
        return describe_revert(release, cause.service) if release else ""
    managed = describe_manager(convert_gitops_to_manager(gitops), cause.service)
    return f"{managed} {describe_revert(release or SuspectedRelease(), cause.service)}"


def describe_revert(release: SuspectedRelease, service: str) -> str:
    """Return a sentence that says what to revert or where to look for it, and a warning of any migration."""
    good, bad = _shorten_revision(release.good), _shorten_revision(release.bad)
    place = f" in {release.repository}" if release.repository else ""
    if release.to_revert:
        commit = _shorten_revision(release.to_revert)
        step = f"Revert commit {commit}{place}, which is the only change to {service} since the previous release."
    elif len(release.commits) > 1:
        step = f"Look for the cause among the {len(release.commits)} changes to {service} in {good}..{bad}{place}."
    elif good and bad:
        step = f"Look for the commit to revert in the range {good}..{bad}{place}."
    else:
        end = f", up to {bad}{place}" if bad else ""
        step = f"Look for the commit to revert among the changes to {service} since its previous release{end}."
    return f"{step} {_MIGRATION_WARNING}" if release.migrations else step


def list_release_reports(cause: Hypothesis, changes: tuple[Change, ...]) -> list[Change]:
    """Return all reports of the release behind a cause, beginning with those that the cause refers to."""
    deploys = [change for change in changes if change.kind == "deploy" and change.service == cause.service]
    exact = [deploy for deploy in deploys if deploy.reference == cause.change]
    exact = exact or [deploy for deploy in deploys if deploy.release and cause.change in deploy.release.commits]
    others = [deploy for deploy in deploys if deploy not in exact and _coincides(deploy, exact)]
    # If one source reports two releases at about that time, the reports of the others could be about either.
    sources = [deploy.source for deploy in (*exact[:1], *others)]
    return exact + others if len(set(sources)) == len(sources) else exact


def choose_release(reports: list[Change]) -> SuspectedRelease | None:
    """Return what a repository shows about a release, or else the revisions that its GitOps tool has applied."""
    if release := next((report.release for report in reports if report.release), None):
        return release
    gitops = next((report.gitops for report in reports if report.gitops), None)
    if gitops is None:
        return None
    bad = gitops.commit or gitops.built_from
    return SuspectedRelease(repository=gitops.repository, good=gitops.previous_commit, bad=bad)


def format_change_reference(reference: str) -> str:
    """Return a change's reference as a name for a sentence. A hash or a UUID is shortened, but a name is not."""
    if is_summary_reference(reference):
        return f'"{reference}"'
    return reference[:SHORT_HASH_LENGTH] if _RANDOM_ID.fullmatch(reference) else reference


def _shorten_revision(revision: str) -> str:
    return revision[:SHORT_HASH_LENGTH] if COMMIT.fullmatch(revision) else revision


def _coincides(deploy: Change, others: list[Change]) -> bool:
    return any(abs((deploy.at - other.at).total_seconds()) <= _SAME_RELEASE_SECONDS for other in others)


def _gitops_in_cluster(rollout: str, telemetry: Observations) -> GitOps | None:
    """Return the GitOps manager of the workload that a rollout's reference identifies."""
    uid_prefix = rollout.partition("-")[2]
    if not uid_prefix:
        return None
    for cluster in telemetry.clusters:
        for each in chain.from_iterable(cluster.objects.values()):
            if isinstance(each, Workload) and each.metadata.uid[:_UID_PREFIX_LENGTH] == uid_prefix:
                return find_gitops_owner(each)
    return None
