"""Reports crashing containers, stuck pods and failed Jobs that no other check explains."""

from collections.abc import Iterator
from datetime import timedelta

from ....domain.cluster import Container, ContainerStatus, Job, Pod
from ....domain.findings import FaultKind
from ....domain.texts.wording import counted, duration, listed
from ...defects.finding import CERTAIN, LATENT, POSSIBLE, PROBABLE, Finding, anything, of_pods
from ..errors import fault_of, with_cause
from ..kubectl import on
from ..output import errors_before, last_words, quote, quote_fully, quote_line, recent_output
from ..troubles import Trouble, keeps_ending
from ..view import Cluster

_STUCK = timedelta(minutes=5)
"""A pod counts as stuck if it is not ready after this time, even if no error is reported."""
_INITIALISES = timedelta(minutes=2)
_TERSE = 100
"""An error with fewer characters, including its time and logger, rarely says more than that something failed."""


def crashing_container(cluster: Cluster) -> Iterator[Finding]:
    """Find containers that exit repeatedly, and quote their last log output."""
    for trouble in cluster.troubles:
        for container, status in trouble.containers:
            if keeps_ending(status, cluster.now):
                yield _crash(trouble, container, status, cluster)


def stuck_pod(cluster: Cluster) -> Iterator[Finding]:
    """Find pods that are still not ready after a long time."""
    for trouble in cluster.troubles:
        app, pod, waited = trouble.app, trouble.pod, cluster.now - trouble.since
        running = (each.name for each in pod.status.init_container_statuses if each.state.running and not each.ready)
        declared = {each.name: each for each in pod.spec.init_containers}
        initialising = next((declared.get(name) or Container(name=name) for name in running), None)
        if pod.ready or waited < (_INITIALISES if initialising or trouble.warnings else _STUCK):
            continue
        unready = pod.status.condition("Ready", "False")
        what = f"A pod of {app.name} has not been ready for {duration(waited.total_seconds())}"
        fix, command = f"Read the events and logs of the pod {pod.name}.", on(pod, "describe")
        certainty, line = POSSIBLE if waited >= _STUCK or not app.counts[1] else LATENT, ""
        gates = (each for each in pod.status.conditions if unready and f'gate "{each.type}"' in unready.message)
        if initialising:
            name, line = initialising.name, last_words(recent_output(trouble, cluster, initialising.name))
            is_sidecar = initialising.restart_policy == "Always"
            what += (
                f", because its sidecar container {name} is not ready"
                if is_sidecar
                else f", because its init container {name} has not finished"
            )
            what += f" (its last output is {quote_line(line)})" if line else ""
            fix, command = f"Find out what {name} is waiting for.", on(pod, "logs", "-c", name)
        elif isinstance(app.owner, Job) and (sidecars := _outliving(pod)):
            what = f"Job {app.owner.name} cannot finish: its work is done, but the sidecar {sidecars} is still running"
            fix = f"Run {sidecars} as a native sidecar, which Kubernetes stops when the Job's work is done."
        elif gate := next((each for each in gates if each.message or each.reason), None):
            what += f", because its readiness gate {gate.type} reports {quote_fully(gate.message or gate.reason)}"
            fix = f"Correct the health check that the gate reports on, or make {app.name} pass it."
            certainty = CERTAIN if waited >= _STUCK else certainty
        elif trouble.is_creating and (said := trouble.warning("FailedCreatePodSandBox", "FailedCreatePodContainer")):
            what += f", because its sandbox cannot be created: {quote(said)}"
        elif unready and unready.message:
            what += f": {quote(unready.message)}"
        found = of_pods(
            trouble, "service_down", f"{what}.", fix, command, anything, certainty=certainty, is_symptom=True
        )
        yield with_cause(found, trouble, initialising, line, cluster) if initialising else found


def failed_job(cluster: Cluster) -> Iterator[Finding]:
    """Find Jobs that have failed, unless a later run of the same CronJob has begun."""
    for app in cluster.apps:
        job = app.owner
        if not isinstance(job, Job) or not (failed := job.status.condition("Failed", "True")):
            continue
        own = (pod for pod in app.pods if pod.owner and pod.owner.name == job.name)
        ends = [status.ended for pod in own for status in pod.statuses if status.ended and status.ended.exit_code]
        line = last_words(cluster.output(app, job.created))
        fault, what = _fault(line), f"Job {job.name} has failed ({failed.reason})"
        if any(each.reason == "OOMKilled" for each in ends):
            fault, what = "out_of_memory", f"{what}, because its container was OOM-killed at its memory limit"
        elif ends:
            what += f" with exit code {ends[-1].exit_code}"
        what += f", and its last output was {quote_line(line)}." if line else "."
        fix = f"Read the logs of Job {job.name}, correct the cause, and run the Job again."
        since = failed.last_transition_time or job.created
        # A Job such as orders-migrate prepares something for the service that it is named after.
        served = cluster.apps_inside(app.namespace).get(app.name.rpartition("-")[0])
        victims = (served.service,) if served else ()
        command = on(job, "logs" if ends else "describe")  # a Job that runs out of time deletes its pods
        yield Finding(app, fault, what, fix, command, since, POSSIBLE, is_symptom=True, victims=victims)


def _crash(trouble: Trouble, container: Container, status: ContainerStatus, cluster: Cluster) -> Finding:
    app, ended = trouble.app, status.ended
    code, message = (ended.exit_code, ended.message.strip()) if ended else (0, "")
    output = recent_output(trouble, cluster, container.name)
    line = last_words(output) or message.rpartition("\n")[2]
    # A last line such as "context deadline exceeded" only says that the process gave up.
    earlier = [] if fault_of(line) else errors_before(line, output)
    reason = next(filter(fault_of, earlier), "") or next(
        (e for e in reversed(earlier) if len(e) > max(len(line), _TERSE)), ""
    )
    what = f"{trouble.title(container)} {f'crashes with exit code {code}' if code else 'keeps exiting'}"
    what += f" and has restarted {counted(status.restart_count, 'time')}" if status.restart_count else ""
    what += f"; its last output was {quote_fully(line)}." if line else "."
    what += f" Before that, it logged {quote_fully(reason)}." if reason else ""
    line = reason if fault_of(reason) else line
    fix = f"Read the logs of the crashed container in {app.name}, and fix the error that they show."
    command = on(trouble.pod, "logs", "-c", container.name, *(("--previous",) if status.restart_count else ()))
    certainty = POSSIBLE if status.ready or not status.restart_count else CERTAIN if line else PROBABLE
    found = of_pods(trouble, _fault(line), what, fix, command, anything, certainty=certainty, is_symptom=True)
    return with_cause(found, trouble, container, line, cluster, " ".join(earlier))


def _outliving(pod: Pod) -> str:
    """Return the names of the containers that still run after the main container has succeeded."""
    states = {each.name: each.state for each in pod.status.container_statuses}
    ended = states[pod.main.name].terminated if pod.main.name in states else None
    return listed([name for name, state in states.items() if state.running]) if ended and not ended.exit_code else ""


def _fault(line: str) -> FaultKind:
    return fault_of(line) or "service_down"
