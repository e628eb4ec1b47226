"""Checks whether a probe fails because of its port, protocol, path or timing."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import cache, partial

from pydantic import JsonValue

from incident_commander.core.kubernetes import (
    Container,
    ContainerProbe,
    ContainerStatus,
    KubernetesEvent,
    Pod,
    PodTemplate,
)
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import FailingPods, is_down_or_crash_looping
from incident_commander.core.texts.wording import join_with_and
from incident_commander.diagnosis.defects.detected import (
    CERTAIN,
    LATENT,
    POSSIBLE,
    PROBABLE,
    PROVEN,
    DetectedDefect,
    build_pod_defect,
    select_whole_template,
)

from ..contrast import find_matching_containers, list_healthy_pods, was_ready
from ..errors import add_error_cause, add_error_to_title, classify_error_fault
from ..kubectl import format_container_patch, format_object_command, format_workload_command
from ..output import (
    classify_error_message,
    find_exit_line,
    is_error,
    list_recent_output,
    quote_full_message,
    quote_message,
)
from ..ports import list_served_ports, resolve_port_number
from ..view import InspectedCluster

_STARTING = timedelta(seconds=60)
"""The grace period after a readiness probe's initial delay, during which the container may still be starting."""
_SLOW_START = timedelta(minutes=5)
"""How long a slow server may take to start. A longer initial delay is taken for a mistake."""
_MAX_COMPARED_PODS = 50
"""How many healthy pods are searched for the same probe, which limits the time spent on a large workload."""
_KILLED_EXIT_CODES = (137, 143)
"""The exit codes after SIGKILL and SIGTERM, with which the kubelet stops a container whose probe fails."""
_SUGGESTED_READINESS_DELAY_SECONDS = 10
"""The initial delay that a fix suggests for a readiness probe. An early failure of such a probe does no damage."""
_MIN_SUGGESTED_STARTUP_SECONDS = 60
"""The minimum initial delay that a fix suggests for a probe that restarts a container too early."""
_SUGGESTED_STARTUP_FACTOR = 4
"""By how much a fix multiplies the time to start. It is generous, because the time that is needed is unknown."""
_SUGGESTED_TIMEOUT_FACTOR = 5
"""By how much a fix multiplies a probe's timeout. It turns the default of 1 second into 5."""
_STATUS = re.compile(r"statuscode: (\d{3})")
_WRONG_PROTOCOL = "uses the wrong protocol"
_WHILE_CONNECTING = re.compile(r"failed to connect|dial tcp|strconv|port .*not found")
"""Matches the kubelet's words for the steps of a probe that come before its request."""
_OTHER_PROTOCOL = re.compile(r"malformed HTTP|transport connection broken|: EOF$|HTTP/2|connection reset")


@dataclass(frozen=True, slots=True)
class _Failure:
    """A failing probe. `message` is the kubelet's message, or an empty string if no event is available.

    Attributes:
        works: Whether this probe is known to pass in another pod or at another time.
        works_in_image: Whether it is known to pass with the same image.
    """

    failing: FailingPods
    container: Container
    status: ContainerStatus
    name: str
    probe: ContainerProbe
    message: str
    works: bool
    works_in_image: bool

    def defect(
        self, how: str, fix: str, fields: Mapping[str, object] | None = None, *, problem: str, certainty: float = PROVEN
    ) -> DetectedDefect:
        """Return the defect of this probe, with a command that sets the probe's `fields` if they are given.

        `how` completes the description of the defect, and `problem` completes its title.
        """
        app = self.failing.app
        effect = "the pod receives no requests" if self.name == "readiness" else "the container is restarted"
        where = f"the container {self.container.name} of " if app.is_injected(self.container) else ""
        what = f"The {self.name} probe of {where}{app.name} {how}, so {effect}."
        command = (
            format_container_patch(app, self.container, {f"{self.name}Probe": fields})
            if fields
            else format_workload_command(app, "edit")
        )
        defect = build_pod_defect(
            self.failing,
            fault="probe_failure",
            title=f"the {self.name} probe of {app.name} {problem}",
            what=what,
            fix=fix,
            command=command,
            aspect=_probes,
            pod_values=("probes",),
            containers=(self.container.name,),
            certainty=certainty,
        )
        return replace(defect, correction=self._find_correction(fields or {}))

    def _find_correction(self, fields: Mapping[str, object]) -> tuple[str, JsonValue] | None:
        """Return the path and the value of the one field of the probe that is set, or None if there are several."""
        group = "initContainers" if self.container in self.failing.pod.spec.init_containers else "containers"
        path = f"spec.template.spec.{group}[{self.container.name}].{self.name}Probe"
        value: object = fields
        while isinstance(value, Mapping) and len(value) == 1:
            ((name, value),) = value.items()
            path = f"{path}.{name}"
        return (path, value) if isinstance(value, int | str) else None

    @property
    def handler(self) -> str:
        """The field of the probe that holds its port."""
        if self.probe.http_get:
            return "httpGet"
        return "grpc" if self.probe.grpc else "tcpSocket"

    @property
    def cannot_connect(self) -> bool:
        """Whether the probe fails before it has a connection to the container."""
        return classify_error_message(self.message) == "refused" or _WHILE_CONNECTING.search(self.message) is not None

    @property
    def logs_command(self) -> str:
        return format_object_command(self.failing.pod, "logs", "-c", self.container.name)


