"""Builds kubectl commands for a person to run. Every value is quoted for the shell."""

import json
import shlex
from collections.abc import Mapping

from incident_commander.core.kubernetes import Container, Object, Workload

from .apps import App


def kubectl(namespace: str, *arguments: str) -> str:
    """Return a kubectl command. If `namespace` is empty, the command has no `-n` option."""
    return shlex.join(("kubectl", *(("-n", namespace) if namespace else ()), *arguments))


def on(target: Object, verb: str, *arguments: str) -> str:
    """Return a command that acts on one object, such as `kubectl -n shop scale deployment/cart --replicas=1`."""
    return kubectl(target.namespace, *verb.split(), target.argument, *arguments)


def patch(target: Object, body: object, kind: str = "") -> str:
    """Return a command that patches an object. It uses a strategic merge unless `kind` is `merge` or `json`."""
    return on(target, "patch", *((f"--type={kind}",) if kind else ()), "-p", json.dumps(body, separators=(",", ":")))


def change(app: App, verb: str, *arguments: str) -> str:
    """Return a command that changes a workload.

    Jobs and standalone pods cannot be changed, so a `describe` command is returned for them instead.
    """
    return on(app.owner, verb, *arguments) if isinstance(app.owner, Workload) else on(app.owner, "describe")


def patch_pods(app: App, spec: Mapping[str, object]) -> str:
    """Return a command that patches a workload's pod spec."""
    is_mutable = isinstance(app.owner, Workload)
    return patch(app.owner, {"spec": {"template": {"spec": spec}}}) if is_mutable else on(app.owner, "describe")


def patch_container(app: App, container: Container, fields: Mapping[str, object]) -> str:
    """Return a command that patches one container in a workload's pod spec."""
    is_init = any(each.name == container.name for each in app.template.spec.init_containers)
    return patch_pods(app, {"initContainers" if is_init else "containers": [{"name": container.name, **fields}]})
