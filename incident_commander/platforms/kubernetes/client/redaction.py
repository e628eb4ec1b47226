"""Removes secrets from the state of a cluster, so that it can be stored, exported and shown."""

import re
from collections import defaultdict
from collections.abc import Callable, Hashable
from dataclasses import replace
from functools import cache, partial
from typing import Any

from pydantic import ValidationError

from incident_commander.core.base import JsonObject
from incident_commander.core.kubernetes import (
    ClusterState,
    Container,
    ContainerProbe,
    Job,
    KubernetesEvent,
    ManagedObject,
    Manager,
    Metadata,
    Object,
    Part,
    Pod,
    PodTemplate,
    StoredRevision,
    Workload,
    map_workload_to_service,
)
from incident_commander.core.kubernetes.pods import Variable
from incident_commander.core.kubernetes.revisions import RESTARTED, add_restart_annotation, hash_pod_template
from incident_commander.core.kubernetes.workloads import RevisionData, WorkloadSpec
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.core.privacy.variables import extract_public_value, is_setting

from ..changes.fields import APPLIED, summarise_last_applied
from .variables import Redactor, Redactors

__all__ = ["Redactor", "Redactors", "is_setting", "redact_cluster_state"]


_VARIANT = "incident-commander/variant"
"""An annotation that distinguishes pod templates of a workload that would be identical after redaction."""
_READ_ANNOTATIONS = re.compile(
    rf"{re.escape(RESTARTED)}|kubectl\.kubernetes\.io/default-container|deployment\.kubernetes\.io/revision(-history)?"
    r"|storageclass\.(beta\.)?kubernetes\.io/is-default-class|volume\.kubernetes\.io/selected-node"
    r"|argocd\.argoproj\.io/(tracking-id|instance)|meta\.helm\.sh/release-name(space)?"
    r"|(kustomize|helm)\.toolkit\.fluxcd\.io/(name|namespace|revision)|org\.opencontainers\.image\.revision"
    r"|rollout\.argoproj\.io/revision(-history)?|eks\.amazonaws\.com/role-arn|karpenter\.sh/do-not-disrupt"
    r"|cluster-autoscaler\.kubernetes\.io/safe-to-evict|downscaler/original-replicas|vpaUpdates"
    rf"|{APPLIED}"
)
_HEALTH_CHECK_PATH = "alb.ingress.kubernetes.io/healthcheck-path"
_WITH_MESSAGES = (
    "status", "conditions", "container_statuses", "init_container_statuses",
    "state", "last_state", "waiting", "terminated",
)  # fmt: skip
"""The names of the nested fields of an object that can contain messages."""


def redact_cluster_state(state: ClusterState) -> ClusterState:
    """Return a copy of a cluster's state with secrets removed from its environment variables and messages.

    The value of an environment variable is kept only if it is a harmless setting or an address. Unused annotations are
    dropped, and pod templates keep only the fields that their models declare. If a variable has several secret values
    within a workload, the placeholders are numbered. The numbers reveal nothing about the values. The function is
    idempotent.
    """
    redaction = _Redaction(state)
    return replace(state, objects={kind: list(map(redaction.of, found)) for kind, found in state.objects.items()})


