"""Checks whether a probe fails because of its port, protocol, path or timing."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import cache, partial

from ....domain.cluster import Container, ContainerStatus, Event, Pod, Probe, Template
from ....domain.texts.wording import listed
from ...defects.finding import CERTAIN, LATENT, POSSIBLE, PROBABLE, Finding, anything, of_pods
from ..contrast import healthy_pods, twins_of, was_ready
from ..errors import fault_of, with_cause
from ..kubectl import change, on, patch_container
from ..output import is_error, last_words, quote, quote_fully, recent_output
from ..ports import number_of, served_by
from ..troubles import Trouble, keeps_ending
from ..view import Cluster

_STARTING = timedelta(seconds=60)
"""The grace period after a readiness probe's initial delay, during which the container may still be starting."""
_SLOW_START = timedelta(minutes=5)
_COMPARED = 50
_STATUS = re.compile(r"statuscode: (\d{3})")
_NO_CONNECTION = re.compile(r"connection refused|failed to connect|dial tcp|strconv|port .*not found")
_TIMED_OUT = re.compile(r"Client\.Timeout|deadline exceeded|timed? ?out")
_OTHER_PROTOCOL = re.compile(r"malformed HTTP|transport connection broken|: EOF$|HTTP/2|connection reset")


@dataclass(frozen=True, slots=True)
class _Failure:
    """A failing probe. `said` is the kubelet's message, or an empty string if no event is available.

    Attributes:
        works: Whether this probe is known to pass in another pod or at another time.
        works_in_image: Whether it is known to pass with the same image.
    """

    trouble: Trouble
    container: Container
    status: ContainerStatus
    name: str
    probe: Probe
    said: str
    works: bool
    works_in_image: bool

    def finding(self, how: str, fix: str, fields: dict[str, object] | None = None) -> Finding:
        app = self.trouble.app
        effect = "the pod receives no requests" if self.name == "readiness" else "the container is restarted"
        where = f"the container {self.container.name} of " if app.is_injected(self.container) else ""
        what = f"The {self.name} probe of {where}{app.name} {how}, so {effect}."
        command = patch_container(app, self.container, {f"{self.name}Probe": fields}) if fields else change(app, "edit")
        return of_pods(self.trouble, "probe_failure", what, fix, command, _probes)

    @property
    def handler(self) -> str:
        return "httpGet" if self.probe.http_get else "grpc" if self.probe.grpc else "tcpSocket"


def failing_probe(cluster: Cluster) -> Iterator[Finding]:
    """Find probes that keep a container unready or restart it, and identify why each probe fails."""
    healthy = cache(partial(healthy_pods, cluster=cluster))
    for trouble in cluster.troubles:
        for container, status in trouble.containers:
            for name, probe in container.probes.items():
                event = next((each for each in trouble.warnings if _is_about(each, name, container)), None)
                if _fails(name, status, event, cluster.now):
                    said = event.message.partition(": ")[2].strip() if event else ""
                    works = _works(trouble, container, name, healthy(trouble.app)[:_COMPARED])
                    failure = _Failure(trouble, container, status, name, probe, said, *works)
                    found = None if failure.works else _port(failure)
                    found = found or (None if failure.works_in_image else _protocol(failure) or _path(failure))
                    if found := found or _timing(failure, cluster):
                        yield found


def _works(trouble: Trouble, container: Container, name: str, healthy: list[Pod]) -> tuple[bool, bool]:
    """Return whether a probe is known to be able to pass, and whether that is known for the container's image."""
    probe, readiness = container.probes[name], container.readiness_probe
    same = [each for each in twins_of(container, healthy) if each.probes.get(name) == probe]
    has_passed = readiness is not None and readiness.target == probe.target and was_ready(trouble.pod)
    # An injector writes the probe together with the container, for every pod in the cluster.
    is_known = (has_passed and name == "readiness") or trouble.app.is_injected(container)
    return is_known or has_passed or bool(same), is_known or any(each.image == container.image for each in same)


