"""A rule with `tiers` restricts a service whose tier nobody has given, and permits nothing for it."""

import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.core.fixes.policy import Circumstances
from incident_commander.core.telemetry import Service, Topology
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.fixes.policy.rules import Rule
from incident_commander.telemetry.topology.merging import merge_topologies
from incident_commander.telemetry.topology_file import Statements
from tests.platforms.hosts.actions.test_executor import StillClock, incident, plan
from tests.platforms.hosts.telemetry.fleets import System
from tests.platforms.hosts.telemetry.test_names import web_host

ASK = Rule(id="ask", decision="needs_approval", actions=("restart",))
NEVER_TIER_1 = (ASK, Rule(id="never", decision="deny", actions=("restart",), tiers=(1,)))
ONLY_TIER_2 = (ASK.updated({"tiers": (2,)}),)
TRACED = Topology(services=(Service(name="shop", kind="api"),))


def decide(*parts: Topology) -> list[str]:
    circumstances = Circumstances(StillClock().at, merge_topologies(parts).established("shop"))
    restart = plan(Action(name="restart", target="shop"))
    policies = (FilePolicy(name="test", rules=rules) for rules in (NEVER_TIER_1, ONLY_TIER_2))
    return [policy.authorise(incident("inc-1"), restart, circumstances).decision for policy in policies]


async def test_the_tier_of_a_discovered_or_traced_service_is_unknown():
    discovered = (await System(web_host()).observed("shop")).topology
    assert decide(discovered) == decide(TRACED) == decide(TRACED, discovered) == ["deny", "deny"]


@pytest.mark.parametrize(
    ("facts", "decision"), [({}, "needs_approval"), ({"tier": 2}, "needs_approval"), ({"tier": 1}, "deny")]
)
async def test_a_declared_service_has_its_stated_tier_or_else_tier_2(facts, decision):
    discovered = (await System(web_host()).observed("shop")).topology
    declared = Statements.model_validate({"services": {"shop": facts}}).topology("the topology file")
    assert decide(declared) == decide(TRACED, discovered, declared) == [decision, decision]


def test_a_rule_for_a_tier_adds_no_approver_for_a_service_whose_tier_is_unknown():
    for_tier = ASK.updated({"id": "tier-1", "tiers": (1,), "approvers": ("Ada", "Ben")})
    policy = FilePolicy(name="test", approvers=("Ada", "Cy"), rules=(ASK, for_tier))
    restart = plan(Action(name="restart", target="shop"))
    assert policy.authorise(incident("inc-1"), restart, Circumstances(StillClock().at, TRACED)).approvers == ("Ada",)


@pytest.mark.parametrize(("reported", "tier"), [(None, 3), (2, 3), (1, 1)])
def test_a_declared_tier_yields_only_to_a_source_that_sees_customers_use_the_service(reported, tier):
    declared = Statements.model_validate({"services": {"shop": {"tier": 3}}}).topology("the topology file")
    source = Topology(services=(TRACED.services[0].with_tier(reported),))
    assert [service.known_tier for service in merge_topologies((source, declared)).services] == [tier]
