"""Defines the list and status responses of the Kubernetes API. The objects are defined in `domain/cluster`."""

from typing import Generic, TypeVar

from incident_commander.core.kubernetes import Metadata, Object, Part

T = TypeVar("T", bound=Object)


class Page(Part, Generic[T]):
    metadata: Metadata
    items: list[T]


class Status(Part):
    message: str


class GroupVersion(Part):
    group_version: str


class Group(Part):
    name: str
    versions: list[GroupVersion]
    """The preferred version comes first."""


class Groups(Part):
    groups: tuple[Group, ...] = ()


class Resource(Part):
    name: str
    namespaced: bool


class Resources(Part):
    resources: list[Resource]
