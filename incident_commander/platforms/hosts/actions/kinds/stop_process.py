"""Stops a process that the host probe has measured as a runaway or that a model has cited, with its descendants."""

from collections.abc import Iterator

from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Defect, FaultKind
from incident_commander.core.fixes.arguments import TextArgument
from incident_commander.core.fixes.plan import Action, Argument, Check, HostStep, StepSubject
from incident_commander.core.hosts import HostReport, HostState, RunawayProcess
from incident_commander.core.marks import mark_text
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import capitalise_first_letter, format_utc_date_time, join_with_and
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import PLAUSIBLE, SHOWN, Rating
from incident_commander.fixes.catalogue import ActionSpec

from ...runaways import Runaway, list_runaways
from ..permitted import ALL_SERVICE_KINDS, PermittedAction, PermittedFix
from ..runaway_files import is_filling
from ..units import list_host_components, list_reports

FAULTS: dict[str, FaultKind] = {
    "disk": "disk_full",
    "cpu": "noisy_neighbour",
    "memory": "memory_leak",
    "connections": "connection_pool_exhaustion",
    "port": "service_down",
}
"""The kind of fault that a runaway brings about, by the resource that it takes."""
MIN_HOST_SHARE = 0.5
"""A process that has always taken much of a resource is suspected only if it takes this share of all there is."""


class ProcessFix(PermittedFix):
    """The stopping of a group of equal processes, which an order can name by any of their IDs."""

    def is_named_by(self, order: Action) -> bool:
        if "pid" not in order.arguments:
            return not self.cited_as  # Only a runaway can be meant without its ID.
        return _parse_pids(order) <= set(_list_pids(self.steps))


class HostStopProcess(PermittedAction):
    name = "stop_process"
    removes_cause = True
    frees_shared_resource = True
    no_use = "The host probe has found no runaway process that belongs to {component}."
    entry = ActionSpec(
        word="stop a process",
        verb="Stop a process on",
        noun="Stopping the process",
        description="Stops a runaway process on a host and its descendants, with SIGTERM and then SIGKILL.",
        summary="stop the runaway process",
        addresses=tuple(FAULTS.values()),
        target_kinds=ALL_SERVICE_KINDS,
        arguments={
            "pid": TextArgument(
                type="text",
                optional=True,
                max_length=100,
                describe="the ID of the process, or the IDs of a group of equal processes with commas between them",
            )
        },
        reversible=False,
        approval_only=True,
        opt_in=True,
        effects=(("errors", "down"), ("latency", "down"), ("saturation", "down"), ("availability", "up")),
        preconditions=(),
        cool_down_seconds=60,
        max_per_hour=6,
        disturbs=0.0,
        takes_seconds=30,
        risk=0.1,
    )

    def list_permits(self, telemetry: Observations) -> Iterator[PermittedFix]:
        components = frozenset(name for host in telemetry.hosts for name in list_host_components(host))
        for host, report in list_reports(telemetry):
            runaways = (runaway for runaway in list_runaways(host.name, report) if runaway.first.resource in FAULTS)
            fixes = [_build_fix(runaway, host, report, telemetry) for runaway in runaways]
            yield from fixes
            suspects = {pid for fix in fixes if fix.concerns for pid in _list_pids(fix.steps)}
            others = (process for process in report.stoppable_processes if str(process.pid) not in suspects)
            yield from (_build_cited_fix(process, host, report, components) for process in others)

    def is_completed_by(self, action: Action, other: Action) -> bool:
        return other.name != action.name and other.host_names == action.host_names

    def find_unnamed_loss(self, ordered: Action, resolved: Action) -> dict[str, Argument]:
        stopped = _list_pids(resolved.hosts)
        return {} if _parse_pids(ordered).issuperset(stopped) else {"pid": ",".join(stopped)}

    def describe_step(self, action: Action, step: HostStep) -> str:
        names = [other.subject.name for other in action.hosts if other.subject]
        return f"Stop the {'process' if len(names) <= 1 else 'processes'} {join_with_and(names)}"

    def rate_recovery(self, fix: PermittedFix, case: Case) -> Rating:
        return Rating(SHOWN if fix.defect else PLAUSIBLE, "Stopping the process would free what the services need.")

    def rate_feasibility(self, fix: PermittedFix, case: Case) -> Rating:
        return Rating(PLAUSIBLE, "The host allows stopping the process, but its unfinished work would be lost.")

    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        return {"process": step.subject.id} if step.subject else {}

    def build_checks(self, action: Action, fix: PermittedFix, context: FixContext) -> tuple[Check, ...]:
        from ..checks import build_host_goal_checks

        processes = tuple((step.host, step.subject.id) for step in fix.steps if step.subject)
        condition = f"the process {fix.arguments['pid']} on {fix.steps[0].host} is gone"
        return build_host_goal_checks(action, context, "process_is_gone", condition, processes)


def _parse_pids(action: Action) -> set[str]:
    """Return the IDs that an order names. Without any, the result has an empty string, which matches no process."""
    return {pid.strip() for pid in str(action.arguments.get("pid", "")).split(",")}


def _list_pids(steps: tuple[HostStep, ...]) -> list[str]:
    return [step.subject.id.partition(":")[0] for step in steps if step.subject]


