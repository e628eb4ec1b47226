"""Defines Kubernetes PersistentVolumes, PersistentVolumeClaims and StorageClasses."""

from pydantic import Field

from .parts import Object, ObjectReference, Part, ResourceRequirements, Selector
from .placement import NodeSelector


class Phase(Part):
    phase: str = ""


class ClaimSpec(Part):
    """The spec of a PersistentVolumeClaim.

    `storage_class_name` is None for the default class, and empty for no class.
    """

    access_modes: tuple[str, ...] = ()
    resources: ResourceRequirements = ResourceRequirements()
    selector: Selector | None = None
    storage_class_name: str | None = None
    volume_name: str = ""
    volume_mode: str = "Filesystem"


class PersistentVolumeClaim(Object):
    kind = "PersistentVolumeClaim"
    spec: ClaimSpec = ClaimSpec()
    status: Phase = Phase()


class VolumeAffinity(Part):
    required: NodeSelector | None = None


class PersistentVolumeSpec(Part):
    access_modes: tuple[str, ...] = ()
    capacity: dict[str, str] = Field(default_factory=dict)
    storage_class_name: str = ""
    volume_mode: str = "Filesystem"
    claim_ref: ObjectReference | None = None
    node_affinity: VolumeAffinity = VolumeAffinity()


class PersistentVolume(Object):
    kind = "PersistentVolume"
    spec: PersistentVolumeSpec = PersistentVolumeSpec()
    status: Phase = Phase()


class StorageClass(Object):
    kind = "StorageClass"
    provisioner: str = ""
    volume_binding_mode: str = "Immediate"
