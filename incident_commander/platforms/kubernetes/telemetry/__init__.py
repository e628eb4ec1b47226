"""Reads Kubernetes clusters: their objects, the logs of containers, rollouts as changes, and the topology."""

from .source import KubernetesSource

__all__ = ["KubernetesSource"]
