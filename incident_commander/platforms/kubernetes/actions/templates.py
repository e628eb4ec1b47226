"""Operations that start a rollout by changing a workload's pod template: roll back, restart, and raise memory."""

import math
import re
from datetime import UTC, datetime

from incident_commander.core.base import JsonObject
from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes import Pod, PodTemplate, StoredRevision, Workload
from incident_commander.core.kubernetes.revisions import (
    RESTARTED,
    WorkloadRevision,
    add_restart_annotation,
    get_history_resource,
    hash_pod_template,
    is_same_release,
    list_workload_revisions,
    parse_rollback_reference,
)
from incident_commander.fixes.journal import Headway, Impossible, Progress, get_numeric_argument, refuse_forward

from .operation import KubernetesOperation

_MIB = 2**20


class TemplateRollout(KubernetesOperation[Workload]):
    """The base class for operations that change a pod template."""

    kind = Workload

    def require_rolling(self, found: Workload) -> None:
        """Raise Impossible if changing the template would not replace any pods."""
        if found.spec.paused:
            raise Impossible(f"{self.target.id} is paused; resume it with `kubectl rollout resume` first")
        if obstacle := found.rollout_obstacle:
            raise Impossible(f"{self.target.id} {obstacle}, so no pod would be replaced")

    async def progress(self, found: Workload) -> Progress:
        progress = await super().progress(found)
        if progress.state != "done" or found.spec.pod_management_policy != "OrderedReady":
            return progress
        # See "Forced rollback" in Kubernetes' documentation of StatefulSets.
        stuck = [
            pod.metadata.name
            for pod in await self.target.fetch_selected(Pod, "pods", found)
            if pod.owner and pod.owner.uid == found.metadata.uid and pod.metadata.deletion_timestamp is None
            and not pod.ready and pod.metadata.labels.get("controller-revision-hash") != found.status.update_revision
        ]  # fmt: skip
        if not stuck:
            return progress
        command = f"kubectl -n {self.target.namespace} delete pod {' '.join(stuck)}"
        return Progress(
            state="failed", detail=f"a StatefulSet does not replace pods that are not ready; run `{command}`"
        )


class RollBack(TemplateRollout):
    """Restores the pod template that preceded the given revision, as `kubectl rollout undo` does."""

    def read(self, found: Workload) -> tuple[JsonObject, str]:
        return _describe_template(found.spec.template)

    async def aim(self, found: Workload, action: Action) -> tuple[JsonObject, str]:
        refuse_forward(action)
        self.require_rolling(found)
        revisions = await self._history(found)
        reference, newest = parse_rollback_reference(str(action.arguments["reference"]))
        release = self._find_revisions(revisions, reference)
        if not is_same_release(self._find_revisions(revisions, newest)[-1].template, found.spec.template):
            raise Impossible(f"{newest} is no longer the release of {self.target.id}; a person must decide")
        undone = (release[-1].template, found.spec.template)
        earlier = [
            each
            for each in revisions
            if each.number < release[-1].number
            and each not in release
            and not any(is_same_release(each.template, template) for template in undone)
        ]
        if not earlier:
            raise Impossible(f"{self.target.id} stores no release before {reference}; see its revisionHistoryLimit")
        # After two bad releases in a row, the one to restore is the one whose pods still serve.
        ready = [pod for pod in await self.target.fetch_selected(Pod, "pods", found) if pod.ready]
        serving = [each for each in earlier if any(map(each.made, ready))]
        return _describe_template((serving or earlier)[-1].template)

    async def fields(self, found: Workload, value: JsonObject) -> JsonObject:
        for each in await self._history(found):
            if hash_pod_template(each.template) == value["template"]:
                return {"template": each.template}
        raise Impossible(f"{self.target.id} no longer stores the revision to restore")

    def _find_revisions(self, revisions: list[WorkloadRevision], reference: str) -> list[WorkloadRevision]:
        if named := [each for each in revisions if _is_named(each, reference)]:
            return named
        known = ", ".join(each.reference for each in revisions) or "none"
        raise Impossible(f"{self.target.id} has no revision {reference!r}; its revisions are {known}")

    async def _history(self, found: Workload) -> list[WorkloadRevision]:
        return list_workload_revisions(
            found, await self.target.fetch_selected(StoredRevision, get_history_resource(self.target.resource), found)
        )


