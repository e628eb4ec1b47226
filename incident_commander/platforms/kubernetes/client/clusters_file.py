"""Loads the clusters file, which defines how to connect to each cluster, what to read and what may be changed."""

import re
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import ConfigDict, Field, SecretStr, StringConstraints, ValidationInfo, field_validator, model_validator

from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.base import ServiceName, Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile
from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.fixes.action_names import ClusterActionName
from incident_commander.core.fixes.live_actions import LiveOnlyFor, explain_missing_live
from incident_commander.core.kubernetes import KINDS, Kind, map_workload_to_service
from incident_commander.core.kubernetes.kinds import KNOWN_KINDS
from incident_commander.core.kubernetes.state import ChangeLimits
from incident_commander.platforms.errors import PlatformFileError

from .address import normalise_server_address
from .rights import OPERATORS
from .tls import decode_certificates, decode_private_key

Namespace = Annotated[str, StringConstraints(pattern=r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$")]
ClusterName = Annotated[str, StringConstraints(pattern=r"^[\w.-]+$")]

SERVER_KEYS = ("tls_server_name", "certificate_authority_data", "token", "client_certificate_data", "client_key_data")
"""The keys that say how to log in to the address in `server`."""


class ClustersError(PlatformFileError):
    """The clusters file cannot be used. The message gives the file, line and key, and says what to do."""


class ClusterSettings(Value):
    """The settings of one cluster in the clusters file. See docs/reference/file-formats.md for the keys."""

    model_config = ConfigDict(hide_input_in_errors=True)  # The input can contain a token.

    server: str | None = None
    tls_server_name: Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9.:-]{0,252}$")] | None = None
    certificate_authority_data: str | None = None
    token: SecretStr | None = None
    client_certificate_data: str | None = None
    client_key_data: SecretStr | None = None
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
    live_only_for: LiveOnlyFor = {}
    max_replicas: int = Field(default=ChangeLimits().max_replicas, ge=1)
    max_memory_mib: int = Field(default=ChangeLimits().max_memory_mib, ge=1)
    max_cpu_millicores: int = Field(default=ChangeLimits().max_cpu_millicores, ge=1)
    wait_seconds: float = Field(default=600, gt=0)

    @field_validator("server")
    @classmethod
    def _safe_to_contact(cls, address: str | None) -> str | None:
        return None if address is None else normalise_server_address(address)

    @field_validator("certificate_authority_data", "client_certificate_data")
    @classmethod
    def _with_certificates(cls, data: str | None) -> str | None:
        if data is not None:
            decode_certificates(data)
        return data

    @field_validator("client_key_data")
    @classmethod
    def _with_private_key(cls, data: SecretStr | None) -> SecretStr | None:
        if data is not None:
            decode_private_key(data.get_secret_value())
        return data

    @field_validator("token")
    @classmethod
    def _fit_for_a_header(cls, token: SecretStr | None) -> SecretStr | None:
        if token is not None and not re.fullmatch(r"[!-~]+", token.get_secret_value().strip()):
            raise ValueError("a token is one word of ASCII characters; copy it again, without line breaks")
        return token and SecretStr(token.get_secret_value().strip())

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
    def _with_one_login(self) -> Self:
        if sum(map(bool, (self.server, self.in_cluster, self.kubeconfig, self.eks))) != 1:
            raise ValueError("set exactly one of server, in_cluster, kubeconfig and eks")
        if not self.server and (unused := [key for key in SERVER_KEYS if getattr(self, key)]):
            raise ValueError(f"{unused[0]} requires server; set server, or remove {unused[0]}")
        if bool(self.client_certificate_data) != bool(self.client_key_data):
            raise ValueError("client_certificate_data and client_key_data must be set together")
        if self.server and not (self.token or self.client_key_data):
            raise ValueError("server requires credentials; set token, or client_certificate_data and client_key_data")
        return self

    @model_validator(mode="after")
    def _consistent(self) -> Self:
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

    def explain_not_live(self, action: str, service: ServiceName) -> str:
        """Name the line that would make an action real for a service, or return an empty string if it is."""
        return explain_missing_live(action, [service], self.live, self.live_only_for, "IC_KUBERNETES_FILE")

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
        raise ClustersError("clusters need the Kubernetes client; install incident-commander[kubernetes]")
    file = TomlFile.read(path, ClustersError, setting="IC_KUBERNETES_FILE")
    return file.validate_as(_File, context=path.parent).clusters
