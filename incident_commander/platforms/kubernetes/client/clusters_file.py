"""Loads the clusters file, which defines how to connect to each cluster, what to read and what may be changed."""

import re
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints, ValidationInfo, field_validator, model_validator

from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.base import ServiceName, Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile
from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.fixes.action_names import ClusterActionName
from incident_commander.core.kubernetes import KINDS, Kind, map_workload_to_service
from incident_commander.core.kubernetes.kinds import KNOWN_KINDS
from incident_commander.core.kubernetes.state import ChangeLimits
from incident_commander.platforms.errors import PlatformFileError

from .rights import OPERATORS

Namespace = Annotated[str, StringConstraints(pattern=r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$")]
ClusterName = Annotated[str, StringConstraints(pattern=r"^[\w.-]+$")]


class ClustersError(PlatformFileError):
    """The clusters file cannot be used. The message gives the file, line and key, and says what to do."""


class ClusterSettings(Value):
    """The settings of one cluster in the clusters file. See docs/reference/file-formats.md for the keys."""

    in_cluster: bool = False
    kubeconfig: Path | None = None
    context: str | None = None
    eks: str | None = None
    account: AwsAccount | None = None
    namespaces: tuple[Namespace, ...] = ()
    names: dict[str, str] = {}
    custom_resources: dict[str, Literal["Namespaced", "Cluster"]] = {}
    timeout_seconds: float = Field(default=20, gt=0)
    act_in: tuple[Namespace, ...] = ()
    actions: tuple[ClusterActionName, ...] = ("rollback", "restart", "scale_out")
    live: tuple[ClusterActionName, ...] = ()
    max_replicas: int = Field(default=ChangeLimits().max_replicas, ge=1)
    max_memory_mib: int = Field(default=ChangeLimits().max_memory_mib, ge=1)
    max_cpu_millicores: int = Field(default=ChangeLimits().max_cpu_millicores, ge=1)
    wait_seconds: float = Field(default=600, gt=0)

    @field_validator("kubeconfig")
    @classmethod
    def _from_the_files_folder(cls, path: Path | None, info: ValidationInfo) -> Path | None:
        return path and Path(info.context or ".") / path.expanduser()

    @field_validator("custom_resources", mode="before")
    @classmethod
    def _with_api_groups(cls, resources: object) -> object:
        for name in resources if isinstance(resources, dict) else ():
            if not re.fullmatch(r"[a-z0-9-]+(\.[a-z0-9-]+){2,}", name):
                raise ValueError(f"{name!r} is not a custom resource; copy the name from `kubectl get crd`, in quotes")
        return resources

    @model_validator(mode="after")
    def _consistent(self) -> Self:
        if sum(map(bool, (self.in_cluster, self.kubeconfig, self.eks))) != 1:
            raise ValueError("set exactly one of in_cluster, kubeconfig and eks")
        if bool(self.eks) != bool(self.account):
            raise ValueError('eks and account = { id = "...", region = "..." } must be set together')
        if self.context and not self.kubeconfig:
            raise ValueError("context requires kubeconfig; set kubeconfig, or remove context")
        if self.kubeconfig and self.act_in and not self.context:
            raise ValueError("set context, so that `kubectl config use-context` cannot send actions to another cluster")
        if self.namespaces and (unread := set(self.act_in) - set(self.namespaces)):
            raise ValueError(f"act_in includes {min(unread)!r}, which is not in namespaces; add it there")
        if unlisted := set(self.live) - set(self.actions):
            raise ValueError(f"live includes {min(unlisted)!r}, which is not in actions; add it there")
        if self.live and not self.act_in:
            raise ValueError("live has no effect without act_in; list the namespaces that may be changed")
        return self

    @property
    def operators(self) -> dict[str, bool]:
        """The custom resources that are read, and whether each one is namespaced."""
        return OPERATORS | {name: scope == "Namespaced" for name, scope in self.custom_resources.items()}

    @property
    def change_limits(self) -> ChangeLimits:
        """Where and within which bounds `change_object` may act."""
        bounds = self.model_dump(include=ChangeLimits.model_fields.keys() - {"namespaces"})
        is_named = any(find_action_class(name).sets_cluster_field for name in self.actions)
        return ChangeLimits(namespaces=self.act_in if is_named else (), **bounds)

    @property
    def kinds(self) -> dict[str, Kind]:
        """The built-in kinds of object that are read."""
        return KNOWN_KINDS if self.change_limits.namespaces else KINDS

    def service(self, namespace: str, workload: str) -> ServiceName:
        """Return a workload's service name, which is the workload name unless a pattern in `names` matches."""
        return map_workload_to_service(self.names, namespace, workload)


class _File(Value):
    clusters: dict[ClusterName, ClusterSettings] = Field(min_length=1)


def load_clusters(path: FileSource) -> dict[str, ClusterSettings]:
    """Read and validate a clusters file.

    Raises:
        ClustersError: The file is unreadable or invalid, or the official client is not installed.
    """
    if find_spec("kubernetes") is None:
        raise ClustersError("IC_KUBERNETES_FILE needs the Kubernetes client; install incident-commander[kubernetes]")
    file = TomlFile.read(path, ClustersError, setting="IC_KUBERNETES_FILE")
    return file.validate_as(_File, context=path.parent).clusters