def failing_probe(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find probes that keep a container unready or restart it, and identify why each probe fails."""
    healthy_pods_of = cache(partial(list_healthy_pods, cluster=cluster))
    for failing in cluster.failing_pods:
        for failure in _failures(failing, healthy_pods_of, cluster.now):
            if defect := _misconfiguration(failure) or _by_symptom(failure, cluster):
                yield defect


def _failures(failing: FailingPods, healthy_pods_of: Callable[[App], list[Pod]], now: datetime) -> Iterator[_Failure]:
    for container, status in failing.containers:
        for name, probe in container.probes.items():
            event = _latest_failure(failing, name, container)
            if not _fails(name, status, event, now):
                continue
            works, works_in_image = _works(failing, container, name, healthy_pods_of(failing.app)[:_MAX_COMPARED_PODS])
            yield _Failure(
                failing=failing,
                container=container,
                status=status,
                name=name,
                probe=probe,
                message=event.message.partition(": ")[2].strip() if event else "",
                works=works,
                works_in_image=works_in_image,
            )


def _misconfiguration(failure: _Failure) -> DetectedDefect | None:
    """Check the probe's settings, except those that are known to work elsewhere."""
    if not failure.works and (defect := _port(failure)):
        return defect
    if failure.works_in_image:
        return None
    return _protocol(failure) or _path(failure)


def _works(failing: FailingPods, container: Container, name: str, healthy: list[Pod]) -> tuple[bool, bool]:
    """Return whether a probe is known to be able to pass, and whether that is known for the container's image."""
    probe = container.probes[name]
    readiness = container.readiness_probe
    same = [each for each in find_matching_containers(container, healthy) if each.probes.get(name) == probe]
    has_passed = readiness is not None and readiness.target == probe.target and was_ready(failing.pod)
    # An injector writes the probe together with the container, for every pod in the cluster.
    is_known = (has_passed and name == "readiness") or failing.app.is_injected(container)
    return is_known or has_passed or bool(same), is_known or any(each.image == container.image for each in same)


def _latest_failure(failing: FailingPods, name: str, container: Container) -> KubernetesEvent | None:
    for event in failing.warnings:
        path = event.involved_object.field_path
        is_of_container = not path or path.endswith(f"{{{container.name}}}")
        if event.reason == "Unhealthy" and event.message.lower().startswith(name) and is_of_container:
            return event
    return None


def _fails(name: str, status: ContainerStatus, event: KubernetesEvent | None, now: datetime) -> bool:
    """Return whether the probe is keeping the container unready or restarting it.

    Containers that exit by themselves are excluded.
    """
    ended = status.ended
    if name == "readiness":
        return status.state.running is not None and not status.ready and not is_down_or_crash_looping(status, now)
    if ended is None or event is None:
        return False
    was_killed = event.last >= (ended.finished_at or now) - _STARTING or ended.exit_code in _KILLED_EXIT_CODES
    fails_again = status.state.running is not None and event.last > (ended.finished_at or now)
    return was_killed and (is_down_or_crash_looping(status, now) or (fails_again and now - event.last < _STARTING))


def _port(failure: _Failure) -> DetectedDefect | None:
    target = failure.probe.target
    served = list_served_ports(failure.failing.pod)
    if target is None or not served or (failure.message and not failure.cannot_connect):
        return None
    if resolve_port_number(target.port, failure.failing.pod) in served:
        return None
    ports = [each.container_port for each in failure.container.ports] or sorted(served)
    how = f"checks port {target.port}, but its container serves port {join_with_and([str(each) for each in ports])}"
    fix = f"Point the {failure.name} probe of {failure.failing.app.name} at port {ports[0]}."
    return failure.defect(how, fix, {failure.handler: {"port": ports[0]}}, problem="checks the wrong port")


def _protocol(failure: _Failure) -> DetectedDefect | None:
    target = failure.probe.target
    if target is None:
        return None
    fix = f"Make the {failure.name} probe of {failure.failing.app.name} use the protocol that the port speaks."
    if "HTTP response to HTTPS client" in failure.message:
        how = f"uses the protocol HTTPS, but port {target.port} speaks plain HTTP"
        return failure.defect(how, fix, {"httpGet": {"scheme": "HTTP"}}, problem=_WRONG_PROTOCOL)
    if failure.probe.http_get:
        return _http_on_other_protocol(failure, port=target.port, scheme=target.scheme, fix=fix)
    is_http_port = any(probe.http_get for probe in _probes_on(target.port, failure.container))
    if failure.probe.grpc and ("not implement" in failure.message or (failure.message and is_http_port)):
        how = f"uses the gRPC health protocol, which the server on port {target.port} does not speak"
        return failure.defect(how, fix, _as_tcp(failure, target.port), problem=_WRONG_PROTOCOL)
    return None


def _http_on_other_protocol(failure: _Failure, *, port: int | str, scheme: str, fix: str) -> DetectedDefect | None:
    """Check an HTTP probe against what the container's other probes and its port's name say about the port."""
    message = failure.message
    probes = _probes_on(port, failure.container)
    is_other_protocol = _OTHER_PROTOCOL.search(message)
    if is_other_protocol and any(probe.grpc for probe in probes):
        how = f"sends an HTTP request, but port {port} speaks gRPC"
        return failure.defect(how, fix, {"httpGet": None, "grpc": {"port": port}}, problem=_WRONG_PROTOCOL)
    if "malformed HTTP" in message:
        how = f"sends an HTTP request, but port {port} speaks another protocol"
        return failure.defect(how, fix, _as_tcp(failure, port), problem=_WRONG_PROTOCOL)
    port_names = {each.name for each in failure.container.ports if port in (each.name, each.container_port)}
    if scheme == "HTTP" and "https" in port_names and "statuscode: 400" in message:
        how = f"uses the protocol HTTP, but port {port} speaks HTTPS"
        return failure.defect(how, fix, {"httpGet": {"scheme": "HTTPS"}}, problem=_WRONG_PROTOCOL)
    if is_other_protocol and any(probe.tcp_socket for probe in probes):
        how = f"sends an HTTP request, but port {port} closes the connection without an HTTP response"
        return failure.defect(how, fix, _as_tcp(failure, port), certainty=CERTAIN, problem=_WRONG_PROTOCOL)
    return None


def _probes_on(port: int | str, container: Container) -> list[ContainerProbe]:
    return [probe for probe in container.probes.values() if probe.target and probe.target.port == port]


def _as_tcp(failure: _Failure, port: int | str) -> dict[str, object]:
    """Return the fields that turn a probe into a TCP probe."""
    return {failure.handler: None, "tcpSocket": {"port": port}}


def _path(failure: _Failure) -> DetectedDefect | None:
    request = failure.probe.http_get
    status = _STATUS.search(failure.message)
    name = failure.failing.app.name
    if request is None and failure.probe.target is None and re.search(r"not found|no such file", failure.message):
        fix = f"Correct the command of the {failure.name} probe of {name}."
        return failure.defect(
            f"runs a command that fails ({quote_message(failure.message)})", fix, problem="runs a command that fails"
        )
    if request is None or status is None or not status[1].startswith("4") or status[1] == "429":
        return None
    paths = [each.http_get.path for each in failure.container.probes.values() if each.http_get]
    other = next((each for each in paths if each != request.path), None)
    how = f"requests the path {request.path or '/'}, which returns HTTP status {status[1]}"
    fix = f"Point the {failure.name} probe of {name} at a path that exists and needs no authentication."
    return failure.defect(how, fix, {"httpGet": {"path": other}} if other else None, problem="requests the wrong path")


def _by_symptom(failure: _Failure, cluster: InspectedCluster) -> DetectedDefect | None:
    """Explain a probe whose target looks right, from its timing, the kubelet's message and the container's errors."""
    running = failure.status.state.running
    uptime = cluster.now - ((running and running.started_at) or failure.failing.since)
    delay = timedelta(seconds=failure.probe.initial_delay_seconds)
    if failure.name == "readiness" and uptime < delay + _STARTING:
        return _excessive_delay(failure) if delay > _SLOW_START and uptime >= _STARTING else None
    if not failure.message:
        return None
    errors = [
        record for record in list_recent_output(failure.failing, cluster, failure.container.name) if is_error(record)
    ]
    defect = _too_early(failure) or _too_slow(failure) or _unhealthy(failure, uptime, has_errors=bool(errors))
    if errors:
        defect = _with_last_error(defect, failure, find_exit_line(errors), cluster)
    aspect = select_whole_template if defect.app is failure.failing.app else None
    return replace(defect, is_symptom=bool(errors) or defect.certainty < CERTAIN, aspect=aspect)


def _excessive_delay(failure: _Failure) -> DetectedDefect:
    how = f"has an initial delay of {failure.probe.initial_delay_seconds} seconds, which has not passed yet"
    fix = f"Shorten initialDelaySeconds in the readiness probe of {failure.failing.app.name}."
    return failure.defect(
        how,
        fix,
        {"initialDelaySeconds": _SUGGESTED_READINESS_DELAY_SECONDS},
        certainty=CERTAIN,
        problem="starts too late",
    )


def _too_early(failure: _Failure) -> DetectedDefect | None:
    """Report a probe that restarts the container before its server has opened its port."""
    if failure.name == "readiness" or failure.works_in_image or not failure.cannot_connect:
        return None
    probe = failure.probe
    allowed_seconds = probe.initial_delay_seconds + probe.period_seconds * probe.failure_threshold
    how = (
        f"gives up {allowed_seconds} seconds after startup (initial delay {probe.initial_delay_seconds} s, period "
        f"{probe.period_seconds} s, failure threshold {probe.failure_threshold}), which is too early for the "
        f"server to open its port"
    )
    fix = f"Give {failure.failing.app.name} more time to start, with a startup probe or a longer initial delay."
    delay_seconds = max(_MIN_SUGGESTED_STARTUP_SECONDS, _SUGGESTED_STARTUP_FACTOR * allowed_seconds)
    return failure.defect(
        how, fix, {"initialDelaySeconds": delay_seconds}, certainty=CERTAIN, problem="gives up too early"
    )


def _too_slow(failure: _Failure) -> DetectedDefect | None:
    if classify_error_message(failure.message) != "timed_out" or failure.cannot_connect:
        return None
    timeout_seconds = failure.probe.timeout_seconds
    how = f"gets no response within its timeout of {timeout_seconds} s"
    fix = f"Find out why {failure.failing.app.name} is slow, or raise timeoutSeconds in its {failure.name} probe."
    return failure.defect(
        how,
        fix,
        {"timeoutSeconds": _SUGGESTED_TIMEOUT_FACTOR * timeout_seconds},
        certainty=PROBABLE,
        problem="times out",
    )


def _unhealthy(failure: _Failure, uptime: timedelta, *, has_errors: bool) -> DetectedDefect:
    app = failure.failing.app
    may_be_starting = failure.cannot_connect and uptime < _SLOW_START and not has_errors
    certainty = PROBABLE
    if may_be_starting:
        certainty = LATENT if app.ready_pods else POSSIBLE
    fix = f"Read the logs of {app.name} to find out why it is unhealthy."
    defect = failure.defect(f"fails with {quote_message(failure.message)}", fix, certainty=certainty, problem="fails")
    return replace(defect, command=failure.logs_command)


def _with_last_error(defect: DetectedDefect, failure: _Failure, line: str, cluster: InspectedCluster) -> DetectedDefect:
    quotation = quote_full_message(line, failure.failing.app.service)
    defect = replace(defect, what=f"{defect.what.removesuffix('.')}; its last error was {quotation}.")
    if classify_error_fault(line):
        defect = replace(defect, title=add_error_to_title(f"{failure.failing.app.name} is unhealthy", line))
    defect = add_error_cause(defect, failure.failing, failure.container, line, cluster)
    fault = classify_error_fault(line) or ("dependency_failure" if defect.unreachable else None)
    if not fault:
        return defect
    return replace(defect, fault=fault, command=defect.command if defect.shared else failure.logs_command)


def _probes(pods: PodTemplate) -> object:
    return [(each.probes, each.ports, each.image) for each in pods.spec.every]
