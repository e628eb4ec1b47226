"""Reads from `managedFields` which tool has set each field of an object, and gives patched fields back to it.

Helm 4 applies on the server, and fails if it would change a field that another manager owns. A patch always takes the
fields that it changes, even under the name `helm`. A second patch therefore edits only `managedFields`.
Flux needs that patch too, because a server-side apply never removes a field that another manager has added.
"""

import json
from typing import Any

from pydantic import AliasPath, Field

from incident_commander.core.base import JsonObject
from incident_commander.core.kubernetes.parts import ManagedObject, Manager

from ..changes.fields import FIELD_MANAGER, MARK

FieldPath = tuple[str, ...]
"""The keys that lead to a field in the format FieldsV1, such as `f:containers`, `k:{"name":"app"}` and `f:image`."""
REPLICAS = ("f:spec", "f:replicas")
HELM = "helm"
HELM_MANAGERS = (HELM, "helm-controller")
FLUX_MANAGERS = ("helm-controller", "kustomize-controller")
APPLIERS = (HELM, *FLUX_MANAGERS)
"""The field managers that get patched fields back, if they apply on the server."""
AWAITS_HELM = "incident-commander/awaits-helm"
"""An annotation that they get with the fields. No code has it, so its absence shows that they have applied since."""


class _Entry(Manager):
    operation: str = ""


class WholeObject(ManagedObject):
    """An object of any kind with its complete `spec`. It may contain secrets, so it is never stored."""

    api_kind: str = Field(alias="kind")
    spec: JsonObject = Field(default_factory=dict)
    entries: tuple[_Entry, ...] = Field((), validation_alias=AliasPath("metadata", "managedFields"))

    @property
    def applier(self) -> str:
        """The one of the `APPLIERS` that has applied the object last, or an empty string if none has."""
        entries = (entry for entry in self.entries if entry.manager in APPLIERS and entry.operation == "Apply")
        last = max(entries, key=lambda entry: entry.time or self.created, default=None)
        return last.manager if last else ""

    def read(self, path: FieldPath) -> object:
        """Return the value of a field, or None if it is not set."""
        return read_field({"metadata": {"annotations": self.metadata.annotations}, "spec": self.spec}, path)

    def list_applied(self, *managers: str) -> set[FieldPath]:
        """Return the fields that these managers own through a server-side apply."""
        appliers = (entry for entry in self.entries if entry.manager in managers and entry.operation == "Apply")
        return {path for entry in appliers for path in list_paths(entry.fields_v1)}


def list_paths(fields: dict[str, Any]) -> list[FieldPath]:
    """Return the path of each member of a set of fields."""
    return [(key, *rest) for key, inner in fields.items() for rest in list_paths(inner) or [()]]


def read_field(value: object, path: FieldPath) -> object:
    """Return the part of a JSON value that a path selects, or None if there is none."""
    for key in path:
        if key.startswith("f:"):
            value = value.get(key[2:]) if isinstance(value, dict) else None
        elif key.startswith("k:"):
            items = (item for item in value if isinstance(item, dict)) if isinstance(value, list) else ()
            # A manifest usually leaves out the protocol, which is part of the key of a port.
            value = next(
                (item for item in items if json.loads(key[2:]).items() <= ({"protocol": "TCP"} | item).items()), None
            )
    return value


def build_handover(before: WholeObject, now: WholeObject, *, returns_fields: bool) -> JsonObject:
    """Return the new value of each JSON pointer that must be set to give up our fields.

    The tool gets the fields that it owned `before` the fix, and those that the fix has added. Any other field is left
    without an owner, because the tool removes a field that it owns and that its code does not set.
    """
    mark, earlier = ("f:metadata", "f:annotations", f"f:{MARK}"), before.list_applied(before.applier)
    ours = {path for entry in now.entries if entry.manager == FIELD_MANAGER for path in list_paths(entry.fields_v1)}
    returned = {path for path in ours - {mark} if path in earlier or before.read(path) is None}
    # Owning the template itself holds no value, and still shows who started the rollout.
    kept = {mark, *(path[:2] for path in ours if path[:2] == ("f:spec", "f:template"))}
    changes: JsonObject = {"/metadata/resourceVersion": now.metadata.resource_version}
    for index, entry in enumerate(now.entries):
        pointer = f"/metadata/managedFields/{index}/fieldsV1"
        if entry.manager == FIELD_MANAGER:
            changes[pointer] = {} if entry.subresource else _build_field_set(kept)
        elif returns_fields and (entry.manager, entry.operation) == (before.applier, "Apply"):
            changes[pointer] = _build_field_set(now.list_applied(entry.manager) | returned)
    return changes


def _build_field_set(paths: set[FieldPath]) -> JsonObject:
    keys = {path[0] for path in paths if path}
    return {key: _build_field_set({path[1:] for path in paths if path[:1] == (key,)}) for key in keys}
