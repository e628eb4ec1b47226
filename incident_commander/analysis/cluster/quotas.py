"""Calculates the resources that a pod requests, and finds exhausted quotas."""

from ...domain.cluster import PodSpec, ResourceQuota, quantity
from .view import Cluster


def requested(spec: PodSpec) -> dict[str, float]:
    """Return the resources that the scheduler reserves for a pod.

    Init containers run one at a time, while sidecars run continuously. A request of the whole pod takes precedence.
    """
    total: dict[str, float] = {"pods": 1}
    alone: dict[str, float] = {}
    for container in spec.every:
        runs_alone = container in spec.init_containers and container.restart_policy != "Always"
        for name, text in (container.resources.limits | container.resources.requests).items():
            if runs_alone:
                alone[name] = max(alone.get(name, 0.0), quantity(text))
            else:
                total[name] = total.get(name, 0.0) + quantity(text)
    found = {name: max(total.get(name, 0.0), alone.get(name, 0.0)) for name in total | alone}
    return found | {name: quantity(text) for name, text in spec.resources.requests.items()}


def full_quota(cluster: Cluster, namespace: str, *resources: str, more: float = 1) -> tuple[ResourceQuota, str] | None:
    """Return the first quota that `more` extra units of any of `resources` would exceed, and that resource's name."""
    for quota in cluster.inside(ResourceQuota, namespace):
        for name, hard in quota.status.hard.items():
            is_meant = name.removeprefix("count/").rpartition("/")[2] in resources
            if is_meant and quantity(quota.status.used.get(name, "0")) + more > quantity(hard):
                return quota, name
    return None


def amount(resource: str, text: str) -> str:
    """Format an amount of a resource, for example `2 CPUs`, `250m of CPU` or `64Mi of memory`."""
    if resource != "cpu":
        return f"{text} of {resource}"
    return f"{text} of CPU" if text.endswith("m") else f"{text} CPU{'' if text == '1' else 's'}"


def usage(quota: ResourceQuota, resource: str) -> str:
    """Describe a quota's usage, for example `ResourceQuota team caps pods at 10, with 10 in use`."""
    used = quota.status.used.get(resource, "0")
    return f"ResourceQuota {quota.name} caps {resource} at {quota.status.hard[resource]}, with {used} in use"
