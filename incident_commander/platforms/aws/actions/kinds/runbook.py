"""Plans the webhooks and Automation documents that the resources file describes as runbooks."""

from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import DefectFix, Hypothesis
from incident_commander.core.fixes.plan import Action, Check, Plan
from incident_commander.core.telemetry import Observations
from incident_commander.fixes.actions.platform_action import FixContext, PlatformAction
from incident_commander.fixes.actions.runbooks import (
    RunbookFix,
    RunbookPlanner,
)
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import SHOWN, Rating
from incident_commander.fixes.verification import build_aws_fix_checks

from ..base import AwsTarget
from ..operation import Task


class ListedRunbooks(RunbookPlanner, PlatformAction[RunbookFix, RunbookFix, AwsTarget]):
    """No defect of an AWS account has a runbook as its cure, so these plans begin with a measured fault or a choice."""

    signal = "metrics"

    def list_candidates(self, component: ServiceName, telemetry: Observations) -> list[RunbookFix]:
        """Return the runbooks of a service, or of the services on a host."""
        hosts = (host for host in telemetry.hosts if host.component == component)
        services = {component, *(name for host in hosts for _, name in host.services)}
        uses: list[RunbookFix] = []
        for listed in (listed for listed in telemetry.topology.runbooks if listed.service in services):
            others = [other.runbook for other in telemetry.topology.runbooks if other.service == listed.service]
            use = RunbookFix(service=listed.service, runbook=listed.runbook, others=others, concerns=(component,))
            closed = f"Add `propose = true` to the runbook {listed.runbook.name} in the resources file."
            uses += use.list_examples(telemetry, closed)
        return uses

    def select_for_cause(self, cause: Hypothesis, telemetry: Observations) -> Iterator[RunbookFix]:
        """Give each use a cure, because the voters rate a plan by its candidate only if it has one."""
        for use in super().select_for_cause(cause, telemetry):
            yield replace(use, cures=(DefectFix(action=self.name, resource=use.runbook.name),))

    def select_for_order(self, action: Action, telemetry: Observations) -> RunbookFix | None:
        for use in self.list_candidates(action.listed_target, telemetry):
            if (use.service, use.runbook.name) == (action.listed_target, action.arguments.get("name")):
                return use.set_ordered_values(action)
        return None

    def plan_fix(self, fix: RunbookFix, context: FixContext) -> Plan:
        plan = self.build_plan(self.build_runbook_action(fix, context.catalogue), fix, context)
        return plan.updated({"reversible": fix.runbook.undo not in ("", "impossible")})

    def rate_problem(self, fix: RunbookFix, case: Case) -> Rating:
        return Rating(SHOWN, fix.sign)

    def create_operation(self, action: Action, target: AwsTarget) -> Task:
        return target.resource.operations()[self.name](
            target.aws, target.resource, target.catalogue[self.name].on["ssm_automation"]
        )

    def build_checks(self, action: Action, fix: RunbookFix, context: FixContext) -> tuple[Check, ...]:
        return build_aws_fix_checks(fix.service, context.catalogue[self.name], context.telemetry, context.relieved)