class _Redaction:
    def __init__(self, state: ClusterState) -> None:
        self._state = state
        self._texts = cache(Redactors(state))
        self._numbers: defaultdict[Hashable, dict[str, int]] = defaultdict(dict)
        self._variables: dict[tuple[str, int], tuple[object, tuple[Variable, ...]]] = {}
        """A cache of redacted variables, keyed by scope and by the `id()` of the originals.

        The originals are stored too, so that Python cannot reuse their `id()` for other objects.
        """

    def of(self, found: Object) -> Object:
        state, owner = self._state, found.owner
        if isinstance(found, KubernetesEvent):
            service = state.service_named(found.involved_object)
        elif isinstance(found, StoredRevision) and owner is not None:
            service = map_workload_to_service(state.names, found.namespace, owner.name)
        else:
            service = state.service(found)
        scope = f"{found.namespace}/{service}"
        found = _with_messages(found, partial(self._texts, service))
        if isinstance(found, Pod):
            return self._template(found, scope)
        metadata = _metadata(found.metadata)
        if found.namespace in state.change_limits.namespaces and (applied := summarise_last_applied(found)):
            metadata = _replace_fields(metadata, annotations={**metadata.annotations, APPLIED: redact_secrets(applied)})
        changes: dict[str, object] = {"metadata": metadata}
        if isinstance(found, ManagedObject):
            managers = tuple(map(_manager, found.metadata.managed_fields))
            changes["metadata"] = _replace_fields(metadata, managed_fields=managers)
        if isinstance(found, Job):
            changes["spec"] = _replace_fields(found.spec, template=self._template(found.spec.template, scope))
        if isinstance(found, Workload | StoredRevision):
            changes["spec"] = self._spec(found.spec, scope)
        if isinstance(found, StoredRevision) and found.data:
            changes["data"] = self._data(found.data, scope)
        return _replace_fields(found, **changes)

    def _data(self, data: JsonObject, scope: str) -> JsonObject | None:
        try:
            return {"spec": {"template": self._spec(RevisionData.model_validate(data).spec, scope).template}}
        except ValidationError:
            return None  # Other controllers store what they like.

    def _spec(self, spec: WorkloadSpec, scope: str) -> WorkloadSpec:
        if not spec.template:
            return spec
        variant = self._number(scope, hash_pod_template(add_restart_annotation(spec.template, "")))
        pod = self._template(spec.pod, scope)
        metadata = _replace_fields(pod.metadata, annotations={**pod.metadata.annotations, _VARIANT: str(variant)})
        template = _replace_fields(pod, metadata=metadata).model_dump(mode="json", by_alias=True, exclude_defaults=True)
        # A copy would keep the cached `pod`, with its secrets.
        fields: dict[str, Any] = {name: getattr(spec, name) for name in WorkloadSpec.model_fields}
        fields["template"] = template
        return WorkloadSpec.model_construct(**fields)

    def _template[T: PodTemplate](self, pod: T, scope: str) -> T:
        containers = {
            name: tuple(self._container(each, scope) for each in getattr(pod.spec, name))
            for name in ("containers", "init_containers")
        }
        return pod.model_copy(
            update={"metadata": _metadata(pod.metadata), "spec": pod.spec.model_copy(update=containers)}
        )

    def _container(self, container: Container, scope: str) -> Container:
        probes = {f"{name}_probe": _probe(probe) for name, probe in container.probes.items()}
        key = scope, id(container.env)  # the pods of a workload share one tuple
        if key not in self._variables:
            self._variables[key] = container.env, tuple(self._variable(each, scope) for each in container.env)
        return container.model_copy(update={"env": self._variables[key][1], **probes})

    def _variable(self, variable: Variable, scope: str) -> Variable:
        value = variable.value and extract_public_value(variable.name, variable.value)
        if variable.value and not value:
            number = self._number((scope, variable.name), variable.value)
            value = HIDDEN if number == 1 else f"{HIDDEN} {number}"
        return _replace_fields(variable, value=value)

    def _number(self, scope: Hashable, value: str) -> int:
        seen = self._numbers[scope]
        return seen.setdefault(value, len(seen) + 1)


def _metadata[M: Metadata](metadata: M) -> M:
    kept = {key: redact_secrets(text) for key, text in metadata.annotations.items() if _READ_ANNOTATIONS.fullmatch(key)}
    if path := metadata.annotations.get(_HEALTH_CHECK_PATH):
        kept[_HEALTH_CHECK_PATH] = _hide_query(path)
    return _replace_fields(metadata, annotations=kept)


def _hide_query(path: str) -> str:
    return f"{path.partition('?')[0]}?{HIDDEN}" if "?" in path else path


def _manager(manager: Manager) -> Manager:
    """Remove a field manager's list of managed fields, recording only whether it manages the pod template."""
    spec = manager.fields_v1.get("f:spec")
    wrote_template = isinstance(spec, dict) and "f:template" in spec
    return _replace_fields(manager, fields_v1={"f:spec": {"f:template": {}}} if wrote_template else {})


def _probe(probe: ContainerProbe) -> ContainerProbe:
    if probe.http_get is None or "?" not in probe.http_get.path:
        return probe
    return _replace_fields(probe, http_get=_replace_fields(probe.http_get, path=_hide_query(probe.http_get.path)))


def _with_messages[P: Part](part: P, redact: Callable[[str], str]) -> P:
    fields = vars(part)
    changes: dict[str, object] = {"message": redact(fields["message"])} if fields.get("message") else {}
    for name in _WITH_MESSAGES:
        inner = fields.get(name)
        if inner and isinstance(inner, tuple):
            changes[name] = tuple(_with_messages(each, redact) for each in inner)
        elif inner and isinstance(inner, Part):
            changes[name] = _with_messages(inner, redact)
    return _replace_fields(part, **changes) if changes else part


def _replace_fields[P: Part](part: P, /, **fields: object) -> P:
    """Return a copy of the part with the given field values, or the part itself if nothing would change."""
    now = vars(part)
    for name, value in fields.items():
        if now[name] is not value and now[name] != value:
            return part.model_copy(update=fields)
    return part
