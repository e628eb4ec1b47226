"""Reports crashing containers, stuck pods and failed Jobs that no other check explains."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.kubernetes import Container, ContainerStatus, Job, Pod, StatusCondition
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.kubernetes.failing_pods import FailingPods, is_down_or_crash_looping
from incident_commander.core.texts.wording import format_count, format_duration, join_with_and
from incident_commander.diagnosis.defects.detected import (
    CERTAIN,
    LATENT,
    POSSIBLE,
    PROBABLE,
    DetectedDefect,
    build_pod_defect,
    select_whole_template,
)

from ..errors import add_error_cause, add_error_to_title, classify_error_fault
from ..kubectl import format_object_command
from ..output import (
    find_exit_line,
    list_errors_before_exit,
    list_recent_output,
    quote_full_message,
    quote_line,
    quote_message,
)
from ..view import InspectedCluster

_STUCK_AFTER = timedelta(minutes=5)
"""A pod counts as stuck if it is not ready after this time, even if no error is reported."""
_STUCK_WITH_REASON_AFTER = timedelta(minutes=2)
"""A pod counts as stuck sooner if it has a warning or waits for an init container, because that gives a reason."""
_MAX_TERSE_ERROR_CHARS = 100
"""An error with fewer characters, including its time and logger, rarely says more than that something failed."""


def crashing_container(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find containers that exit repeatedly, and quote their last log output."""
    for failing in cluster.failing_pods:
        for container, status in failing.containers:
            if is_down_or_crash_looping(status, cluster.now):
                yield _crash(failing, container, status, cluster)