def _is_about(event: Event, name: str, container: Container) -> bool:
    path = event.involved_object.field_path
    is_its = not path or path.endswith(f"{{{container.name}}}")
    return event.reason == "Unhealthy" and event.message.lower().startswith(name) and is_its


def _fails(name: str, status: ContainerStatus, event: Event | None, now: datetime) -> bool:
    """Return whether the probe is keeping the container unready or restarting it.

    Containers that exit by themselves are excluded.
    """
    ended = status.ended
    if name == "readiness":
        return status.state.running is not None and not status.ready and not keeps_ending(status, now)
    if ended is None or event is None:
        return False
    was_killed = event.last >= (ended.finished_at or now) - _STARTING or ended.exit_code in (137, 143)
    fails_again = status.state.running is not None and event.last > (ended.finished_at or now)
    return was_killed and (keeps_ending(status, now) or (fails_again and now - event.last < _STARTING))


def _port(failure: _Failure) -> Finding | None:
    target, served = failure.probe.target, served_by(failure.trouble.pod)
    if target is None or not served or (failure.said and not _NO_CONNECTION.search(failure.said)):
        return None
    if number_of(target.port, failure.trouble.pod) in served:
        return None
    own = [each.container_port for each in failure.container.ports] or sorted(served)
    how = f"checks port {target.port}, but its container serves port {listed([str(each) for each in own])}"
    fix = f"Point the {failure.name} probe of {failure.trouble.app.name} at port {own[0]}."
    return failure.finding(how, fix, {failure.handler: {"port": own[0]}})


def _protocol(failure: _Failure) -> Finding | None:
    probe, said, target = failure.probe, failure.said, failure.probe.target
    if target is None:
        return None
    fix = f"Make the {failure.name} probe of {failure.trouble.app.name} use the protocol that the port speaks."
    others = [each for each in failure.container.probes.values() if each.target and each.target.port == target.port]
    as_tcp: dict[str, object] = {failure.handler: None, "tcpSocket": {"port": target.port}}
    if "HTTP response to HTTPS client" in said:
        how = f"uses the protocol HTTPS, but port {target.port} speaks plain HTTP"
        return failure.finding(how, fix, {"httpGet": {"scheme": "HTTP"}})
    is_grpc = any(each.grpc for each in others)
    if probe.http_get and ("malformed HTTP" in said or (is_grpc and _OTHER_PROTOCOL.search(said))):
        speaks = "gRPC" if is_grpc else "another protocol"
        fields = {"httpGet": None, "grpc": {"port": target.port}} if is_grpc else as_tcp
        return failure.finding(f"sends an HTTP request, but port {target.port} speaks {speaks}", fix, {**fields})
    if probe.grpc and ("not implement" in said or (said and any(each.http_get for each in others))):
        how = f"uses the gRPC health protocol, which the server on port {target.port} does not speak"
        return failure.finding(how, fix, as_tcp)
    names = {port.name for port in failure.container.ports if target.port in (port.name, port.container_port)}
    if probe.http_get and target.scheme == "HTTP" and "https" in names and "statuscode: 400" in said:
        how = f"uses the protocol HTTP, but port {target.port} speaks HTTPS"
        return failure.finding(how, fix, {"httpGet": {"scheme": "HTTPS"}})
    if probe.http_get and _OTHER_PROTOCOL.search(said) and any(each.tcp_socket for each in others):
        how = f"sends an HTTP request, but port {target.port} closes the connection without an HTTP response"
        return replace(failure.finding(how, fix, as_tcp), certainty=CERTAIN)
    return None


