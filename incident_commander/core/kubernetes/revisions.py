"""Reads the rollout history of a workload from its ReplicaSets or ControllerRevisions."""

import hashlib
import json
import re
from collections.abc import Iterable
from dataclasses import dataclass

from ..base import JsonObject
from .parts import Metadata
from .pods import Pod
from .workloads import RevisionData, StoredRevision, Workload

RESTARTED = "kubectl.kubernetes.io/restartedAt"
_NUMBERS = ("deployment.kubernetes.io/revision", "rollout.argoproj.io/revision")
_HASHES = ("pod-template-hash", "rollouts-pod-template-hash")


@dataclass(frozen=True, slots=True)
class WorkloadRevision:
    """One version of the pod template in a workload's rollout history.

    Attributes:
        reference: The ID that identifies the revision when it is reported as a change. It consists of the revision
            number and the start of the workload's UID.
    """

    number: int
    reference: str
    stored: StoredRevision

    @property
    def template(self) -> JsonObject:
        """The pod template as it appeared in the workload."""
        data = self.stored.data
        return plain((RevisionData.model_validate(data) if data else self.stored).spec.template)

    def made(self, pod: Pod) -> bool:
        """Return whether a pod of the workload was created from this revision."""
        labels = pod.metadata.labels
        mark = next((labels[key] for key in (*_HASHES, "controller-revision-hash") if labels.get(key)), None)
        return mark is not None and self.stored.metadata.name.endswith(mark)


def build_rollback_reference(first: str, last: str) -> str:
    """Return the reference with which a rollback undoes a revision and the later ones, up to the current one."""
    return first if first == last else f"{first}..{last}"


def parse_rollback_reference(reference: str) -> tuple[str, str]:
    """Return the first and the last revision that a rollback undoes. They are the same unless it undoes several."""
    several = re.fullmatch(r"(rev\d+-\S+)\.\.(rev\d+-\S+)", reference)
    return (several[1], several[2]) if several else (reference, reference)


def get_history_resource(resource: str) -> str:
    """Return the name of the API resource that stores the rollout history of this kind of workload."""
    return "replicasets" if resource == "deployments" else "controllerrevisions"


def list_workload_revisions(workload: Workload, stored: Iterable[StoredRevision]) -> list[WorkloadRevision]:
    """Return a workload's revisions, oldest first.

    If a rollback reused a ReplicaSet, that ReplicaSet appears once for each of its revision numbers.
    """
    uid = workload.metadata.uid
    own = (each for each in stored if each.owner is not None and each.owner.uid == uid)
    found = (WorkloadRevision(number, f"rev{number}-{uid[:7]}", each) for each in own for number in _numbers(each))
    return sorted(found, key=lambda revision: revision.number)


def plain(template: JsonObject) -> JsonObject:
    """Return a pod template without the fields that controllers add to their copy of it."""
    metadata = template.get("metadata")
    found: JsonObject = {key: value for key, value in metadata.items() if value} if isinstance(metadata, dict) else {}
    if isinstance(labels := found.get("labels"), dict):
        found["labels"] = {key: value for key, value in labels.items() if key not in _HASHES}
    return {"metadata": found, "spec": template.get("spec")}


def add_restart_annotation(template: JsonObject, at: str) -> JsonObject:
    """Return a pod template with the annotation that `kubectl rollout restart` sets.

    If `at` is empty, remove the annotation.
    """
    metadata = template.get("metadata")
    others = metadata if isinstance(metadata, dict) else {}
    annotations: JsonObject = {**Metadata.model_validate(others).annotations, RESTARTED: at}
    if not at:
        del annotations[RESTARTED]
    return plain({**template, "metadata": {**others, "annotations": annotations}})


def is_same_release(one: JsonObject, other: JsonObject) -> bool:
    """Return whether two pod templates are equal apart from the restart annotation."""
    return add_restart_annotation(one, "") == add_restart_annotation(other, "")


def hash_pod_template(template: JsonObject) -> str:
    """Return a hash of a pod template.

    The action journal stores this hash, because the template may contain secrets in environment variables.
    """
    return hashlib.sha256(json.dumps(plain(template), sort_keys=True).encode()).hexdigest()[:16]


def _numbers(stored: StoredRevision) -> list[int]:
    if stored.revision:
        return [stored.revision]
    annotations = stored.metadata.annotations
    written = (
        each for key in _NUMBERS for end in ("-history", "") for each in annotations.get(key + end, "").split(",")
    )
    return [int(each) for each in written if each.isdecimal()]
