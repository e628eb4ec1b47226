"""Chooses which of the proposed plans go to the vote, according to what the resources and the installation support."""

from functools import cache, partial
from pathlib import Path

from pydantic import RootModel

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.plan import Action, ActionName, Plan
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import Observations

from ..journal import JournalExecutor
from ..routing import RoutingExecutor
from .resolution import select_runnable_plans
from .workloads import find_running_workload, has_workload


def select_supported_plans(
    plans: tuple[Plan, ...], telemetry: Observations, environment: Environment
) -> tuple[Plan, ...]:
    """Return the plans to vote on.

    A plan is dropped if its target cannot support the action. Of the cures for an AWS defect, only the first that the
    installation can run is kept. If the installation can run no plan, the plans are kept as recommendations.
    """
    possible = tuple(plan for plan in plans if _is_possible(plan, telemetry, environment))
    runnable = select_runnable_plans(possible, partial(_is_offered, telemetry=telemetry, environment=environment))
    first_fixes: dict[FaultKind | None, Plan] = {plan.addresses: plan for plan in reversed(runnable) if plan.cure}
    return tuple(plan for plan in runnable if plan.cure is None or first_fixes[plan.addresses] is plan)


def _is_possible(plan: Plan, telemetry: Observations, environment: Environment) -> bool:
    action = plan.action
    listing = environment.listing
    if action is None:
        return True
    if listing and listing.is_discovered(action) and _is_workload(action, telemetry):
        return False  # The plan may be meant for the workload, but it would change its tagged namesake in AWS.
    if plan.cure is not None:
        return listing is None or not listing.would_miss(action, plan.cure)
    if environment.executor is not None and _is_offered(action, telemetry, environment):
        return True
    return is_supported(action, listing.types_of(action.target) if listing else frozenset(), telemetry)


def _is_offered(action: Action, telemetry: Observations, environment: Environment) -> bool:
    """Return whether something offers an action. A cluster's offer does not count for a service that is only in AWS."""
    executor = environment.executor
    if isinstance(executor, RoutingExecutor):
        executor = executor.choose_executor(action)
    is_for_cluster = isinstance(executor, JournalExecutor) and executor.any_target
    if is_for_cluster and telemetry.clusters and not has_workload(telemetry.clusters, action.target):
        return not _list_resource_kinds(action, telemetry) and environment.offers(action)
    return environment.offers(action)


def is_supported(action: Action, listed: frozenset[str], telemetry: Observations) -> bool:
    """Return whether a service's resources can support an action, or True if its resources are unknown."""
    supported = _load_supported_actions()
    kinds = (listed & supported.keys()) or (_list_resource_kinds(action, telemetry) & supported.keys())
    return not kinds or _is_workload(action, telemetry) or any(action.name in supported[kind] for kind in kinds)


def _is_workload(action: Action, telemetry: Observations) -> bool:
    return find_running_workload(telemetry.clusters, action.target) is not None


def _list_resource_kinds(action: Action, telemetry: Observations) -> set[str]:
    """Return the kinds of the AWS resources that belong to an action's target."""
    return {each.kind for state in telemetry.accounts for each in state.resources if each.service == action.target}


@cache
def _load_supported_actions() -> dict[str, tuple[ActionName, ...]]:
    file = load_toml(Path(__file__).with_name("supported.toml"), RootModel[dict[str, tuple[ActionName, ...]]])
    return {kind: actions for kinds, actions in file.root.items() for kind in kinds.split()}
