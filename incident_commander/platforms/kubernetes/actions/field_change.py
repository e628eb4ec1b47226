"""The operation that sets one listed field of an object."""

import asyncio
from datetime import UTC, datetime
from typing import Any

from incident_commander.core.base import JsonObject
from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes import ClusterState, Object
from incident_commander.core.kubernetes.kinds import KNOWN_KINDS
from incident_commander.fixes.journal import Impossible

from ..changes.fields import read_object_fields
from ..changes.options import find_field_option, list_field_options
from ..changes.values import UNSET, parse_field_text
from ..client.errors import KubeError
from ..client.redaction import redact_cluster_state
from ..defects.view import InspectedCluster
from .operation import KubernetesOperation, KubernetesTarget
from .templates import TemplateRollout

_NEEDED_KINDS = (
    "Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ControllerRevision", "CronJob", "Pod", "Service",
    "Ingress", "HorizontalPodAutoscaler", "ResourceQuota", "LimitRange", "Node",
)  # fmt: skip
"""The kinds of object from which the allowed values are derived."""


class ChangeField(KubernetesOperation[Any]):
    """Sets a field if it still has the value that the approver saw, and the live objects allow the new value."""

    def __init__(self, target: KubernetesTarget, kind: type[Object], path: str) -> None:
        super().__init__(target)
        self.kind = kind
        self._path = path

    def read(self, found: Object) -> tuple[JsonObject, str]:
        field = read_object_fields(found).get(self._path)
        return self._describe(field.text if field else UNSET)

    async def aim(self, found: Object, action: Action) -> tuple[JsonObject, str]:
        present, _ = self.read(found)
        if "current" not in action.arguments:
            raise Impossible(f"the plan does not include the current value of {self._path}")
        if present["text"] != action.arguments["current"]:
            raise Impossible(
                f"{self._path} of {self.target.id} has changed from {action.arguments['current']} "
                f"to {present['text']} since this fix was planned"
            )
        options = list_field_options(InspectedCluster(await self._fetch_state(found)), action.target)
        option = find_field_option(options, str(action.arguments["resource"]), self._path)
        value = str(action.arguments["value"])
        if refusal := option if isinstance(option, str) else option.explain_refusal(value):
            raise Impossible(refusal)
        return self._describe(value)

    async def fields(self, found: Object, value: JsonObject) -> JsonObject:
        field = read_object_fields(found).get(self._path)
        if field is None:
            raise Impossible(f"{self.target.id} no longer has the field {self._path}")
        text = str(value["text"])
        return {} if text == field.text else {field.pointer: parse_field_text(field.rule.type, text)}

    def _describe(self, text: str) -> tuple[JsonObject, str]:
        return {"text": text}, f"{self._path} {text}"

    async def _fetch_state(self, item: Object) -> ClusterState:
        """Read the object's namespace. A DaemonSet also serves the pods of the other namespaces."""
        kube = self.target.kube

        async def fetch(name: str) -> list[Object]:
            kind = KNOWN_KINDS[name]
            is_everywhere = (item.kind, name) == ("DaemonSet", "Pod")
            namespaces = (kube.cluster.namespaces or ("",)) if is_everywhere else (item.namespace,)
            objects: list[Object] = []
            try:
                for namespace in namespaces:
                    objects += (await kube.fetch_list(kind.type, kind.resource, namespace)).items
            except KubeError as error:
                if kind.is_namespaced or not error.denied:  # The role for the nodes is optional.
                    raise
            return objects

        objects = dict(zip(_NEEDED_KINDS, await asyncio.gather(*map(fetch, _NEEDED_KINDS)), strict=True))
        state = ClusterState(
            kube.name, datetime.now(UTC), objects, names=kube.cluster.names, change_limits=kube.cluster.change_limits
        )
        return await asyncio.to_thread(redact_cluster_state, state)


class ChangeTemplateField(ChangeField, TemplateRollout):
    """Sets a field of a pod template, which starts a rollout."""
