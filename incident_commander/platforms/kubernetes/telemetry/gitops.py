"""Finds the commit behind a rollout by reading Argo CD and Flux objects."""

import asyncio
import re
from collections.abc import Sequence
from datetime import datetime, timedelta

from pydantic import Field

from incident_commander.core.base import UtcDatetime
from incident_commander.core.kubernetes import Object
from incident_commander.core.kubernetes.parts import Part
from incident_commander.core.telemetry import Change, Gap, GitOps
from incident_commander.diagnosis.changes.reverting import COMMIT
from incident_commander.telemetry.repositories.revisions import find_deployed_revision

from ..client.client import Kube
from ..client.errors import KubeError

_ARGO_NAMESPACE = "argocd"
"""The default namespace of an Argo CD Application, used when an annotation does not specify a namespace."""
_SLACK, _HEALTH_CHECKS = timedelta(seconds=30), timedelta(minutes=10)
"""The tolerances for matching a rollout to a commit.

`_SLACK` is the maximum delay between an Argo CD sync and the creation of its ReplicaSet. `_HEALTH_CHECKS` is the
maximum delay between a rollout and Flux recording the result.
"""
_MAX_OWNERS = 50
_NAME = re.compile(r"(?:([a-z0-9-]{1,63})/)?([a-z0-9][a-z0-9.-]{0,252})")
_FULL_COMMIT = re.compile(r"(?<![0-9a-f])[0-9a-f]{40}$")
"""A pattern for the commit at the end of an Argo CD revision or of Flux's `main@sha1:...`.

It does not match chart versions or artifact digests.
"""
CREDENTIALS = re.compile(r"(?<=://)[^/]*@|\?.*")


class _Source(Part):
    url: str = Field(default="", alias="repoURL")
    path: str = ""


class _Sync(Part):
    """An entry of an Application's history, or the result of its latest sync."""

    revision: str = ""
    revisions: tuple[str, ...] = ()
    source: _Source = _Source()
    sources: tuple[_Source, ...] = ()
    deploy_started_at: UtcDatetime | None = None
    deployed_at: UtcDatetime | None = None


class _Operation(Part):
    started_at: UtcDatetime | None = None
    finished_at: UtcDatetime | None = None
    sync_result: _Sync = _Sync()


class _Entry(_Sync):
    """An entry in the history of Argo CD or Flux. The fields that this class adds are specific to Flux."""

    first_reconciled: UtcDatetime | None = None
    metadata: dict[str, str] = Field(default_factory=dict)


class _Status(Part):
    history: tuple[_Entry, ...] = ()
    operation_state: _Operation = _Operation()
    last_attempted_revision: str = ""
    last_applied_origin_revision: str = ""


class _Owner(Object):
    status: _Status = _Status()


async def add_gitops_commits(kube: Kube, changes: Sequence[Change]) -> tuple[list[Change], tuple[Gap, ...]]:
    """Add the commit to each rollout that Argo CD or Flux manages.

    No gap is reported if the Argo CD or Flux object does not exist or access to it is denied.
    """
    latest_first = (each.gitops for each in reversed(changes) if each.gitops)
    owners = list(dict.fromkeys((each.kind, each.name) for each in latest_first))[:_MAX_OWNERS]
    read = dict(zip(owners, await asyncio.gather(*(_read(kube, *each) for each in owners)), strict=True))
    found = []
    for change in changes:
        if gitops := change.gitops:
            built = find_deployed_revision(change)
            gitops = gitops.updated({"built_from": next(filter(COMMIT.fullmatch, built.names if built else ()), "")})
            if isinstance(owner := read.get((gitops.kind, gitops.name)), _Owner):
                gitops = (_add_argo_commit if gitops.tool == "Argo CD" else _add_flux_commit)(
                    gitops, owner.status, change.at
                )
        found.append(change.updated({"gitops": gitops}) if gitops else change)
    errors = {each.remedy: each for each in read.values() if isinstance(each, KubeError)}
    return found, tuple(Gap(signal="details", reason=each.reason, remedy=each.remedy) for each in errors.values())


async def fetch_gitops_object[T: Object](kube: Kube, model: type[T], kind: str, path: str) -> T | None:
    """Fetch an object of Argo CD or Flux. Return None if it does not exist or access is denied. Raises KubeError."""
    if (named := _NAME.fullmatch(path)) is None:
        return None
    try:
        return await kube.get(model, f"{kind.lower()}s", named[1] or _ARGO_NAMESPACE, named[2])
    except KubeError as error:
        if error.status not in (403, 404):
            raise
        return None


async def _read(kube: Kube, kind: str, path: str) -> _Owner | KubeError | None:
    """Fetch the object that records the commit. For a HelmRelease, that is the Kustomization that applies it."""
    try:
        owner = await fetch_gitops_object(kube, _Owner, kind, path)
    except KubeError as error:
        return error
    if owner is None or kind != "HelmRelease":
        return owner
    labels = owner.metadata.labels
    applied_by = (labels.get(f"kustomize.toolkit.fluxcd.io/{part}", "") for part in ("namespace", "name"))
    return await _read(kube, "Kustomization", "/".join(applied_by))


def _add_argo_commit(gitops: GitOps, status: _Status, at: datetime) -> GitOps:
    """Add the commit of the Argo CD sync during which the rollout began. A running sync is not yet in the history."""
    operation = status.operation_state
    syncs = [(operation.started_at, operation.finished_at or at, operation.sync_result)]
    syncs += [(each.deploy_started_at, each.deployed_at or at, each) for each in reversed(status.history)]
    for began, ended, sync in syncs:
        if began is not None and began <= at <= ended + _SLACK and (commits := _list_commits(sync)):
            commit, source = commits[0]
            repository = CREDENTIALS.sub("", source.url)
            earlier = [entry for entry in status.history if entry.deploy_started_at and entry.deploy_started_at < began]
            previous = _list_commits(earlier[-1]) if earlier else []
            # With several repositories, or after the source was changed, no range in one of them explains the sync.
            is_comparable = len(commits) == 1 and [old_source for _, old_source in previous] == [source]
            origin = {"previous_commit": previous[0][0], "folder": source.path} if is_comparable else {}
            return gitops.updated({"commit": commit, "repository": repository, **origin})
    return gitops


def _list_commits(sync: _Sync) -> list[tuple[str, _Source]]:
    """Return the commit of each source of a sync that is a Git repository."""
    revisions = ((sync.revision, sync.source), *zip(sync.revisions, sync.sources, strict=False))
    return [(revision, source) for revision, source in revisions if _FULL_COMMIT.fullmatch(revision)]


def _add_flux_commit(gitops: GitOps, status: _Status, at: datetime) -> GitOps:
    """Add the commit that Flux first applied around the time of the rollout. Fall back to Flux's latest commit."""
    near = [
        (abs(each.first_reconciled - at), each.metadata)
        for each in status.history
        if each.first_reconciled and -_HEALTH_CHECKS <= each.first_reconciled - at <= _HEALTH_CHECKS
    ]
    revisions = [status.last_attempted_revision, status.last_applied_origin_revision]
    if near:
        metadata = min(near, key=lambda each: each[0])[1]
        revisions = [metadata.get("revision", ""), metadata.get("originRevision", "")]
    commits = (found.group() for each in revisions if (found := _FULL_COMMIT.search(each)))
    return gitops.updated({"commit": next(commits, "")})
