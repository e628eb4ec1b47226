"""The order in which hosts are acted on, and what the policy says about services that hosts list."""

import pytest

from incident_commander.core.fixes.plan import HostStep
from incident_commander.core.fixes.policy import Circumstances
from incident_commander.core.ports import ActionFailed
from incident_commander.core.telemetry import Inference, Service, Topology
from incident_commander.fixes.policy.kill_switch import set_kill_switch
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.fixes.policy.rules import Rule
from incident_commander.platforms.hosts.actions.executor import HostExecutor
from tests.core.store.databases import incident, opened
from tests.incidents.scripted import CATALOGUE, StillClock, plan

from .scripted_probe import ScriptedFleet, ScriptedProbe

NAMES = ("app-1", "app-2", "app-3")
STEPS = tuple(HostStep(host=name, unit="appd") for name in NAMES)
RESTART = CATALOGUE.action("restart", "app").updated({"hosts": STEPS})


@pytest.fixture
async def site(tmp_path):
    clock = StillClock()
    fleet = ScriptedFleet({name: ScriptedProbe(clock) for name in NAMES})
    async with opened(tmp_path) as database:
        yield HostExecutor(fleet, CATALOGUE, database, clock), fleet, database


def runs(fleet):
    return [len(probe.ran) for probe in fleet.probes.values()]


@pytest.mark.parametrize(
    ("failing", "outcome", "ended", "ran"),
    [
        ("app-1", "done", "applied", [1, 1, 1]),
        ("app-2", "failed", "half_done", [1, 1, 0]),
        ("app-1", "interrupted", "half_done", [1, 0, 0]),
        ("app-1", "reverted", "refused", [1, 0, 0]),
    ],
)
async def test_hosts_are_restarted_one_at_a_time_until_one_fails(site, failing, outcome, ended, ran):
    executor, fleet, _ = site
    fleet.probes[failing].outcome = outcome
    receipt, again = await executor.execute(RESTART, "key"), await executor.execute(RESTART, "key")
    assert (receipt.ended, again.repeated, runs(fleet)) == (ended, True, ran)


async def test_no_host_is_touched_if_one_refuses_is_not_listed_or_the_action_is_not_live(site):
    executor, fleet, _ = site
    fleet.live = ("runbook",)
    assert (await executor.execute(RESTART, "dry")).ended == "dry_run"
    fleet.live, fleet.probes["app-3"].refusal = ("restart",), "It is not allowed."
    with pytest.raises(ActionFailed, match=r"app-3: .* It is not allowed"):
        await executor.execute(RESTART, "refused")
    del fleet.probes["app-3"]
    with pytest.raises(ActionFailed, match="'app-3' is not among the hosts"):
        await executor.execute(RESTART, "unlisted")
    assert runs(fleet) == [0, 0]


async def test_the_kill_switch_stops_a_restart_between_two_hosts(site):
    executor, fleet, database = site

    class Switching(ScriptedProbe):
        async def exchange(self, mode, request):
            if self.ran:
                async with database.write() as unit:
                    await set_kill_switch(unit, True, "Ada", "stop", self.clock.at)
            return await super().exchange(mode, request)

    fleet.probes["app-1"] = Switching(fleet.probes["app-1"].clock)
    assert ((await executor.execute(RESTART, "key")).ended, runs(fleet)) == ("half_done", [1, 0, 0])


FOUND = Inference(service="app", about="service", reason="It was discovered.")
ALLOW = Rule(id="allow", decision="needs_approval", actions=("restart",))
DENY = Rule(id="deny", decision="deny", actions=("restart",))


@pytest.mark.parametrize(
    ("rules", "decision"),
    [
        ([ALLOW.updated({"max_dependents": 3})], "needs_approval"),
        ([ALLOW.updated({"services": ("app",)})], "needs_approval"),
        ([ALLOW.updated({"services": ("appd",)})], "needs_approval"),
        ([ALLOW.updated({"decision": "allow", "services": ("shop",)})], "deny"),
        ([ALLOW, DENY.updated({"services": ("appd",)})], "deny"),
        ([ALLOW, DENY.updated({"services": ("shop",)})], "deny"),
    ],
)
def test_a_service_that_its_host_lists_is_established_and_is_denied_under_any_of_its_names(rules, decision):
    discovered = Topology(services=(Service(name="app", kind="unknown", tier=1, aliases=("shop",)),), inferred=(FOUND,))
    circumstances = Circumstances(StillClock().at, discovered.established("app"))
    decided = FilePolicy(name="test", rules=rules).authorise(incident("inc-1"), plan(RESTART), circumstances)
    assert decided.decision == decision
