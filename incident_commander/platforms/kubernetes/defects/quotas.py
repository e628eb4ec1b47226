"""Calculates the resources that a pod requests, and finds exhausted quotas."""

from typing import NamedTuple

from incident_commander.core.kubernetes import PodSpec, ResourceQuota, parse_kubernetes_quantity

from .view import InspectedCluster


class FullQuota(NamedTuple):
    """A quota, and the name of the resource of which it has too little left."""

    quota: ResourceQuota
    resource: str


def compute_pod_requests(spec: PodSpec) -> dict[str, float]:
    """Return the resources that the scheduler reserves for a pod.

    Init containers run one at a time, while sidecars run continuously. A request of the whole pod takes precedence.
    """
    concurrent: dict[str, float] = {"pods": 1}
    largest_init: dict[str, float] = {}
    for container in spec.every:
        runs_alone = container in spec.init_containers and container.restart_policy != "Always"
        for name, text in (container.resources.limits | container.resources.requests).items():
            if runs_alone:
                largest_init[name] = max(largest_init.get(name, 0.0), parse_kubernetes_quantity(text))
            else:
                concurrent[name] = concurrent.get(name, 0.0) + parse_kubernetes_quantity(text)
    reserved = {name: max(concurrent.get(name, 0.0), largest_init.get(name, 0.0)) for name in concurrent | largest_init}
    return reserved | {name: parse_kubernetes_quantity(text) for name, text in spec.resources.requests.items()}


def find_full_quota(cluster: InspectedCluster, namespace: str, *resources: str, more: float = 1) -> FullQuota | None:
    """Return the first quota that `more` extra units of any of `resources` would exceed, and that resource's name."""
    for quota in cluster.inside(ResourceQuota, namespace):
        for name, hard in quota.status.hard.items():
            is_relevant = name.removeprefix("count/").rpartition("/")[2] in resources
            if is_relevant and parse_kubernetes_quantity(
                quota.status.used.get(name, "0")
            ) + more > parse_kubernetes_quantity(hard):
                return FullQuota(quota, name)
    return None


def format_resource_amount(resource: str, text: str) -> str:
    """Format an amount of a resource, for example `2 CPUs`, `250m of CPU` or `64Mi of memory`."""
    if resource != "cpu":
        return f"{text} of {resource}"
    if text.endswith("m"):
        return f"{text} of CPU"
    return "1 CPU" if text == "1" else f"{text} CPUs"


def describe_quota_usage(quota: ResourceQuota, resource: str) -> str:
    """Describe a quota's usage, for example `ResourceQuota team caps pods at 10, with 10 in use`."""
    used = quota.status.used.get(resource, "0")
    return f"ResourceQuota {quota.name} caps {resource} at {quota.status.hard[resource]}, with {used} in use"