def stuck_pod(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find pods that are still not ready after a long time."""
    for failing in cluster.failing_pods:
        init_container = _running_init_container(failing.pod)
        max_wait = _STUCK_WITH_REASON_AFTER if init_container or failing.warnings else _STUCK_AFTER
        waited = cluster.now - failing.since
        if failing.pod.ready or waited < max_wait:
            continue
        if init_container:
            yield _stuck_initialising(failing, init_container, waited, cluster)
        else:
            yield _stuck_unready(failing, waited)


def failed_job(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find Jobs that have failed, unless a later run of the same CronJob has begun."""
    for app in cluster.apps:
        job = app.owner
        if isinstance(job, Job) and (condition := job.status.condition("Failed", "True")):
            yield _job_failure(app, job, condition, cluster)


def _crash(
    failing: FailingPods, container: Container, status: ContainerStatus, cluster: InspectedCluster
) -> DetectedDefect:
    output = list_recent_output(failing, cluster, container.name)
    termination_message = status.ended.message.strip() if status.ended else ""
    last_line = find_exit_line(output) or termination_message.rpartition("\n")[2]
    # A last line such as "context deadline exceeded" only says that the process gave up.
    earlier = [] if classify_error_fault(last_line) else list_errors_before_exit(last_line, output)
    reason = _most_informative(earlier, last_line)
    what = f"{failing.subject(container)} {_how_it_exits(status)}"
    what += f"; its last output was {quote_full_message(last_line, failing.app.service)}." if last_line else "."
    if reason:
        what += f" Before that, it logged {quote_full_message(reason, failing.app.service)}."
    error = reason if classify_error_fault(reason) else last_line
    fix = f"Read the logs of the crashed container in {failing.app.name}, and fix the error that they show."
    options = ["--previous"] if status.restart_count else []
    command = format_object_command(failing.pod, "logs", "-c", container.name, *options)
    defect = build_pod_defect(
        failing,
        fault=_fault(error),
        title=add_error_to_title(_crash_title(failing, container), error),
        containers=(container.name,),
        what=what,
        fix=fix,
        command=command,
        aspect=select_whole_template,
        certainty=_crash_certainty(status, error),
        is_symptom=True,
    )
    return add_error_cause(defect, failing, container, error, cluster, earlier=" ".join(earlier))


def _crash_title(failing: FailingPods, container: Container) -> str:
    if container.name == failing.pod.main.name:
        return f"{failing.app.name} keeps crashing"
    return f"container {container.name} of {failing.app.name} crashes"


def _most_informative(errors: list[str], last_line: str) -> str:
    """Return the latest error that states a fault, or else the first that is more detailed than the last line."""
    for error in errors:
        if classify_error_fault(error):
            return error
    return next((error for error in reversed(errors) if len(error) > max(len(last_line), _MAX_TERSE_ERROR_CHARS)), "")


def _how_it_exits(status: ContainerStatus) -> str:
    exit_code = status.ended.exit_code if status.ended else 0
    how = f"crashes with exit code {exit_code}" if exit_code else "keeps exiting"
    return f"{how} and has restarted {format_count(status.restart_count, 'time')}" if status.restart_count else how


def _crash_certainty(status: ContainerStatus, error: str) -> float:
    if status.ready or not status.restart_count:
        return POSSIBLE
    return CERTAIN if error else PROBABLE


def _running_init_container(pod: Pod) -> Container | None:
    for status in pod.status.init_container_statuses:
        if status.state.running and not status.ready:
            declared = {container.name: container for container in pod.spec.init_containers}
            return declared.get(status.name) or Container(name=status.name)
    return None


def _stuck(failing: FailingPods, waited: timedelta, detail: str = "") -> DetectedDefect:
    """Return the defect of a stuck pod. `detail` continues the sentence that describes it."""
    what = f"A pod of {failing.app.name} has not been ready for {format_duration(waited.total_seconds())}{detail}."
    return build_pod_defect(
        failing,
        fault="service_down",
        title=f"a pod of {failing.app.name} does not become ready",
        what=what,
        fix=f"Read the events and logs of the pod {failing.pod.name}.",
        command=format_object_command(failing.pod, "describe"),
        aspect=select_whole_template,
        certainty=POSSIBLE if waited >= _STUCK_AFTER or not failing.app.ready_pods else LATENT,
        is_symptom=True,
    )


def _stuck_initialising(
    failing: FailingPods, container: Container, waited: timedelta, cluster: InspectedCluster
) -> DetectedDefect:
    name = container.name
    if container.restart_policy == "Always":
        detail = f", because its sidecar container {name} is not ready"
    else:
        detail = f", because its init container {name} has not finished"
    line = find_exit_line(list_recent_output(failing, cluster, name))
    if line:
        detail += f" (its last output is {quote_line(line, failing.app.service)})"
    defect = replace(
        _stuck(failing, waited, detail),
        title=f"{failing.app.name} is stuck waiting for its container {name}",
        containers=(name,),
        fix=f"Find out what {name} is waiting for.",
        command=format_object_command(failing.pod, "logs", "-c", name),
    )
    return add_error_cause(defect, failing, container, line, cluster)


def _stuck_unready(failing: FailingPods, waited: timedelta) -> DetectedDefect:
    app, pod = failing.app, failing.pod
    if isinstance(app.owner, Job) and (sidecars := _outliving(pod)):
        what = f"Job {app.owner.name} cannot finish: its work is done, but the sidecar {sidecars} is still running."
        fix = f"Run {sidecars} as a native sidecar, which Kubernetes stops when the Job's work is done."
        return replace(
            _stuck(failing, waited), title=f"a sidecar keeps the job {app.name} from finishing", what=what, fix=fix
        )
    if gate := _failing_gate(pod):
        detail = f", because its readiness gate {gate.type} reports {quote_full_message(gate.message or gate.reason)}"
        defect = _stuck(failing, waited, detail)
        fix = f"Correct the health check that the gate reports on, or make {app.name} pass it."
        return replace(
            defect,
            title=f"{app.name} fails its readiness gate",
            fix=fix,
            certainty=CERTAIN if waited >= _STUCK_AFTER else defect.certainty,
        )
    if failing.is_creating and (message := failing.warning("FailedCreatePodSandBox", "FailedCreatePodContainer")):
        return _stuck(failing, waited, f", because its sandbox cannot be created: {quote_message(message)}")
    unready = pod.status.condition("Ready", "False")
    return _stuck(failing, waited, f": {quote_message(unready.message)}" if unready and unready.message else "")


def _failing_gate(pod: Pod) -> StatusCondition | None:
    """Return the readiness gate that keeps a pod unready, if the gate gives a reason."""
    unready = pod.status.condition("Ready", "False")
    if unready is None:
        return None
    gates = (each for each in pod.status.conditions if f'gate "{each.type}"' in unready.message)
    return next((gate for gate in gates if gate.message or gate.reason), None)


def _job_failure(app: App, job: Job, condition: StatusCondition, cluster: InspectedCluster) -> DetectedDefect:
    pods = (pod for pod in app.pods if pod.owner and pod.owner.name == job.name)
    ends = (status.ended for pod in pods for status in pod.statuses)
    crashes = [ended for ended in ends if ended and ended.exit_code]
    line = find_exit_line(cluster.output(app, job.created))
    fault = _fault(line)
    title = add_error_to_title(f"the job {app.name} failed", line)
    what = f"Job {job.name} has failed ({condition.reason})"
    if any(crash.reason == "OOMKilled" for crash in crashes):
        fault = "out_of_memory"
        title = f"the job {app.name} ran out of memory"
        what += ", because its container was OOM-killed at its memory limit"
    elif crashes:
        what += f" with exit code {crashes[-1].exit_code}"
    what += f", and its last output was {quote_line(line, app.service)}." if line else "."
    fix = f"Read the logs of Job {job.name}, correct the cause, and run the Job again."
    command = format_object_command(
        job, "logs" if crashes else "describe"
    )  # a Job that runs out of time deletes its pods
    return DetectedDefect(
        app=app,
        fault=fault,
        title=title,
        what=what,
        fix=fix,
        command=command,
        since=condition.last_transition_time or job.created,
        certainty=POSSIBLE,
        is_symptom=True,
        victims=_prepared_by(app, cluster),
    )


def _prepared_by(job: App, cluster: InspectedCluster) -> tuple[ServiceName, ...]:
    """Return the service that a Job is named after. A Job such as orders-migrate prepares something for it."""
    app = cluster.apps_inside(job.namespace).get(job.name.rpartition("-")[0])
    return (app.service,) if app else ()


def _outliving(pod: Pod) -> str:
    """Return the names of the containers that still run after the main container has succeeded."""
    states = {each.name: each.state for each in pod.status.container_statuses}
    ended = states[pod.main.name].terminated if pod.main.name in states else None
    return (
        join_with_and([name for name, state in states.items() if state.running])
        if ended and not ended.exit_code
        else ""
    )


def _fault(line: str) -> FaultKind:
    return classify_error_fault(line) or "service_down"
