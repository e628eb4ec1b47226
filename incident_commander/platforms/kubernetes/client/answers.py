"""Defines the list and status responses of the Kubernetes API. The objects are defined in `core/kubernetes`."""

from incident_commander.core.kubernetes import Metadata, Object, Part


class ObjectPage[T: Object](Part):
    metadata: Metadata
    items: list[T]


class ApiStatus(Part):
    message: str


class AccessDecision(Part):
    allowed: bool


class AccessReview(Part):
    status: AccessDecision


class GroupVersion(Part):
    group_version: str


class ApiGroup(Part):
    name: str
    versions: list[GroupVersion]
    """The preferred version comes first."""


class Groups(Part):
    groups: tuple[ApiGroup, ...] = ()


class ApiResource(Part):
    name: str
    namespaced: bool


class ApiResourceList(Part):
    resources: list[ApiResource]
