"""Identifies the commit to revert when Argo CD or Flux manages the workload that caused an incident."""

import re

from ...domain.cluster import Workload
from ...domain.findings import Hypothesis
from ...domain.telemetry import GitOps, Observations
from .managers import gitops_of, managed_text, manager_in

COMMIT = re.compile(r"[0-9a-f]{7,40}")
_SAME_RELEASE_SECONDS = 600.0


def revert_step(cause: Hypothesis, observations: Observations) -> str:
    """Explain how to revert the change behind a cause in Git.

    Return an empty string if there is no such change or Git does not manage it.
    """
    if cause.change is None:
        return ""
    own = [each for each in observations.changes if each.kind == "deploy" and each.service == cause.service]
    named = [each.at for each in own if each.reference == cause.change]
    # The pipeline and the cluster may both report the release.
    same = [each for each in own if any(abs((each.at - at).total_seconds()) <= _SAME_RELEASE_SECONDS for at in named)]
    same.sort(key=lambda each: each.reference != cause.change)
    gitops = next((each.gitops for each in same if each.gitops), None) or _in_cluster(cause.change, observations)
    if gitops is None:
        return ""
    reported = next((each.reference for each in same if COMMIT.fullmatch(each.reference)), "")
    return revert_text(gitops.updated({"built_from": gitops.built_from or reported}), cause.service)


def revert_text(gitops: GitOps, service: str) -> str:
    """Return two sentences that say which tool manages a service and what to revert."""
    managed = managed_text(manager_in(gitops), service)
    place = f" in {gitops.repository}" if gitops.repository else ""
    if gitops.commit and gitops.tool == "Argo CD":
        return f"{managed} Revert commit {gitops.commit[:12]}{place}."
    if gitops.commit:  # Flux moves on to later commits even if they change nothing that it manages
        return f"{managed} Revert commit {gitops.commit[:12]}, or the latest earlier commit that changed {service}."
    if gitops.built_from:
        return f"{managed} Revert commit {gitops.built_from[:12]}, from which the release was built."
    return f"{managed} Revert the last commit that changed {service}."


def _in_cluster(rollout: str, observations: Observations) -> GitOps | None:
    """Return the GitOps manager of a rollout's workload.

    The rollout's reference ends with a prefix of the workload's UID.
    """
    uid = rollout.partition("-")[2]
    workloads = (each for state in observations.clusters for found in state.objects.values() for each in found)
    own = (each for each in workloads if isinstance(each, Workload) and uid and each.metadata.uid[:7] == uid)
    return next(map(gitops_of, own), None)
