"""Checks whether a memory limit, missing configuration, a bad command or a port conflict stops a container from
running.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime

from ....domain.cluster import Container, ContainerStatus, Pod, Template, quantity, quantity_text
from ....domain.texts.wording import counted, listed
from ...defects.finding import CERTAIN, POSSIBLE, PROBABLE, PROVEN, Finding, anything, of_pods
from ..contrast import healthy_pods, label_of
from ..kubectl import change, kubectl, on, patch_pods
from ..output import line_with, quote, quote_line, recent_output
from ..provisioning import ARCHITECTURE
from ..quotas import full_quota, usage
from ..troubles import SETTLED, Trouble, has_just_ended, keeps_ending
from ..view import Cluster

MISSING_SOURCE = re.compile(
    r'(?P<kind>secret|configmap)s? "(?P<name>[^"]+)" not found'
    r"|couldn't find key (?P<key>\S+) in (?P<holder>Secret|ConfigMap) \S+/(?P<of>[\w.-]+)"
    r"|references non-existent (?P<mounted>secret|config) key: (?P<item>\S+)",
    re.IGNORECASE,
)
_KILLED_AT_START = re.compile(r"OOM-killed|memory limit too low|cannot allocate memory|Minimum memory limit", re.I)
_IN_USE = re.compile(r"address (already )?in use|EADDRINUSE|port \d+ (was|is) already in use", re.IGNORECASE)
_NOT_EXECUTABLE = re.compile(r"exec format error", re.IGNORECASE)
_RUNTIME_PREAMBLE = re.compile(r"^.*unable to start container process: |: unknown$")
_OWN_EXCESS = re.compile(r"^(?!The node was low on).*exceed")
_NOT_STARTED = ("CreateContainerConfigError", "CreateContainerError", "RunContainerError", "PostStartHookError")
_LEAST_BYTES = 4 * 2**20
_SMALLEST_LIMIT_BYTES = 128 * 2**20
"""The smallest memory limit that a fix suggests."""


def container_cannot_run(cluster: Cluster) -> Iterator[Finding]:
    """Find containers that are OOM-killed, lack a Secret or ConfigMap, cannot start, or have a port conflict."""
    for trouble in cluster.troubles:
        for check in (_memory, _architecture, _configuration, _port_conflict):
            yield from check(trouble, cluster)
    yield from _evictions(cluster)


def lacks_any_memory(trouble: Trouble) -> bool:
    """Return whether a pod's memory limit is too small even for its sandbox. For example, `64m` means 0.064 bytes."""
    limit = trouble.pod.main.resources.limits.get("memory")
    return bool(limit and trouble.warnings) and 0 < quantity(limit or "") < _LEAST_BYTES


def _memory(trouble: Trouble, cluster: Cluster) -> Iterator[Finding]:
    if trouble.is_creating and (
        lacks_any_memory(trouble) or _KILLED_AT_START.search(trouble.warning("FailedCreatePodSandBox"))
    ):
        yield _out_of_memory(trouble, trouble.pod.main, "is OOM-killed before it can start", PROVEN)
    for container, status in trouble.containers:
        ended, waiting = status.ended, status.state.waiting
        if ended and ended.reason == "OOMKilled" and has_just_ended(status, cluster.now):
            restarts = f" and has restarted {counted(status.restart_count, 'time')}" if status.restart_count else ""
            certainty = PROVEN if keeps_ending(status, cluster.now) else PROBABLE
            yield _out_of_memory(trouble, container, f"was OOM-killed{restarts}", certainty)
        elif not status.ready and any(each and _KILLED_AT_START.search(each.message) for each in (ended, waiting)):
            yield _out_of_memory(trouble, container, "is OOM-killed before it can start", PROVEN)


