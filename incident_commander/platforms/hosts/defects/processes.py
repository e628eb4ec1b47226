"""Observes the services that have stopped, are suspended, keep restarting or have reached a limit."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from datetime import timedelta
from itertools import pairwise, takewhile

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.hosts import HostService, LimitChange, ServiceEvent, ServiceSample
from incident_commander.core.texts.host_texts import describe_limit_change
from incident_commander.core.texts.wording import format_count
from incident_commander.diagnosis.meaning.errors import extract_error_excerpt, parse_error
from incident_commander.diagnosis.observations.observation import Advice, Observation
from incident_commander.diagnosis.words import quote_log_message

from .failed_starts import describe_failed_start
from .restart_commands import build_restart_command
from .view import HostView, describe_event_time

_MIN_SHARE_OF_LIMIT = 0.95
"""A process at its limit keeps closing a few files or threads, so a sample rarely shows the limit itself."""
_MIN_SHARE_OF_LOWERED_LIMIT = 0.7
"""A throttled container uses less than its CPU limit on average, and its page cache takes a part of its memory."""
_MIN_CRASH_LOOP_RESTARTS = 3
"""Fewer restarts without a reason may be somebody's work."""
_UNDATED_FACTOR = 0.5
"""Scales the size of a failure that is older than the report. It may have been harmless for a long time."""
_MAX_EXIT_DELAY_SECONDS = 5.0
"""An error that a service logs at most this long before it exits is taken to be its reason."""
_MAX_FAILED_START_SECONDS = 60.0
"""A service that stops again this soon after a start has not recovered."""
_MAX_TITLE_TIME_ERROR = timedelta(minutes=1)
"""A title gives the time of an exit in whole minutes, so it must be known this exactly."""
_STARTS_AND_STOPS = ("started", "restarted", "stopped")
_KILLED = "signal SIGKILL"
"""Unlike SIGSEGV or SIGABRT, this signal comes from outside the process."""
_EXIT_REASONS = {
    "exit-code": "{it} exited with status {}",
    "signal": "{it} was killed by {}",
    "core-dump": "{it} crashed with {}",
    "oom-kill": "the kernel killed {it} because it ran out of memory",
    "start-limit-hit": "{it} crashed too often for systemd to start it again",
    "watchdog": "{it} stopped answering its watchdog",
    "timeout": "{it} took too long to start or stop",
}


def observe_stopped_services(view: HostView) -> Iterator[Observation]:
    """Yield the services that have stopped, also if they have been started again since."""
    for service, component in view.services():
        subject = f"the service {service.name} on {view.name}"
        for stop in view.events_of(service.name, "stopped"):
            since, until = view.time_of(stop), _find_end_of_stop(stop, service, view)
            outcome = "is not running" if until is None else "was started again later"
            what = f"{subject} stopped {describe_event_time(stop)}{_because(stop.reason)} and {outcome}"
            what += _last_error(stop, component, view)
            advice = _advise_start(service, view) if until is None else None
            down = view.observation("down", component, what, since, view.fit_of_state(since, until), advice)
            yield _mark_end(
                replace(
                    down, exit_title=_describe_exit(component, stop.reason, stop), was_killed=stop.reason == _KILLED
                ),
                until,
            )
        if service.state == "failed":
            what = f"{subject} has failed{_because(service.exit_reason)} and is not running"
            advice = _advise_start(service, view)
            down = view.observation("down", component, what, view.period.onset, _UNDATED_FACTOR, advice)
            yield replace(
                down,
                exit_title=_describe_exit(component, service.exit_reason),
                was_killed=service.exit_reason == _KILLED,
            )


def observe_suspended_services(view: HostView) -> Iterator[Observation]:
    for service, component in view.services():
        for pause in view.events_of(service.name, "paused"):
            since, until = view.time_of(pause), _end_of(pause, service, view, "resumed", "restarted", "stopped")
            what = (
                f"the processes of {service.name} on {view.name} were frozen by a signal such as "
                f"SIGSTOP {describe_event_time(pause)}"
            )
            advice = build_restart_advice(service, view, "resume or restart") if until is None else None
            frozen = view.observation("suspended", component, what, since, view.fit_of_state(since, until), advice)
            yield _mark_end(frozen, until)


