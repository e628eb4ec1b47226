"""One approval covers up to three steps, which run in order and once, and are undone in reverse order."""

import pytest

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.fixes.attempts import list_attempts
from incident_commander.core.fixes.plan import Authorisation, HostStep, is_same_fix, is_same_step
from incident_commander.core.fixes.possible_fixes import PossibleFix, PossibleFixes
from incident_commander.core.fixes.steps import join_plans
from incident_commander.core.ports import ActionFailed
from incident_commander.core.story import build_story
from incident_commander.core.texts.proposal_texts import describe_possible_harm
from incident_commander.fixes.policy.authority import join_step_decisions
from incident_commander.fixes.policy.gate import Uncertified
from incident_commander.incidents.fixing.approvals import NotAwaiting
from incident_commander.incidents.fixing.approvers import may_approve
from incident_commander.incidents.model.follow_up import describe_developments
from incident_commander.incidents.model.possible_fixes import filter_runnable_fixes
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.incidents.proposals.requests import RETRY_REFUSED_AFTER
from incident_commander.incidents.slack.message import build_approval_message, build_proposal_notice
from incident_commander.platforms.hosts.actions.executor import HostExecutor
from incident_commander.web.views.incident.decision import build_action_view
from incident_commander.web.views.operator import approval_row
from tests.platforms.hosts.actions.scripted_probe import ScriptedFleet, ScriptedProbe

from ..scripted import CATALOGUE, GATEWAY, ORDERS, SCALED, plan
from .test_proposals import RESTART, desk, idle  # noqa: F401

pytestmark = pytest.mark.usefixtures("long_computation")

POOL = CATALOGUE.action("raise_pool", GATEWAY)
WARNING = "Open carts are lost."
STEPS = join_plans([plan(SCALED), plan(POOL), plan(RESTART).updated({"warnings": (WARNING,)})])


class Killed(BaseException):
    """Stands for the end of the server's process."""


async def approve(idle):  # noqa: F811
    await idle.answer(await idle.model_proposes(plan=STEPS), steps=3)
    await idle.world.run("deliberate", "authorise")


def list_calls(idle):  # noqa: F811
    return [key.split("/", 3)[3:] for key in idle.world.hands.asked]


@pytest.fixture
def waiting(idle):  # noqa: F811
    return idle


async def test_every_step_is_shown_after_the_warnings_and_needs_the_role(waiting):
    asked = await waiting.model_proposes(plan=STEPS)
    record, row = await waiting.world.record(), approval_row(asked)
    assert [step["action"] for step in asked.model_dump()["steps"]] == ["scale_out", "raise_pool", "restart"]
    assert (asked.irreversible, asked.undo.endswith("Step 3 cannot be undone"), row.warnings) == (
        True,
        True,
        (WARNING,),
    )
    messages = [str(build(asked, "page")["blocks"][2:]) for build in (build_approval_message, build_proposal_notice)]
    for shown in (asked.text, str(row.steps), build_story(record).fix.summary, *messages):
        assert [step.text for step in asked.steps if step.text not in shown] == []
    assert all(message.index(WARNING) < message.index(asked.steps[0].text) for message in messages)
    assert describe_possible_harm(list_shown_options(record)) == [
        f"Warning: {WARNING} Not every step of this fix can be undone."
    ]

    limited = Operator(name="Ben", proof="", rights=Rights(frozenset({("approve", ORDERS)})))
    assert (may_approve(limited, [ORDERS], ()), may_approve(limited, asked.listed_targets, ())) == (True, False)
    with pytest.raises(NotAwaiting, match="has 3 steps"):
        await waiting.answer(asked, steps=1)


async def test_the_steps_run_once_and_in_order_although_the_server_is_killed(waiting, monkeypatch):
    await approve(waiting)
    hands, execute = waiting.world.hands, waiting.world.hands.execute

    async def die_afterwards(action, key):
        await execute(action, key)
        raise Killed

    monkeypatch.setattr(hands, "execute", die_afterwards)
    for _ in STEPS.steps:
        with pytest.raises(Killed):
            await waiting.world.run("execute")
    await waiting.world.run("execute")
    await waiting.alert_is("resolved")
    record = await waiting.world.run("verify")
    assert (list_calls(waiting), record.actions_taken) == ([[], ["step-2"], ["step-3"]], STEPS.actions)
    assert (record.incident.status, await waiting.states()) == ("resolved", ["held"])
    assert [attempt.proven for attempt in list_attempts(record)] == [True] * 3
    assert "Run 3 steps" in build_story(record).fix.summary
    assert "Run 3 steps" in build_action_view(record).text
    assert "This fix worked: Run 3 steps" in write_postmortem(record.incident, record.events)

    changed = join_plans([*record.order.plan.steps[:2], plan(CATALOGUE.action("restart", GATEWAY))])
    site = await waiting.world.environment(None)
    with pytest.raises(Uncertified):
        await waiting.stages.gate.execute(changed, record.order, record.incident, site, "key", position=2)