def _out_of_memory(trouble: Trouble, container: Container, how: str, certainty: float) -> Finding:
    app, wanted = trouble.app, container.resources.limits.get("memory")
    applied = (each.resources.limits.get("memory") for each in trouble.pod.statuses if each.name == container.name)
    limit, of_pod = next(applied, None) or wanted, trouble.pod.spec.resources.limits.get("memory")
    what = f"{trouble.title(container)} {how}, because "
    if of_pod and not wanted:
        what += f"the containers of its pod need more than their shared memory limit of {of_pod}."
        more = quantity_text("memory", max(2 * quantity(of_pod), _SMALLEST_LIMIT_BYTES))
        fix = f"Raise the pod-level memory limit of {app.name}, and then check whether its memory use keeps growing."
        command = patch_pods(app, {"resources": {"limits": {"memory": more}}})
    elif limit and wanted and quantity(limit) < quantity(wanted):
        pending = next((each for each in trouble.pod.status.conditions if each.type.startswith("PodResize")), None)
        what += f"it needs more than its memory limit of {limit}. A resize to {wanted} has not been applied"
        what += f": {quote(pending.message)}." if pending and pending.message else "."
        fix = f"Make room for the resize on node {trouble.pod.spec.node_name}, or recreate the pod with the new limit."
        command = on(trouble.pod, "describe")
    elif limit:
        what += f"it needs more than its memory limit of {limit}."
        more = quantity_text("memory", max(2 * quantity(limit), _SMALLEST_LIMIT_BYTES))
        fix = f"Raise the memory limit of {app.name}, and then check whether its memory use keeps growing."
        command = change(app, "set resources", f"--containers={container.name}", f"--limits=memory={more}")
    else:
        what += f"it has no memory limit and node {trouble.pod.spec.node_name} ran out of memory."
        fix, command = (
            f"Set a memory request and limit for {app.name} that match its actual usage.",
            change(app, "edit"),
        )
    return of_pods(trouble, "out_of_memory", what, fix, command, _memory_use, certainty=certainty)


def _architecture(trouble: Trouble, cluster: Cluster) -> Iterator[Finding]:
    app, own = trouble.app, label_of(trouble.pod, ARCHITECTURE, cluster)
    for container, status in trouble.containers if own else ():
        if not keeps_ending(status, cluster.now):
            continue
        ended = f"{_start_error(status)} {status.ended.message if status.ended else ''}".strip()
        logged = line_with(_NOT_EXECUTABLE, recent_output(trouble, cluster, container.name))
        if not (said := ended if _NOT_EXECUTABLE.search(ended) else logged):
            continue
        same = (pod for pod in healthy_pods(app, cluster) if any(e.image == container.image for e in pod.spec.every))
        works = sorted({label_of(pod, ARCHITECTURE, cluster) for pod in same} - {own, ""})
        what = f"The image {container.image} of {app.name} does not run on the architecture {own}: {quote(said)}."
        fix, command = (
            f"Build the image for {own}. If it starts a script, check the script's #! line.",
            on(trouble.pod, "describe"),
        )
        if works:
            what += f" Its pods on {listed(works)} nodes are healthy."
            fix = f"Build the image for {own} too, or keep {app.name} on {works[0]} nodes."
            command = patch_pods(app, {"nodeSelector": {ARCHITECTURE: works[0]}})
        yield of_pods(trouble, "bad_config", what, fix, command, anything)


def _configuration(trouble: Trouble, cluster: Cluster) -> Iterator[Finding]:
    app = trouble.app
    if trouble.is_creating and (missing := MISSING_SOURCE.search(trouble.warning("FailedMount"))):
        yield _missing(trouble, missing, cluster)
    for container, status in trouble.containers:
        if not (said := _start_error(status)):
            continue
        if missing := MISSING_SOURCE.search(said):
            yield _missing(trouble, missing, cluster)
            continue
        what = f"{trouble.title(container)} cannot be started: {quote(_RUNTIME_PREAMBLE.sub('', said))}."
        subject = "security context" if "runAsNonRoot" in said else "command" if "exec" in said else "settings"
        fix = f"Correct the {subject} of this container in {app.name}."
        yield of_pods(trouble, "bad_config", what, fix, change(app, "edit"), anything)


def _start_error(status: ContainerStatus) -> str:
    waiting, ended = status.state.waiting, status.ended
    if waiting and waiting.reason in _NOT_STARTED:
        return waiting.message or waiting.reason
    never_ran = ended and ended.reason in ("StartError", "ContainerCannotRun") and status.state.running is None
    return ended.message if ended and never_ran else ""


