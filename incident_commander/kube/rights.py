"""The resources that are read, and the RBAC rules that name them."""

import json

from ..domain.base import JsonObject

READ = {
    "deployments": "apps/v1",
    "statefulsets": "apps/v1",
    "daemonsets": "apps/v1",
    "replicasets": "apps/v1",
    "controllerrevisions": "apps/v1",
    "pods": "v1",
    "events": "v1",
    "services": "v1",
    "nodes": "v1",
    "horizontalpodautoscalers": "autoscaling/v2",
    "ingresses": "networking.k8s.io/v1",
}
"""Their API versions. Secrets and config maps are never read."""
NOT_NAMESPACED = frozenset({"nodes"})
WORKLOADS = {"deployments": "Deployment", "statefulsets": "StatefulSet", "daemonsets": "DaemonSet"}


def api_version(resource: str) -> str:
    """The API version of a resource or subresource."""
    return READ[resource.partition("/")[0]]


def rule(resource: str, *verbs: str) -> JsonObject:
    """The rule of a role that grants these verbs."""
    return {"apiGroups": [api_version(resource).rpartition("/")[0]], "resources": [resource], "verbs": [*verbs]}


def rule_text(verb: str, resource: str) -> str:
    """A rule in one line that can be pasted into a role."""
    return json.dumps(rule(resource, verb))
