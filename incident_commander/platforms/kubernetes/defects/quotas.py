"""Calculates the resources that a pod requests, and finds exhausted quotas."""

from typing import NamedTuple

from incident_commander.core.kubernetes import PodSpec, ResourceQuota, quantity

from .view import Cluster


class FullQuota(NamedTuple):
    """A quota, and the name of the resource of which it has too little left."""

    quota: ResourceQuota
    resource: str


def requested(spec: PodSpec) -> dict[str, float]:
    """Return the resources that the scheduler reserves for a pod.

    Init containers run one at a time, while sidecars run continuously. A request of the whole pod takes precedence.
    """
    concurrent: dict[str, float] = {"pods": 1}
    largest_init: dict[str, float] = {}
    for container in spec.every:
        runs_alone = container in spec.init_containers and container.restart_policy != "Always"
        for name, text in (container.resources.limits | container.resources.requests).items():
            if runs_alone:
                largest_init[name] = max(largest_init.get(name, 0.0), quantity(text))
            else:
                concurrent[name] = concurrent.get(name, 0.0) + quantity(text)
    reserved = {name: max(concurrent.get(name, 0.0), largest_init.get(name, 0.0)) for name in concurrent | largest_init}
    return reserved | {name: quantity(text) for name, text in spec.resources.requests.items()}


def full_quota(cluster: Cluster, namespace: str, *resources: str, more: float = 1) -> FullQuota | None:
    """Return the first quota that `more` extra units of any of `resources` would exceed, and that resource's name."""
    for quota in cluster.inside(ResourceQuota, namespace):
        for name, hard in quota.status.hard.items():
            is_relevant = name.removeprefix("count/").rpartition("/")[2] in resources
            if is_relevant and quantity(quota.status.used.get(name, "0")) + more > quantity(hard):
                return FullQuota(quota, name)
    return None


def amount(resource: str, text: str) -> str:
    """Format an amount of a resource, for example `2 CPUs`, `250m of CPU` or `64Mi of memory`."""
    if resource != "cpu":
        return f"{text} of {resource}"
    if text.endswith("m"):
        return f"{text} of CPU"
    return "1 CPU" if text == "1" else f"{text} CPUs"


def usage(quota: ResourceQuota, resource: str) -> str:
    """Describe a quota's usage, for example `ResourceQuota team caps pods at 10, with 10 in use`."""
    used = quota.status.used.get(resource, "0")
    return f"ResourceQuota {quota.name} caps {resource} at {quota.status.hard[resource]}, with {used} in use"