def _missing(trouble: Trouble, missing: re.Match[str], cluster: Cluster) -> Finding:
    app = trouble.app
    kind = "Secret" if (missing["kind"] or missing["holder"] or missing["mounted"]).lower() == "secret" else "ConfigMap"
    name, key = missing["name"] or missing["of"], missing["key"] or missing["item"]
    command = kubectl(app.namespace, "get", f"{kind.lower()}s")
    if key:
        holder = f"the {kind} {name}" if name else f"a {kind} that it mounts"
        reason = f"{holder} has no key named {key}"
        fix = f"Add the key {key} to {holder}, or correct its name in {app.name}."
        command = kubectl(app.namespace, "describe", kind.lower(), name) if name else on(trouble.pod, "describe")
    else:
        reason = f"the {kind} {name} does not exist in namespace {app.namespace}"
        fix = f"Create the {kind} {name}, or correct its name in {app.name}."
    what = f"{app.name} cannot start, because {reason}"
    shared = f"{kind} {app.namespace}/{name}" if name else ""
    found = of_pods(trouble, "bad_config", f"{what}.", fix, command, anything, shared=shared)
    found = replace(found, lacks=((kind, app.namespace, name),) if name else ())
    if not key and (full := full_quota(cluster, app.namespace, f"{kind.lower()}s")):
        fix = f"Raise the limit on {full[1]} in ResourceQuota {full[0].name}, and then create the {kind} {name}."
        what += f", and it cannot be created: {usage(*full)}."
        return replace(found, fault="quota_exhaustion", what=what, fix=fix, command=on(full[0], "edit"), about=full[0])
    return found


def _port_conflict(trouble: Trouble, cluster: Cluster) -> Iterator[Finding]:
    app, spec = trouble.app, trouble.pod.spec
    for container, status in trouble.containers:
        if not keeps_ending(status, cluster.now):
            continue
        own = {(port.container_port, port.protocol) for port in container.ports}
        others = [each for each in spec.containers if each.name != container.name]
        twice = [(o.name, p.container_port) for o in others for p in o.ports if (p.container_port, p.protocol) in own]
        line = line_with(_IN_USE, recent_output(trouble, cluster))
        what = f"{trouble.title(container)} crashes because of a port conflict: "
        if twice and container in spec.containers:
            what += f"port {twice[0][1]} is already in use by container {twice[0][0]} of the same pod."
        elif line:
            holder = "a process on the node" if spec.host_network else "another container of the pod"
            holder = holder if others or spec.host_network else "another process"
            what += f"{holder} is already using its port ({quote_line(line)})."
        else:
            continue
        fix = f"Give each container of {app.name} its own port, because containers in a pod share one network."
        yield of_pods(trouble, "bad_config", what, fix, change(app, "edit"), anything)


def _evictions(cluster: Cluster) -> Iterator[Finding]:
    """Find pods that were evicted because they used too much disk space.

    Evictions caused by node pressure are reported as a defect of the node instead.
    """
    for app in cluster.apps:
        own = (pod for pod in app.pods if pod.status.reason == "Evicted" and _OWN_EXCESS.search(pod.status.message))
        evicted = sorted((_last_change(pod), pod.status.message) for pod in own)
        if not evicted or cluster.now - evicted[-1][0] >= SETTLED:
            continue
        what = f"Pods of {app.name} are evicted because they use too much ephemeral storage: {quote(evicted[-1][1])}."
        fix = f"Reduce what {app.name} writes to its local disk, or raise its ephemeral storage limit."
        certainty = CERTAIN if len(evicted) > 1 or app.counts[1] < app.counts[0] else POSSIBLE
        yield Finding(app, "disk_full", what, fix, change(app, "edit"), evicted[0][0], certainty, aspect=anything)


def _last_change(pod: Pod) -> datetime:
    return max((each.last_transition_time or pod.created for each in pod.status.conditions), default=pod.created)


def _memory_use(pods: Template) -> object:
    containers = [(each.image, each.env, each.resources.limits.get("memory")) for each in pods.spec.every]
    return containers, pods.spec.resources.limits.get("memory")
