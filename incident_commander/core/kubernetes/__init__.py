"""Defines typed Kubernetes objects and cluster snapshots. Only the fields that Incident Commander uses are declared."""

from .custom import Custom
from .kinds import KINDS, Kind
from .network import EndpointSlice, Ingress, NetworkPolicy, Service, ServicePort
from .parts import Condition, ManagedObject, Manager, Metadata, Object, Part, Reference, Selector
from .platform import Event, LimitRange, Namespace, Node, ResourceQuota, ServiceAccount, WebhookConfiguration
from .pods import Container, ContainerStatus, Pod, PodSpec, Probe, Template
from .quantities import quantity, quantity_text
from .state import PLATFORM, ClusterState, service_name
from .storage import Claim, PersistentVolume, StorageClass
from .workloads import (
    Autoscaler,
    DaemonSet,
    Deployment,
    DisruptionBudget,
    Job,
    ReplicaSet,
    StatefulSet,
    StoredRevision,
    Workload,
)

__all__ = [
    "KINDS", "PLATFORM",
    "Autoscaler", "Claim", "ClusterState", "Condition", "Container", "ContainerStatus", "Custom", "DaemonSet",
    "Deployment", "DisruptionBudget", "EndpointSlice",
    "Event", "Ingress", "Job", "Kind", "LimitRange", "ManagedObject", "Manager", "Metadata", "Namespace",
    "NetworkPolicy", "Node", "Object", "Part", "PersistentVolume", "Pod", "PodSpec", "Probe", "Reference", "ReplicaSet",
    "ResourceQuota", "Selector", "Service", "ServiceAccount", "ServicePort", "StatefulSet", "StorageClass",
    "StoredRevision", "Template", "WebhookConfiguration", "Workload", "quantity", "quantity_text", "service_name",
]  # fmt: skip
