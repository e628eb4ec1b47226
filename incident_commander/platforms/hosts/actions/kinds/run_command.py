"""Runs a short script that a model wrote, for one service on one host."""

from collections.abc import Iterator
from itertools import takewhile

from incident_commander.core.base import IncidentId, JsonObject, ServiceName
from incident_commander.core.fixes.plan import Action, Check, HostStep, Plan, TouchedService
from incident_commander.core.fixes.written import WrittenFix
from incident_commander.core.hosts import CommandLimits
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.host_texts import format_root_command_warning
from incident_commander.core.texts.wording import join_with_and
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.written_action import BlankFix
from incident_commander.fixes.catalogue import ActionSpec

from ...probe.limits import FULL_ROOT
from ..base import HostFix
from ..permitted import ALL_SERVICE_KINDS
from ..units import HostUnit, list_host_units, list_service_units
from ..written import WRITTEN_ARGUMENTS, WrittenHostAction

_SHARED = "the same host"


class HostRunCommand(WrittenHostAction):
    name = "run_command"
    entry = ActionSpec(
        word="written command",
        verb="Run a command for",
        noun="The command",
        description="Runs a short script that a model wrote, and a person reviewed, for one service on one host.",
        summary="run the reviewed command",
        addresses=(),
        target_kinds=ALL_SERVICE_KINDS,
        arguments=WRITTEN_ARGUMENTS,
        reversible=False,
        approval_only=True,
        opt_in=True,
        is_written=True,
        effects=(("errors", "down"), ("latency", "down"), ("availability", "up")),
        preconditions=(),
        cool_down_seconds=30,
        max_per_hour=6,
        disturbs=0.0,
        takes_seconds=30,
        risk=0.3,
    )

    def list_blanks(self, incident_id: IncidentId, service: ServiceName, telemetry: Observations) -> Iterator[BlankFix]:
        units = self.select_allowing(list_service_units(service, telemetry))
        ways = [(unit, limits) for unit in units for limits in unit.reported.command_limits]
        for unit, limits in sorted(ways, key=lambda way: bool(way[1].root_reason)):
            fix = WrittenFix(incident_id=incident_id, kind="command", target=service, units=(unit.step,), limits=limits)
            yield BlankFix(fix, _describe_blank(unit, limits))

    def plan_written_fix(self, fix: WrittenFix, context: FixContext) -> Plan:
        """Return the plan. If the command amounts to root, it touches its host and every service there."""
        from incident_commander.fixes.actions.touched_services import add_touched_services

        plan, (step,) = super().plan_written_fix(fix, context), fix.units
        if fix.limits is None or not fix.limits.root_reason:
            return plan
        touched = add_touched_services(plan, _list_neighbours(step, context.telemetry), context.telemetry)
        warning = format_root_command_warning(step.host)
        return touched.updated({"warnings": (warning, *plan.warnings)})  # One warning replaces one for each service.

    def describe(self, action: Action) -> str:
        return f"Run a command for {action.target} by hand" if action.is_by_hand else super().describe(action)

    def build_checks(self, action: Action, fix: HostFix, context: FixContext) -> tuple[Check, ...]:
        """Return the usual checks. But if the symptom is elsewhere, a command may end a job that nothing calls."""
        checks = super().build_checks(action, fix, context)
        suffering = {check.service for check in takewhile(lambda check: not check.units, checks)}
        called = {callee for _, callee in context.telemetry.topology.calls}
        if not suffering or action.target in suffering | called:
            return checks
        return tuple(check for check in checks if not check.units)

    def describe_step(self, action: Action, step: HostStep) -> str:
        return f"Run a command for {step.unit}"

    def list_harms(self, action: Action, fix: HostFix, telemetry: Observations) -> tuple[str, ...]:
        return (
            "A command cannot be undone. Files and data that it changes or deletes are not restored, even if it fails.",
            "It usually stops at the first step that fails. But after a failure before && or |, the next line runs.",
        )

    def build_written_request(self, fix: WrittenFix, step: HostStep, *, dry_run: bool) -> JsonObject:
        return fix.model_dump(mode="json", include={"limits"} if dry_run else {"script", "limits"})


def _list_neighbours(step: HostStep, telemetry: Observations) -> Iterator[TouchedService]:
    """Yield the host of a step, and the other services on it. People's shells and jobs are no services."""
    for unit in (unit for unit in list_host_units(telemetry) if unit.host.name == step.host):
        name = unit.reported.name
        if name == step.unit:
            yield TouchedService(service=unit.host.component, shared=_SHARED, host=step.host, unit=step.host)
        elif unit.reported.is_listed or unit.reported.kind != "process" or unit.host.service_named(name):
            yield unit.build_touched(name, _SHARED)


def _describe_blank(unit: HostUnit, limits: CommandLimits) -> str:
    place = f"inside the container {limits.container}" if limits.container else "on the host itself"
    sentences = [
        f"Run a command for {unit.reported.name} on {unit.host.name}, as the user {limits.user}, {place}.",
        "It runs with `/bin/sh -e` in the folder /, without input and without the service's environment variables.",
        f"It is killed after {limits.seconds} seconds.",
    ]
    if limits.root_reason:
        sentences.append(f"It counts as root, so prefer a place that does not. {limits.root_reason}")
    if limits.root_reason == FULL_ROOT:
        sentences.append("It has no limits. A daemon that it starts keeps running, and must redirect its output.")
    else:
        sentences.append("It can signal the processes of its user, has no capabilities, and cannot use sudo or su.")
        sentences.append("Every process that it starts ends with it, so it cannot start a daemon.")
    if limits.folders is not None:
        sentences.append(f"It may write only below {join_with_and([*limits.folders, '$TMPDIR'])}.")
    if limits.addresses is not None:
        sentences.append(f"It may connect only to {join_with_and(['this host', *limits.addresses])}.")
    return " ".join(sentences)
