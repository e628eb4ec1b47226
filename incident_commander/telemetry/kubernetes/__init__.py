"""Reads Kubernetes clusters: states, events and container logs as logs, rollouts as changes, and the topology."""

from .source import KubernetesSource

__all__ = ["KubernetesSource"]
