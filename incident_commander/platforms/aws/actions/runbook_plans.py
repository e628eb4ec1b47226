"""Plans the webhooks and Automation documents that the resources file describes as runbooks."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Hypothesis
from incident_commander.core.fixes.plan import Action, Check, Plan
from incident_commander.core.fixes.runbooks import RunbookDescription, parse_parameter_values
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc
from incident_commander.fixes.actions.platform_action import CandidatePlan, FixContext, PlanOrReason, PlatformAction
from incident_commander.fixes.actions.runbooks import (
    RunbookFix,
    RunbookPlanner,
    Values,
    build_runbook_arguments,
    find_only_values,
    find_runbook_proof,
)
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.opinions import rate_alert_relief
from incident_commander.fixes.agents.preference import SHOWN, Rating
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.fixes.verification import build_aws_fix_checks

from .base import AwsTarget
from .operation import Task


class ListedRunbooks(RunbookPlanner, PlatformAction[RunbookFix, AwsTarget]):
    """No defect of an AWS account has a runbook as its cure, so these plans begin with a measured fault or a choice."""

    signal = "metrics"

    def list_candidates(self, telemetry: Observations) -> Iterator[RunbookFix]:
        """Yield the runbooks for the faults that are measured."""
        for listed in telemetry.topology.runbooks:
            if proof := find_runbook_proof(listed.runbook, listed.service, telemetry):
                fix = _build_fix(listed.service, listed.runbook, find_only_values(listed.runbook), telemetry)
                yield replace(fix, sign=proof.sentence, since=convert_epoch_to_utc(proof.since))

    def plan_for_cause(self, cause: Hypothesis, context: FixContext) -> Iterator[PlanOrReason]:
        for fix in self.list_candidates(context.telemetry):
            try:
                if fix.service == cause.service and cause.fault in fix.runbook.fixes:
                    plan = self._plan(fix.service, fix.runbook, context, fix.values)
                    yield plan.updated({"cure": DefectFix(action=self.name, resource=fix.runbook.name)})
            except OutOfBounds as error:
                yield str(error)

    def plan_for_model(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        """Yield the runbooks of a service, or of the services on a host."""
        hosts = (host for host in context.telemetry.hosts if host.component == service)
        blamed = {service, *(name for host in hosts for _, name in host.services)}
        for listed in context.telemetry.topology.runbooks:
            if listed.service in blamed:
                plan = partial(self._plan, listed.service, listed.runbook, context)
                yield from self.offer_runbook(listed.runbook, plan, context.fault)

    def plan_order(self, action: Action, context: FixContext) -> Plan | None:
        runbooks = {runbook.name: runbook for runbook in _list_own(action.listed_target, context.telemetry)}
        if action.name != self.name or action.arguments.get("name") not in runbooks:
            return None
        runbook = runbooks[str(action.arguments["name"])]
        values = find_only_values(runbook) | parse_parameter_values(action.arguments.get("parameters"))
        return self._plan(action.listed_target, runbook, context, values)

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> None:
        return None

    def plan_defect_fix(self, defect: Defect, cure: DefectFix, context: FixContext) -> str:
        return "No runbook in the resources file fixes this defect."

    def explain_closed(self, action: Action) -> str:
        return f"Add `propose = true` to the runbook {action.arguments['name']} in the resources file."

    def rate_problem(self, fix: RunbookFix, case: Case) -> Rating:
        return Rating(SHOWN, fix.sign)

    def rate_relief(self, fix: RunbookFix, case: Case) -> Rating:
        return rate_alert_relief(fix.service, None, case)

    def create_operation(self, action: Action, target: AwsTarget) -> Task:
        return target.resource.operations()[self.name](
            target.aws, target.resource, target.catalogue[self.name].on["ssm_automation"]
        )

    def build_checks(self, action: Action, fix: RunbookFix, context: FixContext) -> tuple[Check, ...]:
        return build_aws_fix_checks(fix.service, context.catalogue[self.name], context.telemetry, context.relieved)

    def _plan(self, service: ServiceName, runbook: RunbookDescription, context: FixContext, values: Values) -> Plan:
        fix = _build_fix(service, runbook, values, context.telemetry)
        action = self.build_runbook_action(fix, context.catalogue)
        plan = self.build_plan(action, fix, context, f"{self.describe(action)}.", None)
        return plan.updated({"reversible": runbook.undo not in ("", "impossible")})


def _list_own(service: ServiceName, telemetry: Observations) -> list[RunbookDescription]:
    return [listed.runbook for listed in telemetry.topology.runbooks if listed.service == service]


def _build_fix(service: ServiceName, runbook: RunbookDescription, values: Values, seen: Observations) -> RunbookFix:
    return RunbookFix(
        service=service,
        sign="",
        since=seen.window.start,
        arguments=build_runbook_arguments(runbook, values),
        runbook=runbook,
        values=values,
        others=_list_own(service, seen),
    )
