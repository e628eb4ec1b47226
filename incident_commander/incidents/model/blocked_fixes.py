"""Finds the settings that keep a fix from running, whether a model or the built-in checks would propose it."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.diagnosis.findings import Defect, DefectFix
from incident_commander.core.fixes.live_actions import CLUSTER_KEYS_NOTE, advise_turning_on
from incident_commander.core.fixes.plan import NOT_SET_UP_RULE, Action, Authorisation, Plan, is_same_fix
from incident_commander.core.fixes.policy import Circumstances, PastAction
from incident_commander.core.fixes.possible_fixes import PossibleFix, PossibleFixes
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.proposal_texts import DRY_RUN, FIX_BLOCKED, FIX_NOT_ALLOWED
from incident_commander.core.texts.wording import add_full_stop, join_sentences
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.supported import is_supported
from incident_commander.fixes.agents.workloads import find_running_workload
from incident_commander.fixes.catalogue import ActionSpec, Catalogue
from incident_commander.fixes.completion import complete_plan
from incident_commander.fixes.from_model.blocked_cures import list_blocked_cures
from incident_commander.fixes.policy.authority import (
    apply_rate_limits,
    build_past_action,
    compute_rate_window_start,
    join_step_decisions,
)
from incident_commander.fixes.policy.policy import NO_MATCHING_RULE, NOT_ALLOWED_RULES

from ..workers import Workers


async def split_blocked_fixes(
    possible: PossibleFixes, case: Case, environment: Environment, catalogue: Catalogue, database: Database
) -> PossibleFixes:
    """Move the fixes that the configuration would refuse to `blocked`, each with all the settings to change.

    A fix that no setting would allow is left out. The kill switch is no setting, so a proposal waits for it.
    While a worker of an earlier version runs, the result has nothing that it could not read, such as several steps.
    """
    configuration = await _read_configuration(case, environment, catalogue, database)
    async with database.read() as unit:
        has_earlier_worker = await unit.has_earlier_worker()
    checked = [await configuration.check(fix) for fix in (*possible.fixes, *possible.blocked)]
    runnable = tuple(fix for fix in checked if fix and not fix.blocked_by)

    def is_worth_naming(fix: PossibleFix) -> bool:
        is_new = catalogue[fix.action.name].opt_in or fix.action.runbook is not None
        can_run_otherwise = any(is_same_fix(fix.action, other.action) for other in runnable)
        return not (has_earlier_worker and is_new) and not can_run_otherwise

    blocked = tuple(fix for fix in checked if fix and fix.blocked_by and is_worth_naming(fix))
    max_steps = 1 if has_earlier_worker else possible.max_steps
    return possible.updated({"fixes": runnable, "blocked": blocked, "max_steps": max_steps})


async def explain_blocked_cure(
    defect: Defect, case: Case, environment: Environment, catalogue: Catalogue, database: Database, analysts: Workers
) -> str:
    """Name the fix for a defect on a host and all the settings that block it. It is empty if there is no such fix."""
    listed = await analysts.examine(list_blocked_cures, case, defect, catalogue)
    blocked = (await split_blocked_fixes(listed.value, case, environment, catalogue, database)).blocked
    return (
        f"{FIX_NOT_ALLOWED} {blocked[0].description}. {blocked[0].blocked_by} Then investigate again."
        if blocked
        else ""
    )


async def explain_dry_run(plan: Plan, environment: Environment) -> str:
    """Say that a plan would only be a dry run, and how to change that. It is empty if the plan would really run."""
    if plan.action is None or environment.explain_not_live is None or not environment.offers(plan.action):
        return ""
    settings = await environment.explain_not_live(plan.action)
    is_dry_run = "`live" in settings or advise_turning_on(plan.action) in settings  # A missing key is no dry run.
    return join_sentences(DRY_RUN, settings) if is_dry_run else ""


def refuse_without_executor(plan: Plan, environment: Environment) -> Authorisation | None:
    """Return a refusal that names the missing setting if nothing is set up to run a plan, and None otherwise."""
    missing = (action for action in plan.actions if environment.executor is None or not environment.offers(action))
    if (action := next(missing, None)) is None:
        return None
    workloads = (check.workload for check in plan.checks if check.service == action.target)
    if get_action_kind(action).is_allowed_by_target:
        setting = _advise_hosts(action, environment)
    elif workload := next(filter(None, workloads), None):
        setting = _advise_cluster(action, workload.namespace, environment)
    else:
        setting = _advise_resource(action, environment, plan.cure)
    reason = join_sentences(FIX_BLOCKED, setting)
    return Authorisation(decision="deny", rule=NOT_SET_UP_RULE, reason=reason)


def require_executor(decided: Authorisation, plan: Plan, environment: Environment) -> Authorisation:
    """Refuse a permitted plan that nothing could run. A denial keeps its own reason, such as the trust level."""
    return decided if decided.decision == "deny" else refuse_without_executor(plan, environment) or decided


async def add_missing_settings(decided: Authorisation, plan: Plan, environment: Environment) -> Authorisation:
    """If no rule of the policy allows a plan, also name its other missing settings, so one change is enough."""
    if decided.decision != "deny" or decided.rule != NO_MATCHING_RULE or plan.action is None:
        return decided
    if environment.explain_not_live is None or not environment.offers(plan.action):
        return decided
    if not (by_executor := await environment.explain_not_live(plan.action)):
        return decided
    settings = _join_remedies(_advise_rule(plan.action, environment), by_executor)
    return decided.updated({"reason": join_sentences(add_full_stop(decided.reason), settings)})


async def explain_forbidden_steps(
    plan: Plan, case: Case, environment: Environment, catalogue: Catalogue, database: Database
) -> str:
    """Return why the policy refuses a plan's steps together, such as by a limit, or an empty string if it does not."""
    if not plan.steps:
        return ""
    configuration = await _read_configuration(case, environment, catalogue, database)
    decided = join_step_decisions([configuration.decide(plan, position) for position in range(len(plan.steps))])
    return decided.reason if decided.decision == "deny" else ""