def observe_service_restarts(view: HostView) -> Iterator[Observation]:
    """Yield the kills for lack of memory and the restarts. A single restart without a reason is only a change."""
    for service, component in view.services():
        subject = f"{service.name} on {view.name}"
        events = view.events_of(service.name, "stopped", "restarted", "started", "out_of_memory")
        for kill in (each for each in events if each.what == "out_of_memory" or each.reason == "oom-kill"):
            what = f"the kernel killed a process of {subject} {describe_event_time(kill)}, because it ran out of memory"
            yield _event("out_of_memory", component, what, kill, view)
        yield from _observe_restarts(service, component, view)


def observe_reached_limits(view: HostView) -> Iterator[Observation]:
    """Yield the services that have used up their file descriptors or their tasks, or a limit that was lowered."""
    for service, component in view.services():
        yield from _observe_lowered_limits(service, component, view)
        limits: dict[str, tuple[int | None, Callable[[ServiceSample], int]]] = {
            "file descriptors": (service.open_files_limit, lambda sample: sample.open_files),
            "tasks": (service.task_limit, lambda sample: sample.threads),
        }
        for resource, (limit, use) in limits.items():
            if limit and (full := _latest_full_samples(service.samples, use, limit)):
                what = f"the service {service.name} on {view.name} uses {use(full[-1]):,} of its {limit:,} {resource}"
                since = view.period.onset if full[0] is service.samples[0] else full[0].at
                advice = build_restart_advice(service, view, f"find out what holds the {resource}, and then restart")
                yield view.observation("out_of_files", component, what, since, view.fit_of_state(since), advice)


def _observe_lowered_limits(service: HostService, component: ServiceName, view: HostView) -> Iterator[Observation]:
    latest = {change.resource: change for change in view.report.limit_changes if change.subject == service.name}
    for change in latest.values():
        since = view.time_of(change)
        if not change.is_by_probe and not view.is_response(since) and _is_held_back(service, change):
            what = f"{describe_limit_change(change, view.name)} {describe_event_time(change)}"
            what += f", and {service.name} now uses most of it"
            advice = view.advice(f"service {service.name}", f"give {service.name} its previous limit.")
            yield view.observation("throttled", component, what, since, view.fit_of_state(since), advice)


def _is_held_back(service: HostService, change: LimitChange) -> bool:
    """Return whether a container uses most of a limit on its CPU or its memory that was lowered."""
    samples = [sample for sample in service.samples if sample.at >= int(change.at.timestamp())]
    if not samples or not change.now or (change.before is not None and change.before <= change.now):
        return False
    first, last = samples[0], samples[-1]
    cores = (last.cpu_seconds - first.cpu_seconds) / max(1.0, last.at - first.at)
    use = {"cpu": cores, "memory": last.memory_bytes}.get(change.resource, 0.0)
    return use >= _MIN_SHARE_OF_LOWERED_LIMIT * change.now


def _observe_restarts(service: HostService, component: ServiceName, view: HostView) -> Iterator[Observation]:
    # A sample that falls between the end of one process and the start of the next sees a stop instead of a restart.
    events = view.events_of(service.name, "restarted", "stopped")
    exits = [event for event in events if event.at.timestamp() >= view.period.baseline_end(0)]
    timely = [event for event in exits if view.fit_of_state(view.time_of(event))]
    restarts = [event for event in timely if event.what == "restarted"]
    subject = f"the service {service.name} on {view.name}"
    is_loop = len(timely) >= _MIN_CRASH_LOOP_RESTARTS or sum(1 for event in timely if event.reason) > 1
    if is_loop or any(event.reason for event in restarts):
        first, latest = timely[0], timely[-1].at.timestamp()
        count = format_count(len(timely), "time")
        what = f"{subject} restarted {count}, the first time {describe_event_time(first)}{_because(first.reason)}"
        goes_on = service.state != "running" or (is_loop and view.period.may_go_on(latest))
        yield _mark_end(_event("crashed", component, what.removesuffix(","), first, view), None if goes_on else latest)
    elif restarts and not view.is_response(view.time_of(restarts[0])):
        what = f"{subject} was restarted {describe_event_time(restarts[0])}"
        yield _event("changed", component, what, restarts[0], view)