def _build_fix(runaway: Runaway, host: HostState, report: HostReport, telemetry: Observations) -> PermittedFix:
    """Return the fix for a runaway. Its target is the service that the process is part of, or else the machine."""
    first = runaway.first
    target = _find_target(first, host)
    servers = _find_servers(runaway, host, telemetry)
    affected = list_host_components(host).union(servers, (target,))
    defect = Defect(
        service=target,
        fault=FAULTS[first.resource],
        check=f"runaway_{first.resource}",
        host=host.name,
        object=f"process {first.pid}",
        what=f"{capitalise_first_letter(runaway.what)}.",
        fix=f"On {host.name}, stop {runaway.name}.",
        since=first.first_seen,
        affected=tuple(sorted(affected)),
    )
    clients = {caller for caller, callee in telemetry.topology.calls if callee in servers}
    return ProcessFix(
        service=target,
        sign=defect.what,
        since=defect.since,
        arguments={"pid": str(first.pid)},
        steps=_build_steps(runaway),
        permit=first.stop,
        cures=(runaway.cure,),
        harms=tuple(_list_harms(runaway, report)),
        concerns=affected | clients if _is_suspect(runaway, report, servers, telemetry) else frozenset(),
        measured=defect,
    )


def _build_cited_fix(
    process: RunawayProcess, host: HostState, report: HostReport, components: frozenset[ServiceName]
) -> PermittedFix:
    """Return the fix for a process that need not be a runaway. It can hold up any component, as with a lock."""
    alone = Runaway(host.name, (process,))
    # The report's facts give no IDs, so a process outside any service can also be cited by the name of its group.
    by_group = () if process.service else (f" {process.group} on {host.name}{ending}" for ending in " ,")
    return ProcessFix(
        service=_find_target(process, host),
        arguments={"pid": str(process.pid)},
        steps=_build_steps(alone),
        permit=process.stop,
        harms=tuple(_list_harms(alone, report)),
        concerns=frozenset() if _is_main_of_server(process, report) else components,
        cited_as=(alone.name, *by_group),
    )


def _find_target(process: RunawayProcess, host: HostState) -> ServiceName:
    return host.service_named(process.service) or ServiceName(process.service or host.component)


def _build_steps(runaway: Runaway) -> tuple[HostStep, ...]:
    subjects = (
        StepSubject(id=process.id, name=f"{process.pid} ({process.program}, user {process.user})")
        for process in runaway.processes
    )
    unit = runaway.first.service or runaway.host
    return tuple(HostStep(host=runaway.host, unit=unit, subject=subject) for subject in subjects)


def _is_main_of_server(process: RunawayProcess, report: HostReport) -> bool:
    return process.is_main and any(listener.service == process.service for listener in report.listeners)


def _find_servers(runaway: Runaway, origin: HostState, telemetry: Observations) -> dict[ServiceName, int]:
    """Return the service that a runaway holds connections to, with the number of all connections that it has."""
    first, servers = runaway.first, {}
    for host, report in list_reports(telemetry) if first.resource == "connections" else ():
        is_local = host is origin and (first.subject.startswith("127.") or first.subject == "::1")
        if is_local or first.subject in (*report.addresses, *host.aliases):
            names = {listener.service for listener in report.listeners if listener.port == first.port}
            for service in report.services:
                if service.name in names and service.samples and (component := host.service_named(service.name)):
                    servers[component] = service.samples[-1].incoming_connections
    return servers


def _is_suspect(runaway: Runaway, report: HostReport, servers: dict[ServiceName, int], telemetry: Observations) -> bool:
    """Return whether a runaway can explain an incident. A server that is busy is restarted or scaled, not stopped."""
    first = runaway.first
    if _is_main_of_server(first, report):
        return False
    if first.resource == "disk":
        return any(is_filling(disk) for disk in report.disks if first.subject in (file.path for file in disk.grown))
    if servers:
        return runaway.amount > MIN_HOST_SHARE * min(servers.values())
    began = first.started_at if first.first_seen <= report.first_sampled_at else first.first_seen
    capacity = {"cpu": report.cpus, "memory": report.memory_bytes}.get(first.resource, float("inf"))
    return first.resource == "port" or began >= telemetry.window.start or runaway.amount >= MIN_HOST_SHARE * capacity


def _list_harms(runaway: Runaway, report: HostReport) -> Iterator[str]:
    first = runaway.first
    if first.is_main:
        yield f"This is the main process of {first.service}, which stays down unless its manager starts it again."
    elif first.service:
        yield f"The process is part of {first.service}. Any work that it is doing for that service will fail."
    yield mark_text("irreversible", "This cannot be undone.") + (
        f" {first.program} has been running since {format_utc_date_time(first.started_at)} UTC, "
        "and its work will be left unfinished. It is killed if it does not exit within 10 seconds."
    )
    if first.children:
        yield f"The processes that it has started are stopped too: {join_with_and(first.children)}."
    if first.resource == "disk":
        writers = (file.writer for disk in report.disks for file in disk.grown if file.path == first.subject)
        if any(writer and writer.is_inferred for writer in writers):
            yield f"The process was not seen with {first.subject} open. It was identified by how much data it wrote."
        if not first.subject.endswith(" (deleted)"):
            yield f"Stopping the process does not by itself free the space of {first.subject}."
    if first.resource == "port":
        yield f"Stopping the process does not by itself start {first.subject}."
