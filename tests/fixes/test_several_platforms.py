"""A cluster offers actions for any name, but does not answer for a service that runs on another platform."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.fixes.policy import FixPlace
from incident_commander.core.kubernetes import ClusterState
from incident_commander.core.ports import ActionFailed
from incident_commander.fixes.agents.supported import select_supported_plans
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.completion import complete_plan
from incident_commander.fixes.journal import Impossible
from incident_commander.fixes.routing import RoutingExecutor
from incident_commander.platforms.kubernetes.actions.executor import KubernetesExecutor
from tests.platforms.aws.actions.test_cures import NOW, installation, observations, steps


def with_cluster(lookup=None):
    """Return an installation whose only executor is a cluster, which by default has no workload of any name."""
    cluster = AsyncMock(spec=KubernetesExecutor, any_target=True, acts_on_hosts=False, listing=None)
    cluster.look_up_places.side_effect = [lookup or Impossible("it names no Deployment")]
    cluster.complete_plan.side_effect = lambda plan, _: plan
    executor = RoutingExecutor((cluster,), AsyncMock())
    return replace(installation(), executor=executor, offers=executor.offers)


def build_plan(name, service):
    arguments = {"reference": "v2"} if name == "rollback" else {}
    return load_catalogue().build_plan(load_catalogue().action(name, service, arguments), "It fails.")


@pytest.mark.parametrize(
    ("name", "service", "reason"),
    [("rollback", "cart", "the function has no alias"), ("restart", "web", "Nothing is set up to run this fix")],
)
async def test_a_service_in_aws_gets_the_reason_of_its_own_platform(name, service, reason):
    plan = await complete_plan(build_plan(name, service), observations(), with_cluster())
    assert reason in plan.action.obstacle


@pytest.mark.parametrize("lookup", [(FixPlace("cluster prod", "cart"),), ActionFailed("the cluster is unreachable")])
async def test_a_cluster_that_has_the_service_or_cannot_be_read_keeps_the_fix(lookup):
    plan = await complete_plan(build_plan("rollback", "cart"), observations(), with_cluster(lookup))
    assert not plan.action.obstacle


def test_a_cluster_does_not_make_the_restart_of_a_function_a_candidate():
    seen = replace(observations(), clusters=(ClusterState("prod", NOW, {}),))
    plans = (build_plan("restart", "cart"), build_plan("rollback", "cart"))
    assert steps(select_supported_plans(plans, seen, with_cluster())) == ["rollback cart"]