async def test_a_failed_verification_undoes_the_steps_in_reverse_order(waiting):
    waiting.world.gauges.latency = (400.0, lambda _: 900.0)
    await approve(waiting)
    record = await waiting.world.run("execute", "verify")
    assert list_calls(waiting)[3:] == [["step-2/undo"], ["undo"]]
    assert "Step 3: This action cannot be undone. Step 2: The action was rolled back." in record.status_reason
    assert "Run 3 steps" in describe_developments(record)[0]


async def test_a_refused_step_ends_the_fix_and_is_not_tried_again_after_a_kill(waiting):
    hands = waiting.world.hands
    hands.actions = ["applied", ActionFailed("the pool is at its limit"), "applied"]
    await approve(waiting)
    execute = hands.execute

    async def die_after_undo(action, key):
        receipt = await execute(action, key)
        if key.endswith("/undo"):
            raise Killed
        return receipt

    hands.execute = die_after_undo
    with pytest.raises(Killed):
        await waiting.world.run("execute")
    record = await waiting.world.run("execute")
    assert (list_calls(waiting), await waiting.states()) == ([[], ["step-2"], ["undo"]], ["rolled_back"])
    assert record.status_reason.startswith("The fix stopped at step 2 of 3. The action was refused: ")
    assert build_action_view(record).state == "refused"
    assert "the pool is at its limit" in describe_developments(record)[0]
    fixes = [PossibleFix(action=step.action, plan=step, cause=0, description="") for step in STEPS.steps]
    offered = filter_runnable_fixes(PossibleFixes(fixes=fixes), record, await waiting.world.environment(None))
    assert offered.actions == (SCALED, RESTART), "only the refused step is ruled out"
    await waiting.escalated()
    assert (await waiting.model_proposes(SCALED)).proposed_by == "model"


async def test_the_kill_switch_stops_the_next_step(waiting):
    await approve(waiting)
    execute = waiting.world.hands.execute

    async def throw_switch(action, key):
        await waiting.stages.trust.throw_kill_switch(True, "Ben", "stop")
        return await execute(action, key)

    waiting.world.hands.execute = throw_switch
    record = await waiting.world.run("execute")
    assert (list_calls(waiting), "stopped at step 2" in record.status_reason) == ([[]], True)


async def test_earlier_steps_count_towards_the_rate_limit(waiting):
    step = plan(CATALOGUE.action("failover", ORDERS))
    assert await waiting.model_proposes(plan=join_plans([step] * (CATALOGUE["failover"].max_per_hour + 1))) is None
    assert "in the last hour" in (await waiting.world.record()).latest("proposal.refused").payload["reason"]


async def test_a_fix_that_the_host_would_refuse_reaches_no_approver_until_it_no_longer_would(waiting):
    probe = ScriptedProbe(waiting.world.clock, refusal="The syntax check fails.")
    fleet = ScriptedFleet({"app-1": probe})
    waiting.world.executor = HostExecutor(fleet, CATALOGUE, waiting.world.database, waiting.world.clock)
    assert await waiting.model_proposes(RESTART.updated({"hosts": (HostStep(host="app-1", unit="appd"),)})) is None
    assert "The syntax check fails" in await waiting.page_says()
    probe.refusal = ""
    waiting.later(RETRY_REFUSED_AFTER)
    assert ((await waiting.pending()).action, probe.ran) == ("restart", {})


async def test_a_fix_that_begins_like_the_agents_is_another_option(desk):  # noqa: F811
    await desk.agents_ask()
    asked = await desk.model_proposes(plan=STEPS)
    assert [len(option.steps) for option in asked.options] == [0, 3]


@pytest.mark.parametrize(
    ("second", "expected"),
    [
        (("needs_approval", ()), ("needs_approval", ("Ada", "Ben"))),
        (("needs_approval", ("Ben", "Eve")), ("needs_approval", ("Ben",))),
        (("needs_approval", ("Eve",)), ("deny", ())),
        (("deny", ()), ("deny", ())),
    ],
)
def test_the_policy_must_allow_every_step_and_the_approver_for_each(second, expected):
    both = [("needs_approval", ("Ada", "Ben")), second]
    joined = join_step_decisions([Authorisation(decision=d, rule="r", reason="So.", approvers=who) for d, who in both])
    assert (joined.decision, joined.approvers) == expected


@pytest.mark.parametrize(
    ("argument", "expected"),
    [("pid", (False, False)), ("field", (False, False)), ("reference", (True, False)), ("factor", (True, True))],
)
def test_only_amounts_and_versions_leave_an_action_the_same(argument, expected):
    one, other = (RESTART.updated({"arguments": {argument: value}}) for value in (1, 2))
    assert (is_same_step(one, other), is_same_fix(one, other)) == expected
