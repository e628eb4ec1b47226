"""A runbook is proposed only if an admin has opened it, and only with values that its host has listed."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.fixes.plan import Authorisation
from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.hosts import HostState
from incident_commander.core.telemetry import Machine
from incident_commander.core.texts.wording import describe_action
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.platform_fixes import plan_order_on_platform
from incident_commander.fixes.agents import panel
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.fixes.from_model import list_possible_fixes
from incident_commander.fixes.policy.authority import restrict_model_proposals
from incident_commander.incidents.model.fresh_runbooks import reread_runbooks
from incident_commander.platforms.hosts.probe.runbooks.shipped import SHIPPED_RUNBOOKS
from incident_commander.platforms.hosts.tools.collecting import collect_host_facts
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of

from .test_plans import _FILES, BEGAN, CATALOGUE, COMPLAINTS, ON_HOSTS, host, observed, proposed, texts

CERTIFICATE = {"path": "/etc/site.pem", "services": ["appd"], "expires_at": BEGAN, "issuer": "R11", "has_certbot": True}
LOG = "/var/log/app.log"
DISK = {
    "mount": "/var", "size_bytes": 1000, "inodes": 0, "grown": [{"path": LOG, "bytes": 900, "service": "appd"}],
    "samples": [(BEGAN.timestamp() + 60 * at, 100 if at < 0 else 1000, 0) for at in range(-9, 3)],
}  # fmt: skip
OWN = {"version": "1" * 16, "purpose": "Closes idle files", "harm": "Uploads fail", "undo": "impossible"}
SIZE = {"name": "size", "range": [5, 50]}
RESIZE = OWN | {"name": "resize", "propose": True, "undo": "shrink", "parameters": [SIZE]}
SHRINK = OWN | {"name": "shrink", "parameters": [SIZE | {"range": [5, 40]}]}


def shipped(name, *values):
    told = SHIPPED_RUNBOOKS[name].description
    parameters = [{"name": parameter, "is_listed": True, "values": values} for parameter in told.parameters]
    return told._asdict() | {"name": name, "version": "2" * 16, "is_shipped": True, "parameters": parameters}


def with_runbooks(*runbooks, report=None, **facts):
    names = tuple(runbook["name"] for runbook in runbooks)
    state = host(state="running", allows=()).model_dump()
    state["report"]["services"][0].update(runbooks=names, described_runbooks=runbooks, **facts)
    state["report"].update(report or {})
    return HostState.model_validate(state)


def locked(*numbers, is_inferred=False):
    session = {"user": "backup", "state": "idle", "since": BEGAN - timedelta(seconds=20), "waiting_since": BEGAN}
    sessions = [session | {"id": f"{number}@9", "waiting": 12, "is_inferred": is_inferred} for number in numbers]
    values = [
        {"value": one["id"], "label": "user backup", "ends": [] if is_inferred else [f"session {one['id']}"]}
        for one in sessions
    ]
    return with_runbooks(shipped("end-blocking-session", *values), blocking_sessions=sessions)


def leaking(*runbooks):
    return with_runbooks(*runbooks, open_files_limit=1024, samples=_FILES)


def offered(state, component, fault, chosen=None):
    case = case_of(observed(state))
    return list_possible_fixes(case, {0: cause(component, fault)}, CATALOGUE, has_executor=True, chosen=chosen)


def runbooks_in(possible):
    return [fix for fix in possible.fixes if fix.action.name == "runbook" and fix.support]


RENEWAL = shipped("renew-certificate", {"value": "other"}, {"value": "site", "ends": [CERTIFICATE["path"]]})


@pytest.mark.parametrize(
    ("state", "fix"),
    [
        (locked(71), "end-blocking-session of app with session 71"),
        (
            with_runbooks(RENEWAL, report={"certificates": [CERTIFICATE]}),
            "renew-certificate of app with certificate site",
        ),
        (
            with_runbooks(shipped("rotate-logs", {"value": "app", "ends": [LOG]}), report={"disks": [DISK]}),
            "rotate-logs of app with configuration app",
        ),
        (leaking(OWN | {"name": "close", "propose": True, "fixes": ["resource_leak"]}), "close of app"),
    ],
)
def test_the_built_in_checks_propose_the_runbook_that_ends_a_defect(state, fix):
    errors = tuple(replace(line, message="No space left on device") for line in COMPLAINTS if state.report.disks)
    seen = observed(state)
    topology = seen.topology.updated({"machines": (Machine(name="app-1"),)})
    case = case_of(replace(seen, logs=errors, topology=topology))
    plans = proposed(case)
    assert texts(plans) == [f"Run the runbook {fix} on app-1"]
    assert sum(vote.judgement.choice == plans[0].digest for vote in panel.collect_votes(case, plans)) >= 4
    assert plans[0].checks


@pytest.mark.parametrize(
    "state",
    [
        locked(71, is_inferred=True),
        with_runbooks(shipped("rotate-logs", {"value": "app"}), report={"disks": [DISK]}),
        leaking(OWN | {"name": "closed", "fixes": ["resource_leak"]}),
        leaking(RESIZE | {"fixes": ["resource_leak"]}, SHRINK),
        leaking(OWN | {"name": "other", "propose": True, "fixes": ["disk_full"]}),
    ],
    ids=["unknown holder", "frees nothing", "closed", "needs a value", "other fault"],
)
def test_the_built_in_checks_propose_no_runbook_without_proof(state):
    assert "runbook" not in str(texts(proposed(case_of(observed(state)))))


@pytest.mark.parametrize("component", ["app", "app-1", "edge"])
def test_a_model_is_offered_each_blocking_session_whether_it_blames_the_service_its_host_or_its_caller(component):
    fixes = runbooks_in(offered(locked(71, 72, is_inferred=True), component, "lock_contention"))
    assert [fix.action.arguments["parameters"] for fix in fixes] == ["session=71@9", "session=72@9"]
    assert fixes[0].plan.warnings[0].startswith("The session's uncommitted work is lost")
    assert "The session is 71 (user backup)." in fixes[0].description


def test_a_runbook_whose_list_is_empty_does_not_keep_other_fixes_from_a_model():
    possible = offered(leaking(shipped("rotate-logs"), RESIZE), "app", "resource_leak")
    assert [fix.action.arguments["name"] for fix in runbooks_in(possible)] == ["resize"]


def test_a_model_chooses_a_value_and_the_undo_gets_it_too():
    state = leaking(RESIZE | {"fixes": ["resource_leak"]}, SHRINK)
    (example,) = runbooks_in(offered(state, "app", "resource_leak"))
    (fix,) = runbooks_in(offered(state, "app", "resource_leak", {example.key: {"size": 20.0}}))
    assert describe_action(fix.action) == "Run the runbook resize of app with size 20 on app-1"
    assert describe_action(fix.plan.undo) == "Run the runbook shrink of app with size 20 on app-1"
    assert CATALOGUE.takes_back(fix.plan)
    for size, reason in ((20.5, "whole number"), (45, "could not be undone")):
        with pytest.raises(FixRefused, match=reason):
            offered(state, "app", "resource_leak", {example.key: {"size": size}})


def test_a_person_can_order_any_runbook_but_a_model_only_an_open_one_and_with_approval():
    context = FixContext(observed(leaking(RESIZE, SHRINK)), CATALOGUE, ("edge",))
    allowed = Authorisation(decision="allow", rule="any", reason="")

    def order(name, parameters):
        arguments = {"name": name, "parameters": parameters}
        return plan_order_on_platform(CATALOGUE.action("runbook", "app", arguments), context).action

    actions = (order("resize", "size=5"), order("shrink", "size=5"), CATALOGUE.action("runbook", "app"))
    decisions = [restrict_model_proposals(allowed, action, CATALOGUE).decision for action in actions]
    assert decisions == ["needs_approval", "deny", "deny"]
    for parameters in ("size=51", "size=-5", "size", "size=5 force=1"):
        with pytest.raises(OutOfBounds, match="the runbook resize of app"):
            order("resize", parameters)


def test_a_model_reads_the_blocking_session_and_who_manages_a_certificate():
    assert "session 71 of appd on app-1 (user backup, idle since" in str(collect_host_facts(locked(71), BEGAN))
    certified = with_runbooks(report={"certificates": [CERTIFICATE]})
    assert "(issued by R11, and managed by certbot)" in str(collect_host_facts(certified, BEGAN))


async def test_the_sessions_are_listed_again_before_a_model_chooses():
    class Probes:
        async def read(self, topology, alerts, window):
            return observed(locked(80))

    case = await reread_runbooks(case_of(observed(locked(71))), replace(ON_HOSTS, hosts=Probes()))
    (fix,) = runbooks_in(offered(case.observations.hosts[0], "app", "lock_contention"))
    assert fix.action.arguments["parameters"] == "session=80@9"
