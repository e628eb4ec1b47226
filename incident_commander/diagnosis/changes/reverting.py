"""Identifies the commit to revert when Argo CD or Flux manages the workload that caused an incident."""

import re
from itertools import chain

from incident_commander.core.diagnosis.findings import Hypothesis
from incident_commander.core.kubernetes import Workload
from incident_commander.core.telemetry import Change, GitOps, Observations

from .managers import convert_gitops_to_manager, describe_manager, find_gitops_owner

COMMIT = re.compile(r"[0-9a-f]{7,40}")
SHORT_HASH_LENGTH = 12
"""The number of characters of a commit hash that messages show."""
_SAME_RELEASE_SECONDS = 600.0
"""A pipeline and a cluster may both report a release. Reports that are at most this far apart count as one."""
_UID_PREFIX_LENGTH = 7
"""The number of characters of a workload's UID with which the reference of its rollout ends."""


def describe_revert_step(cause: Hypothesis, telemetry: Observations) -> str:
    """Explain how to revert the change behind a cause in Git.

    Return an empty string if there is no such change or Git does not manage it.
    """
    if cause.change is None:
        return ""
    reports = _reports_of_release(cause.change, cause.service, telemetry.changes)
    gitops = next((report.gitops for report in reports if report.gitops), None)
    gitops = gitops or _gitops_in_cluster(cause.change, telemetry)
    if gitops is None:
        return ""
    reported_commit = next((report.reference for report in reports if COMMIT.fullmatch(report.reference)), "")
    return describe_gitops_revert(gitops.updated({"built_from": gitops.built_from or reported_commit}), cause.service)


def describe_gitops_revert(gitops: GitOps, service: str) -> str:
    """Return two sentences that say which tool manages a service and what to revert."""
    managed = describe_manager(convert_gitops_to_manager(gitops), service)
    commit = gitops.commit[:SHORT_HASH_LENGTH]
    place = f" in {gitops.repository}" if gitops.repository else ""
    if commit and gitops.tool == "Argo CD":
        return f"{managed} Revert commit {commit}{place}."
    if commit:  # Flux moves on to later commits even if they change nothing that it manages
        return f"{managed} Revert commit {commit}, or the latest earlier commit that changed {service}."
    if gitops.built_from:
        return f"{managed} Revert commit {gitops.built_from[:SHORT_HASH_LENGTH]}, from which the release was built."
    return f"{managed} Revert the last commit that changed {service}."


def _reports_of_release(reference: str, service: str, changes: tuple[Change, ...]) -> list[Change]:
    """Return all reports of a release, beginning with those that have its reference."""
    deploys = [change for change in changes if change.kind == "deploy" and change.service == service]
    exact = [deploy for deploy in deploys if deploy.reference == reference]
    others = [deploy for deploy in deploys if deploy.reference != reference and _coincides(deploy, exact)]
    return exact + others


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
