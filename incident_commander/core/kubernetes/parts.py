"""Defines the parts that all Kubernetes objects share: metadata, references, conditions and label selectors."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Annotated, ClassVar

from pydantic import BaseModel, ConfigDict, Field, ValidatorFunctionWrapHandler, WrapValidator
from pydantic.alias_generators import to_camel

from ..base import JsonObject, UtcDatetime

_MAX_SHARED_VALUES = 4096
"""The maximum number of distinct values that `build_sharing_validator` caches for one field.

The limit is higher than the number of workloads in a large cluster.
"""


def build_sharing_validator() -> WrapValidator:
    """Return a validator for a field that is the same in all pods of a workload.

    Equal values are parsed once and share one object.
    """
    known: dict[str, object] = {}

    def read(value: object, validate: ValidatorFunctionWrapHandler) -> object:
        key = repr(value)
        if (found := known.get(key)) is None:
            if len(known) >= _MAX_SHARED_VALUES:
                known.clear()
            found = known[key] = validate(value)
        return found

    return WrapValidator(read)


class Part(BaseModel):
    """The base class for parts of Kubernetes objects. Undeclared fields are dropped during parsing."""

    model_config = ConfigDict(
        frozen=True, alias_generator=to_camel, defer_build=True, hide_input_in_errors=True, coerce_numbers_to_str=True
    )


class ObjectReference(Part):
    kind: str = ""
    name: str = ""
    namespace: str = ""
    uid: str = ""
    controller: bool = False
    field_path: str = ""
    api_version: str = ""

    @property
    def qualified_kind(self) -> str:
        """The kind with its API group, such as `Rollout.argoproj.io`. The group of a built-in kind may be omitted."""
        group = self.api_version.rpartition("/")[0]
        return f"{self.kind}.{group}" if "." in group else self.kind


class Metadata(Part):
    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    generation: int = 0
    creation_timestamp: UtcDatetime | None = None
    deletion_timestamp: UtcDatetime | None = None
    labels: dict[str, str] = Field(default_factory=dict)
    annotations: dict[str, str] = Field(default_factory=dict)
    owner_references: Annotated[tuple[ObjectReference, ...], build_sharing_validator()] = ()
    finalizers: tuple[str, ...] = ()
    next: str = Field(default="", alias="continue")


class Manager(Part):
    """An entry of `managedFields`, which records who last wrote a set of fields and when."""

    manager: str = ""
    time: UtcDatetime | None = None
    subresource: str = ""
    fields_v1: JsonObject = Field(default_factory=dict)


class ManagedMetadata(Metadata):
    managed_fields: tuple[Manager, ...] = ()


class Object(Part):
    """A Kubernetes object. `kind` is its kind in the Kubernetes API, such as `Pod`."""

    kind: ClassVar[str] = ""
    metadata: Metadata

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def namespace(self) -> str:
        """The namespace of the object, or an empty string if it has none."""
        return self.metadata.namespace

    @property
    def path(self) -> str:
        """The object's namespace and name, written as `namespace/name`."""
        return f"{self.metadata.namespace}/{self.metadata.name}".lstrip("/")

    @property
    def qualified_kind(self) -> str:
        """The kind, with the API group if the object is a custom resource."""
        return self.kind

    @property
    def argument(self) -> str:
        """The argument that identifies the object in a kubectl command, such as `deployment/cart`."""
        return f"{self.qualified_kind.lower()}/{self.name}"

    @property
    def created(self) -> datetime:
        """The time at which the API server created the object."""
        return self.metadata.creation_timestamp or datetime.fromtimestamp(0, UTC)

    @property
    def owner(self) -> ObjectReference | None:
        """A reference to the controller that owns this object, if there is one."""
        return next((each for each in self.metadata.owner_references if each.controller), None)


class ManagedObject(Object):
    """A Kubernetes object with its `managedFields`, which show when it was last modified."""

    metadata: ManagedMetadata

    @property
    def written(self) -> datetime:
        """The time of the last change to the object, ignoring status updates. Falls back to the creation time."""
        writes = (each.time for each in self.metadata.managed_fields if each.time and each.subresource != "status")
        return max(writes, default=self.created)


class StatusCondition(Part):
    type: str
    status: str
    reason: str = ""
    message: str = ""
    last_transition_time: UtcDatetime | None = None


class StatusConditions(Part):
    conditions: tuple[StatusCondition, ...] = ()

    def condition(self, name: str, status: str) -> StatusCondition | None:
        """Return the condition with the given type and status, or None if there is none."""
        return next((each for each in self.conditions if each.type == name and each.status == status), None)


class Requirement(Part):
    """One expression of a label selector or a node selector term."""

    key: str
    operator: str
    values: tuple[str, ...] = ()

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether the labels satisfy this expression."""
        value = labels.get(self.key)
        if self.operator in ("Gt", "Lt"):
            if value is None or not all(each.isdecimal() for each in (value, *self.values)):
                return False
            return all(int(value) > int(n) if self.operator == "Gt" else int(value) < int(n) for n in self.values)
        found = value in self.values if self.operator in ("In", "NotIn") else value is not None
        return found == (self.operator in ("In", "Exists"))

    def __str__(self) -> str:
        values = ", ".join(self.values)
        return {
            "In": f"{self.key}={values}" if len(self.values) == 1 else f"{self.key} in ({values})",
            "NotIn": f"{self.key} notin ({values})",
            "DoesNotExist": f"!{self.key}",
            "Gt": f"{self.key}>{values}",
            "Lt": f"{self.key}<{values}",
        }.get(self.operator, self.key)


class Selector(Part):
    """A label selector. An empty selector matches everything."""

    match_labels: dict[str, str] = Field(default_factory=dict)
    match_expressions: tuple[Requirement, ...] = ()

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether this selector matches an object with the given labels."""
        return self.match_labels.items() <= labels.items() and all(e.matches(labels) for e in self.match_expressions)

    def __str__(self) -> str:
        pairs = (f"{key}={value}" for key, value in self.match_labels.items())
        return ",".join((*pairs, *map(str, self.match_expressions)))


class ResourceRequirements(Part):
    """A container's or claim's resource requests and limits, as Kubernetes quantities such as `500m` or `2Gi`."""

    limits: dict[str, str] = Field(default_factory=dict)
    requests: dict[str, str] = Field(default_factory=dict)