async def _read_configuration(
    case: Case, environment: Environment, catalogue: Catalogue, database: Database
) -> _Configuration:
    now = await environment.clock.now()
    async with database.read() as unit:
        since = compute_rate_window_start(catalogue, now)
        history = await unit.passages.history(case.incident.practice_run, case.incident.id, since, without="")
    return _Configuration(case.incident, case.observations, environment, catalogue, now, history)


@dataclass(frozen=True, slots=True)
class _Configuration:
    incident: Incident
    telemetry: Observations
    environment: Environment
    catalogue: Catalogue
    now: datetime
    history: Sequence[PastAction]

    async def check(self, fix: PossibleFix) -> PossibleFix | None:
        """Return a fix with everything that blocks it, or None if nothing could run it."""
        environment = self.environment
        plan = await complete_plan(fix.plan, self.telemetry, environment)
        action = plan.action or fix.action
        added = (warning for warning in plan.warnings if warning not in fix.plan.warnings)
        fix = fix.updated({"plan": plan, "action": action, "description": join_sentences(fix.description, *added)})
        if action.obstacle:
            return fix.updated({"blocked_by": action.obstacle})
        if environment.executor is not None and environment.offers(action):
            by_executor = await environment.explain_not_live(action) if environment.explain_not_live else ""
        else:
            by_executor = _explain_missing_executor(fix, self.catalogue[action.name], self.telemetry, environment)
            if fix.blocked_by and (unlisted := _explain_unlisted(action, environment, fix.plan.cure)):
                fix, by_executor = fix.updated({"blocked_by": unlisted}), ""
            elif fix.blocked_by and not get_action_kind(action).is_allowed_by_target:
                by_executor = ""  # The platform has already named its own setting.
            elif not by_executor:
                return None
        settings = _join_remedies(fix.blocked_by, by_executor, self._explain_denial(fix))
        return fix.updated({"blocked_by": settings})

    def decide(self, plan: Plan, position: int) -> Authorisation:
        """Apply the policy and the rate limits to one step of a plan, as if the steps before it had just run."""
        action = plan.actions[position]
        earlier = (build_past_action(step, self.incident, self.now) for step in plan.actions[:position])
        history = (*self.history, *earlier)
        stated = action.target if get_action_kind(action).is_allowed_by_target else None
        circumstances = Circumstances(self.now, self.telemetry.topology.established(stated), history)
        decided = self.environment.policy.authorise(self.incident, plan.all_steps[position], circumstances)
        return apply_rate_limits(decided, self.catalogue[action.name], action, history, self.now)

    def _explain_denial(self, fix: PossibleFix) -> str:
        action, decided = fix.action, self.decide(fix.plan, 0)
        if decided.decision != "deny":
            return ""
        is_in_table = self.environment.is_policy_saved and decided.rule in NOT_ALLOWED_RULES
        if is_in_table or decided.rule == NO_MATCHING_RULE:
            return _advise_rule(action, self.environment)
        return decided.reason


