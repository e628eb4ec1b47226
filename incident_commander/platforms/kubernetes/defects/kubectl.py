"""Builds kubectl commands for a person to run. Every value is quoted for the shell."""

import json
import shlex
from collections.abc import Mapping

from incident_commander.core.kubernetes import Container, Object, Workload
from incident_commander.core.kubernetes.apps import App


def format_kubectl(namespace: str, *arguments: str) -> str:
    """Return a kubectl command. If `namespace` is empty, the command has no `-n` option."""
    return shlex.join(("kubectl", *(("-n", namespace) if namespace else ()), *arguments))


def format_object_command(target: Object, verb: str, *arguments: str) -> str:
    """Return a command that acts on one object, such as `kubectl -n shop scale deployment/cart --replicas=1`."""
    return format_kubectl(target.namespace, *verb.split(), target.argument, *arguments)


def format_patch_command(target: Object, body: object, kind: str = "") -> str:
    """Return a command that patches an object. It uses a strategic merge unless `kind` is `merge` or `json`."""
    return format_object_command(
        target, "patch", *((f"--type={kind}",) if kind else ()), "-p", json.dumps(body, separators=(",", ":"))
    )


def format_workload_command(app: App, verb: str, *arguments: str) -> str:
    """Return a command that changes a workload.

    Jobs and standalone pods cannot be changed, so a `describe` command is returned for them instead.
    """
    return (
        format_object_command(app.owner, verb, *arguments)
        if isinstance(app.owner, Workload)
        else format_object_command(app.owner, "describe")
    )


def format_pod_patch(app: App, spec: Mapping[str, object]) -> str:
    """Return a command that patches a workload's pod spec."""
    is_mutable = isinstance(app.owner, Workload)
    return (
        format_patch_command(app.owner, {"spec": {"template": {"spec": spec}}})
        if is_mutable
        else format_object_command(app.owner, "describe")
    )


def format_container_patch(app: App, container: Container, fields: Mapping[str, object]) -> str:
    """Return a command that patches one container in a workload's pod spec."""
    is_init = any(each.name == container.name for each in app.template.spec.init_containers)
    return format_pod_patch(app, {"initContainers" if is_init else "containers": [{"name": container.name, **fields}]})