class Restart(TemplateRollout):
    """Replaces all pods, as `kubectl rollout restart` does. The operation is complete when the new pods are ready."""

    returns_fields = False  # Helm would remove the annotation, and thereby replace all pods again.

    def read(self, found: Workload) -> tuple[JsonObject, str]:
        at = found.template.metadata.annotations.get(RESTARTED, "")
        return _restart(found, at)

    async def aim(self, found: Workload, action: Action) -> tuple[JsonObject, str]:
        self.require_rolling(found)
        if not found.counts[0]:
            raise Impossible(f"{self.target.id} has 0 replicas, so there is nothing to restart")
        return _restart(found, datetime.now(UTC).isoformat())

    async def fields(self, found: Workload, value: JsonObject) -> JsonObject:
        return {"template": add_restart_annotation(found.spec.template, str(value["at"]))}

    async def progress(self, found: Workload) -> Progress:
        progress = await super().progress(found)
        if progress.state != "done" or found.rolled_out:
            return progress
        _, _, updated = found.counts
        return progress.updated({"state": "working", "headway": Headway(completed=updated)})


class RaiseMemory(TemplateRollout):
    """Multiplies the memory limit of the OOM-killed containers, or of the main container if none was OOM-killed."""

    def read(self, found: Workload) -> tuple[JsonObject, str]:
        return _limits(_bytes(found))

    async def aim(self, found: Workload, action: Action) -> tuple[JsonObject, str]:
        self.require_rolling(found)
        factor, limits = get_numeric_argument(action, "factor"), _bytes(found)
        if factor <= 1:
            raise Impossible(f"a factor of {factor:g} does not raise the limit")
        statuses = (each for pod in await self.target.fetch_selected(Pod, "pods", found) for each in pod.statuses)
        killed = {each.name for each in statuses if each.ended and each.ended.reason == "OOMKilled"}
        for name in sorted(killed or {found.template.main.name}):
            if name not in limits:
                raise Impossible(f"the template of {self.target.id} has no memory limit for container {name}")
            wanted, most = math.ceil(limits[name] * factor / _MIB), self.target.kube.cluster.max_memory_mib
            if wanted > most:
                raise Impossible(f"the limit of container {name} would be {wanted} MiB, but max_memory_mib is {most}")
            limits[name] = wanted * _MIB
        return _limits(limits)

    async def fields(self, found: Workload, value: JsonObject) -> JsonObject:
        spec, now = found.template.spec, _bytes(found)
        return {
            f"template/spec/{group}/{index}/resources/limits/memory": _quantity(wanted)
            for group, containers in (("containers", spec.containers), ("initContainers", spec.init_containers))
            for index, each in enumerate(containers)
            if isinstance(wanted := value.get(each.name), int) and wanted != now.get(each.name)
        }


def _is_named(revision: WorkloadRevision, reference: str) -> bool:
    """Return whether a reference identifies a revision by its change reference, number, image, tag or commit."""
    image = PodTemplate.model_validate(revision.template).main.image
    tag = image.partition("@")[0].rpartition(":")[2]
    commit = re.search(r"[0-9a-f]{7,40}$", tag)
    if (
        commit is not None
        and len(reference) >= 7
        and (reference.startswith(commit[0]) or commit[0].startswith(reference))
    ):
        return True
    return reference in (revision.reference, f"rev{revision.number}", image, tag)


def _describe_template(template: JsonObject) -> tuple[JsonObject, str]:
    images = ", ".join(dict.fromkeys(each.image for each in PodTemplate.model_validate(template).spec.every))
    return {"template": hash_pod_template(template)}, f"template {hash_pod_template(template)[:7]} ({images})"


def _restart(found: Workload, at: str) -> tuple[JsonObject, str]:
    return {
        "at": at,
        "release": hash_pod_template(add_restart_annotation(found.spec.template, "")),
    }, f"a restart at {at}" if at else "no restart"


def _bytes(found: Workload) -> dict[str, int]:
    from kubernetes.utils.quantity import parse_quantity

    limits = {each.name: each.resources.limits.get("memory") for each in found.template.spec.every}
    return {name: math.ceil(parse_quantity(limit)) for name, limit in limits.items() if limit}


def _limits(limits: dict[str, int]) -> tuple[JsonObject, str]:
    return {**limits}, ", ".join(f"{_quantity(limit)} for {name}" for name, limit in limits.items()) or "no limit"


def _quantity(size: int) -> str:
    return str(size) if size % _MIB else f"{size // _MIB}Mi"
