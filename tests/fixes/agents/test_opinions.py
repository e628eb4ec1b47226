"""An agent objects to a model's fix only if it has evidence against the fix. Otherwise it supports it, or abstains."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.fixes.plan import WRITTEN_ARGUMENT, Action, HostStep, Plan
from incident_commander.core.fixes.policy import Notice
from incident_commander.core.llm.investigation import ModelFix
from incident_commander.core.texts.proposal_texts import describe_agent_support
from incident_commander.incidents.proposals.examination import add_agent_opinions
from tests.lab.in_process import InThisProcess
from tests.platforms.hosts.actions.test_plans import EDIT, NOW, host, observed, proposed

from .cases import case_of

RUNNING = host(state="running")


def plan_for(name, target="app", **arguments):
    action = Action(name=name, target=target, arguments=arguments, hosts=(HostStep(host=f"{target}-1", unit="appd"),))
    return Plan(action=action, addresses=None, undo=None, reversible=False, checks=(), rationale="")


def plan_written(name, target="app"):
    return plan_for(name, target, **{WRITTEN_ARGUMENT: "0" * 64})


async def ask_agents(plan, case):
    live = replace(case, incident=case.incident.updated({"clock": "wall"}))
    fix = await add_agent_opinions(ModelFix(plan=plan), live, InThisProcess(1))
    assert not any("failed" in opinion.reason for opinion in fix.opinions)
    return fix.opinions


def list_objections(opinions):
    return {opinion.agent: opinion.reason for opinion in opinions if opinion.stance == "objects"}


@pytest.mark.parametrize("plan", [plan_for("restart"), plan_written("apply_patch"), plan_written("run_command")])
async def test_agents_that_know_nothing_about_a_fix_abstain_and_say_so(plan):
    opinions = await ask_agents(plan, case_of(observed(RUNNING)))
    assert [opinion.stance for opinion in opinions] == ["abstains"] * 5
    assert all("no evidence" in opinion.reason for opinion in opinions)
    assert describe_agent_support(opinions) == "The agents have no evidence for or against it"


async def test_agents_support_a_fix_that_they_have_evidence_for():
    case = case_of(observed(host()))
    assert [opinion.stance for opinion in await ask_agents(proposed(case)[0], case)] == ["supports"] * 5


@pytest.mark.parametrize("name", ["apply_patch", "run_command"])
async def test_a_written_fix_is_never_supported_and_is_opposed_only_away_from_a_proven_cause(name):
    case = case_of(observed(host()))
    assert [opinion.stance for opinion in await ask_agents(plan_written(name), case)] == ["abstains"] * 5
    objections = list_objections(await ask_agents(plan_written(name, "edge"), case))
    assert list(objections) == ["diagnosis"]
    assert objections["diagnosis"].startswith("The built-in checks found the cause elsewhere: app ")


async def test_an_agent_with_evidence_against_a_fix_objects_with_that_evidence():
    objections = list_objections(await ask_agents(plan_for("restart", "edge"), case_of(observed(host()))))
    assert objections["detection"].startswith("The problem starts elsewhere: app ")


async def test_a_freeze_is_an_objection_to_a_written_fix():
    freeze = Notice(id="sale", kind="freeze", until=NOW + timedelta(days=1), reason="the sale")
    opinions = await ask_agents(plan_written("run_command"), replace(case_of(observed(RUNNING)), notices=(freeze,)))
    assert list(list_objections(opinions)) == ["communication"]


async def test_a_missing_link_between_a_change_and_the_problem_is_no_objection_to_undoing_it():
    (restore, _) = proposed(case_of(observed(host(changes=(EDIT,)))))
    assert list_objections(await ask_agents(restore, case_of(observed(host(state="running", changes=(EDIT,)))))) == {}