def _path(failure: _Failure) -> Finding | None:
    request, answered = failure.probe.http_get, _STATUS.search(failure.said)
    name = failure.trouble.app.name
    if request is None and failure.probe.target is None and re.search(r"not found|no such file", failure.said):
        fix = f"Correct the command of the {failure.name} probe of {name}."
        return failure.finding(f"runs a command that fails ({quote(failure.said)})", fix)
    if request is None or answered is None or not answered[1].startswith("4") or answered[1] == "429":
        return None
    paths = [each.http_get.path for each in failure.container.probes.values() if each.http_get]
    other = next((each for each in paths if each != request.path), None)
    how = f"requests the path {request.path or '/'}, which returns HTTP status {answered[1]}"
    fix = f"Point the {failure.name} probe of {name} at a path that exists and needs no authentication."
    return failure.finding(how, fix, {"httpGet": {"path": other}} if other else None)


def _timing(failure: _Failure, cluster: Cluster) -> Finding | None:
    probe, said, status, name = failure.probe, failure.said, failure.status, failure.trouble.app.name
    delay = timedelta(seconds=probe.initial_delay_seconds)
    allowed = probe.initial_delay_seconds + probe.period_seconds * probe.failure_threshold
    running = cluster.now - ((status.state.running and status.state.running.started_at) or failure.trouble.since)
    if failure.name == "readiness" and running < delay + _STARTING:
        if delay <= _SLOW_START or running < _STARTING:
            return None
        how = f"has an initial delay of {probe.initial_delay_seconds} seconds, which has not passed yet"
        fix = f"Shorten initialDelaySeconds in the readiness probe of {name}."
        return replace(failure.finding(how, fix, {"initialDelaySeconds": 10}), certainty=CERTAIN)
    if not said:
        return None
    errors = [record for record in recent_output(failure.trouble, cluster, failure.container.name) if is_error(record)]
    if failure.name != "readiness" and _NO_CONNECTION.search(said) and not failure.works_in_image:
        how = (
            f"gives up {allowed} seconds after startup (initial delay {probe.initial_delay_seconds} s, period "
            f"{probe.period_seconds} s, failure threshold {probe.failure_threshold}), which is too early for the "
            f"server to open its port"
        )
        fix = f"Give {name} more time to start, with a startup probe or a longer initial delay."
        found = failure.finding(how, fix, {"initialDelaySeconds": max(60, 4 * allowed)})
        certainty = CERTAIN
    elif _TIMED_OUT.search(said) and not _NO_CONNECTION.search(said):
        how = f"gets no response within its timeout of {probe.timeout_seconds} s"
        fix = f"Find out why {name} is slow, or raise timeoutSeconds in its {failure.name} probe."
        found, certainty = failure.finding(how, fix, {"timeoutSeconds": 5 * probe.timeout_seconds}), PROBABLE
    else:
        found = failure.finding(
            f"fails with {quote(said)}", f"Read the logs of {name} to find out why it is unhealthy."
        )
        found = replace(found, command=on(failure.trouble.pod, "logs", "-c", failure.container.name))
        may_be_starting = _NO_CONNECTION.search(said) and running < _SLOW_START and not errors
        certainty = POSSIBLE if may_be_starting else PROBABLE
        certainty = LATENT if may_be_starting and failure.trouble.app.counts[1] else certainty
    if errors:
        line = last_words(errors)
        found = replace(found, what=f"{found.what.removesuffix('.')}; its last error was {quote_fully(line)}.")
        found = with_cause(found, failure.trouble, failure.container, line, cluster)
        if fault := fault_of(line) or ("dependency_failure" if found.unreachable else None):
            logs = on(failure.trouble.pod, "logs", "-c", failure.container.name)
            found = replace(found, fault=fault, command=found.command if found.shared else logs)
    aspect = anything if found.app is failure.trouble.app else None
    return replace(found, certainty=certainty, is_symptom=bool(errors) or certainty < CERTAIN, aspect=aspect)


def _probes(pods: Template) -> object:
    return [(each.probes, each.ports, each.image) for each in pods.spec.every]