def _latest_full_samples(
    samples: Sequence[ServiceSample], use: Callable[[ServiceSample], int], limit: int
) -> list[ServiceSample]:
    return list(takewhile(lambda sample: use(sample) >= _MIN_SHARE_OF_LIMIT * limit, reversed(samples)))[::-1]


def _event(kind: str, component: ServiceName, what: str, event: ServiceEvent, view: HostView) -> Observation:
    at = view.time_of(event)
    return view.observation(kind, component, what, at, view.fit_of_state(at))


def _mark_end(observation: Observation, until: float | None) -> Observation:
    return observation if until is None else replace(observation, is_ongoing=False, until=until)


def _end_of(event: ServiceEvent, service: HostService, view: HostView, *whats: str) -> float | None:
    """Return the earliest time at which the state that an event began can have ended, also through our own action."""
    own = (each for each in view.report.service_events if each.subject == event.subject and each.what in whats)
    ends = [max(event.at, later.after or later.at) for later in own if later.at > (event.after or event.at)]
    if not ends and service.state == "running":
        ends = [max(event.at, service.started_at or event.at)]
    return ends[0].timestamp() if ends else None


def _find_end_of_stop(stop: ServiceEvent, service: HostService, view: HostView) -> float | None:
    """Return when a stopped service came back. It has not if it is down now, and no start since then has lasted."""
    if service.state in ("stopped", "failed"):
        events = [event for event in view.report.service_events if event.subject == stop.subject]
        changes = [event for event in events if event.at >= stop.at and event.what in _STARTS_AND_STOPS]
        runs = (end.earliest - start.at for start, end in pairwise(changes) if start.what != "stopped")
        if all(run.total_seconds() <= _MAX_FAILED_START_SECONDS for run in runs):
            return None
    return _end_of(stop, service, view, "started", "restarted")


def _because(exit_reason: str) -> str:
    result, _, value = exit_reason.partition(" ")
    return f", because {_EXIT_REASONS[result].format(value, it='it')}," if result in _EXIT_REASONS else ""


def _describe_exit(component: ServiceName, exit_reason: str, stop: ServiceEvent | None = None) -> str:
    """Say for a title how a service ended, and when if the minute is known. It is empty if the host gives no reason."""
    result, _, value = exit_reason.partition(" ")
    if result not in _EXIT_REASONS:
        return ""
    statement = _EXIT_REASONS[result].format(value, it=component)
    is_dated = stop is not None and stop.at - stop.earliest <= _MAX_TITLE_TIME_ERROR
    return f"{statement} at {stop.at:%H:%M} UTC" if stop and is_dated else statement


def _last_error(stop: ServiceEvent, component: ServiceName, view: HostView) -> str:
    """Quote what a service logged as it exited. A line with a known reason is already an observation of its own."""
    if not stop.reason.startswith(("exit-code", "core-dump")):
        return ""
    systemd_prefix = f"{stop.subject}.service: "
    for line in reversed(view.telemetry.logs):
        is_own = line.service == component and line.source.endswith(f" on {view.name}")
        is_complaint = line.level not in ("DEBUG", "INFO") and systemd_prefix not in line.message
        if is_own and is_complaint and abs((stop.at - line.at).total_seconds()) <= _MAX_EXIT_DELAY_SECONDS:
            reason = parse_error(line.message, is_routine=False)
            has_known_reason = reason is not None and not reason.is_vague
            return (
                ""
                if has_known_reason
                else f"; its last error was {quote_log_message(extract_error_excerpt(line.message), source=component)}"
            )
    return ""


def _advise_start(service: HostService, view: HostView) -> Advice:
    if failure := describe_failed_start(service, view.state, view.telemetry):
        fix = f"find out why {service.name} exits. A restart is not proposed, because {failure}."
        return view.advice(f"service {service.name}", fix)
    return build_restart_advice(service, view, "start")


def build_restart_advice(service: HostService, view: HostView, verb: str) -> Advice:
    """Return the advice to restart a service, which is a cure if its host allows that. `verb` precedes its name."""
    command = build_restart_command(service)
    cures = [DefectFix(action="restart", resource=view.name)] if "restart" in service.allows else []
    return view.advice(f"service {service.name}", f"{verb} {service.name}.", command, *cures)