def _join_remedies(*remedies: str) -> str:
    """Join some remedies. Turning a fix on in the table can be the remedy of several."""
    return join_sentences(*dict.fromkeys(remedies))


def _advise_rule(action: Action, environment: Environment) -> str:
    if environment.is_policy_saved:
        return advise_turning_on(action)
    return f"Add a rule to IC_POLICY_FILE that allows {action.name} on {action.listed_target} at this time."


def _advise_hosts(action: Action, environment: Environment) -> str:
    if "hosts" not in environment.file_sections:
        return _advise_connecting(f"the host of {action.target}")
    return f"Set up actions in IC_HOSTS_FILE, and add {action.name} to `live` there."


def _advise_cluster(action: Action, namespace: str, environment: Environment) -> str:
    if "clusters" not in environment.file_sections:
        return _advise_connecting(f"the namespace {namespace}")
    return (
        f"Add {namespace} to `act_in`, and {action.name} to `actions` and `live`, in IC_KUBERNETES_FILE. "
        f"{CLUSTER_KEYS_NOTE}"
    )


def _explain_unlisted(action: Action, environment: Environment, cure: DefectFix | None) -> str:
    """Name what the AWS resources lack for an action that changes one of them, or return an empty string."""
    if environment.listing is None or (cure is None and not get_action_kind(action).names_setting):
        return ""
    return environment.listing.explain_unlisted(action, cure, is_saved="resources" not in environment.file_sections)


def _advise_resource(action: Action, environment: Environment, cure: DefectFix | None) -> str:
    if unlisted := _explain_unlisted(action, environment, cure):
        return unlisted
    if "resources" not in environment.file_sections:
        return _advise_connecting(f"the system that runs {action.target}")
    return f"List the resource of {action.target} in IC_RESOURCES_FILE, and add {action.name} to `live` there."


def _advise_connecting(system: str) -> str:
    return f"On the Setup page, connect {system} under Your systems, and allow this fix under Fixes."


def _explain_missing_executor(
    fix: PossibleFix, spec: ActionSpec, telemetry: Observations, environment: Environment
) -> str:
    """Name the setting with which the target's platform would run a fix. It is empty if there is none."""
    action = fix.action
    if get_action_kind(action).is_allowed_by_target:
        return _advise_hosts(action, environment)
    if running := find_running_workload(telemetry.clusters, action.target):
        return _advise_cluster(action, running.workload.namespace, environment) if spec.patches else ""
    resources = (resource for account in telemetry.accounts for resource in account.resources)
    own = next((resource for resource in resources if resource.service == action.target), None)
    # A webhook can run any general action, so elsewhere only the undo of a recorded release is worth naming.
    is_fitting = own is not None or get_action_kind(action).undoes_release
    if is_fitting and (spec.cure_only or (spec.on and is_supported(action, frozenset(), telemetry))):
        meant = DefectFix(action=action.name, resource=own.id) if own else None
        return _advise_resource(action, environment, fix.plan.cure or meant)
    return ""
