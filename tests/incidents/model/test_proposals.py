"""A fix that a model proposes is an option of the approval request, and runs only as an approver's order."""

import asyncio
import json
from dataclasses import dataclass, replace
from datetime import timedelta
from unittest.mock import AsyncMock, Mock

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import AgentOpinion
from incident_commander.core.llm.investigation import Citation, ModelFix
from incident_commander.core.llm.proposals import list_proposal_outcomes
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.repositories.paging import PagingEvent
from incident_commander.core.story import build_story
from incident_commander.fixes.policy.gate import Unauthorised
from incident_commander.incidents.fixing.approvals import Approvals, CannotRunNow, NotAwaiting, NotPermitted
from incident_commander.incidents.fixing.present_rights import explain_withdrawn_right
from incident_commander.incidents.model.follow_up import is_wanted
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.proposals.answers import ProposalAnswers
from incident_commander.incidents.proposals.permission import ProposalPermission
from incident_commander.incidents.proposals.requests import MAX_PROPOSAL_AGE, ProposalRequests
from incident_commander.incidents.slack.questions import SlackAsking
from incident_commander.incidents.stage_context import open_context
from incident_commander.oncall.decisions.history import PagingHistory
from incident_commander.oncall.incident_text import load_recent_record
from incident_commander.web.api.acknowledge import _to_approve
from incident_commander.web.views.card.content import build_card_summary
from incident_commander.web.views.card.review import render_approval_page
from incident_commander.web.views.limited import redact_record
from incident_commander.web.views.model.suggestions import build_suggestions_view
from incident_commander.web.views.operator import build_approval_rows
from tests.conclusions import CITED, COMMAND, cause, concluded, events_of, has_model_text
from tests.fixes.consensus.ballot_box import INCIDENT, NOW
from tests.fixes.sites import approval, says
from tests.oncall.outage import write_body
from tests.web.ui.story import DIAGNOSIS, alert

from ..scripted import CATALOGUE, ORDERS, SCALED, ScriptedIncident, plan, scripted_incident

pytestmark = pytest.mark.usefixtures("long_computation")

RESTART = CATALOGUE.action("restart", ORDERS)
OPINIONS = (
    AgentOpinion(agent="detection", stance="supports", reason="It acts where the problem started."),
    AgentOpinion(agent="diagnosis", stance="objects", reason="The cause is <uncertain>."),
)
WAIT = timedelta(minutes=30)


@dataclass
class Desk:
    """An incident with a firing alert, and the services that request and answer its approvals."""

    world: ScriptedIncident
    patch: pytest.MonkeyPatch

    def __post_init__(self):
        database, self.stages, self.deliver = self.world.database, self.world._stages(), AsyncMock()
        permission = ProposalPermission(database, self.world, self.stages.gate)
        self.requests = ProposalRequests(database, permission, WAIT)
        self.approvals = Approvals(database, CATALOGUE, self.deliver, None, ProposalAnswers(database, permission))

    def policy(self, *decision, **how):
        self.patch.setattr("tests.incidents.scripted.says", lambda _: says(*decision, **how))

    def later(self, by):
        self.patch.setattr(self.world.database, "now", lambda: get_utc_now() + by)

    async def alert_is(self, status):
        async with self.world.database.write() as unit:
            await unit.alerts.save(alert(status=status), INCIDENT)

    async def escalated(self):
        context = await open_context(self.world.database, self.world, await self.world.record(), "communicate")
        await context.set_status("escalated", "No cause was found.")
        await context.finish("stop")

    async def agents_ask(self):
        context = await open_context(self.world.database, self.world, await self.world.record(), "authorise")
        assert await self.stages.authorise(context) == "ask"
        await context.flush()
        return await self.pending()

    async def agents_hear(self):
        record = await self.world.record()
        context = await open_context(self.world.database, self.world, record, "authorise", part="/answered")
        await context.finish(await self.stages.answered(context, self.deliver.call_args.args[1]))

    async def model_proposes(self, action=RESTART, **fields):
        number = len((await self.world.record()).model_investigations) + 1
        fix = ModelFix(plan=plan(action), reason=f"Run {COMMAND}", evidence=CITED, opinions=OPINIONS).updated(fields)
        async with self.world.database.write() as unit:
            for kind, payload in events_of(concluded(cause("orders"), number=number).updated({"fix": fix})):
                await record_manual_change(unit, INCIDENT, kind, "diagnosis", payload)
        return await self.pending()

    async def pending(self):
        await self.requests.update(INCIDENT)
        return next(iter(await self.approvals.pending()), None)

    async def answer(self, asked, answer="approved", by="Ada", **how):
        await self.approvals.answer(INCIDENT, asked.plan, answer, by, "I read it", **how)

    async def states(self):
        return [each.state for each in list_proposal_outcomes(await self.world.record())]

    async def page_says(self):
        return build_suggestions_view(await self.world.record(), get_utc_now()).proposal

    async def status(self):
        return (await self.world.record()).incident.status


@pytest.fixture
async def desk(tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.stages.decision.find_plan_refusal", lambda *_: "")
    async with scripted_incident(tmp_path, answered=approval(plan(), answer="expired")) as world:
        world.clock.at = get_utc_now()
        found = Desk(world, monkeypatch)
        await found.alert_is("firing")
        yield found


@pytest.fixture
async def idle(desk):
    await desk.escalated()
    return desk


@pytest.mark.parametrize(("latency", "state"), [(50.0, "held"), (900.0, "rolled_back")])
async def test_it_runs_only_as_the_approvers_order_and_leaves_trust_alone(idle, latency, state):
    await idle.stages.trust.put("scale_out", "live", "auto", "Ada", "it always works")
    before, idle.world.gauges.latency = await idle.stages.trust.rows(), (400.0, lambda _: latency)
    asked = await idle.model_proposes(SCALED)
    assert (asked.proposed_by, asked.arguments, await idle.states()) == ("model", (), ["requested"])
    assert (asked.plan != plan().digest, idle.world.hands.asked) == (True, [])
    with pytest.raises(NotAwaiting, match="cannot be changed"):
        await idle.answer(asked, arguments={"factor": 1.25})

    await idle.answer(asked, scope="class")
    await idle.answer(asked, by="Ben")
    assert (await idle.pending(), await idle.states()) == (None, ["approved"])
    await idle.world.run("deliberate", "authorise", "execute")
    await idle.alert_is("resolved" if state == "held" else "firing")
    record = await idle.world.run("verify")
    await idle.stages.trust.record_success(record)
    assert (record.order.by, record.approval.scope, len(record.of_kind("order.given"))) == ("Ada", "plan", 1)
    assert (await idle.states(), await idle.stages.trust.rows()) == ([state], before)


async def test_the_policy_refuses_it_and_the_page_says_why(idle):
    idle.policy("deny")
    assert (await idle.model_proposes(), await idle.pending(), await idle.status()) == (None, None, "escalated")
    assert "forbids this action" in await idle.page_says()
    assert (await idle.states(), len((await idle.world.record()).of_kind("proposal.refused"))) == (["not_requested"], 1)
    idle.policy("allow")
    idle.later(MAX_PROPOSAL_AGE * 2)
    assert await idle.pending() is None


@pytest.mark.parametrize(("stated", "is_requested"), [("Orders", True), ("billing", False), (None, False)])
async def test_it_is_not_requested_after_a_person_has_stated_another_cause(idle, stated, is_requested):
    label = CauseLabel(incident=INCIDENT, title="", service=stated, by="Ada", at=get_utc_now())
    async with idle.world.database.write() as unit:
        await record_manual_change(unit, INCIDENT, "cause.labelled", "Ada", label.model_dump(mode="json"))
    assert (await idle.model_proposes() is not None) is is_requested


async def test_a_person_can_ask_the_model_again_while_the_agents_wait_for_approval(desk):
    async with desk.world.database.write() as unit:
        await record_manual_change(unit, INCIDENT, "diagnosis.made", "diagnosis", DIAGNOSIS.model_dump(mode="json"))
    await desk.agents_ask()
    await desk.model_proposes()
    assert not is_wanted(await desk.world.record())
    await ManualControl(desk.world.database, desk.deliver).investigate(INCIDENT, "Ada", "a second opinion")
    async with desk.world.database.read() as unit:
        assert await unit.backlog.changed_since_model([INCIDENT])
    assert is_wanted(await desk.world.record())


async def test_the_kill_switch_a_silence_and_the_approvers_list_refuse_it_even_if_the_policy_allows_it(idle):
    idle.policy("allow", approvers=["Ada"])
    await idle.stages.trust.throw_kill_switch(True, "Ben", "a migration")
    assert await idle.model_proposes() is None
    await idle.stages.trust.throw_kill_switch(False, "Ben", "done")
    asked = await idle.pending()
    with pytest.raises(NotPermitted, match="ask one of: Ada"):
        await idle.answer(asked, by="Mallory")
    await idle.stages.trust.throw_kill_switch(True, "Ben", "another migration")
    with pytest.raises(CannotRunNow, match="another migration"):
        await idle.answer(asked)
    idle.patch.setattr("incident_commander.incidents.proposals.permission.is_silenced", AsyncMock(return_value=True))
    with pytest.raises(NotAwaiting, match="silenced"):
        await idle.answer(asked)
    still_open = await idle.pending()
    assert (still_open.plan, still_open.requested_at, still_open.is_blocked) == (asked.plan, asked.requested_at, True)
    assert (await idle.world.record()).latest("order.given") is None


async def test_a_forbidden_or_withheld_action_is_not_requested_and_the_gate_refuses_it_too(idle):
    limit, now = CATALOGUE.action("rate_limit", ORDERS), idle.world.clock.at
    assert await idle.model_proposes(withheld="There is no evidence.") is None
    assert await idle.model_proposes(limit) is None
    assert "may never propose" in await idle.page_says()
    order = Order(
        incident_id=INCIDENT, plan=plan(limit), by="Ada", reason="", given_at=now, expires_at=now + WAIT, proposal=2
    )
    async with idle.world.database.write() as unit:
        order = unit.ledger.sign_order(order).updated({"round": 1})
        await record_manual_change(unit, INCIDENT, "order.accepted", "response", order.model_dump(mode="json"))
    incident, site = (await idle.world.record()).incident, await idle.world.environment(None)
    with pytest.raises(Unauthorised, match="may never propose"):
        await idle.stages.gate.execute(order.plan, order, incident, site, "key")


async def test_a_newer_proposal_waits_for_the_open_one_and_a_denied_one_is_not_requested_again(idle):
    first = await idle.model_proposes()
    still = await idle.model_proposes(SCALED)
    assert (still.plan, still.alternatives, "no longer proposes" in still.disagreement) == (first.plan, (), True)
    with pytest.raises(NotAwaiting, match="investigated again"):
        await idle.answer(first, shown=first.disagreement_key)
    await idle.answer(first, "denied")
    second = await idle.pending()
    await idle.answer(second, "denied")
    assert (second.action, await idle.model_proposes(), await idle.status()) == ("scale_out", None, "escalated")
    assert "Ada already denied" in await idle.page_says()
    assert await idle.states() == ["denied", "denied", "not_requested"]


@pytest.mark.parametrize("ending", ["escalated", "closed"])
async def test_it_ends_when_it_expires_or_the_incident_is_closed(idle, ending):
    asked = await idle.model_proposes()
    if ending == "closed":
        await ManualControl(idle.world.database, AsyncMock()).close(INCIDENT, "Ada", "it is over")
    idle.later(WAIT)
    assert (await idle.pending(), await idle.status(), await idle.states()) == (None, ending, ["expired"])
    with pytest.raises(NotAwaiting):
        await idle.answer(asked)


async def test_an_approval_whose_order_lapsed_while_the_server_was_down_is_requested_again(idle):
    asked = await idle.model_proposes()
    await idle.answer(asked)
    idle.later(WAIT)
    assert ((await idle.pending()).plan, idle.world.hands.asked) == (asked.plan, [])


@pytest.mark.parametrize("denied", ["agents", "model"])
async def test_different_fixes_are_two_options_and_denying_one_leaves_the_other(desk, denied):
    before = await desk.agents_ask()
    both = await desk.model_proposes()
    assert both.updated({"alternatives": ()}) == before
    options = {each.proposed_by: each for each in both.options}
    assert list(options) == ["agents", "model"]
    await desk.answer(options.pop(denied), "denied")
    if denied == "agents":
        await desk.agents_hear()
    (other,) = options.values()
    assert [each.plan for each in (await desk.pending()).options] == [other.plan]
    await desk.answer(other)
    assert desk.deliver.call_args.args[1].answer == ("expired" if denied == "agents" else "approved")


@pytest.mark.parametrize("chosen", [0, 1])
async def test_approving_one_option_ends_the_other(desk, chosen):
    await desk.agents_ask()
    options = (await desk.model_proposes()).options
    await desk.answer(options[chosen])
    await desk.agents_hear()
    with pytest.raises(NotAwaiting):
        await desk.answer(options[1 - chosen])


async def test_the_same_fix_is_one_option_that_says_that_both_agree(desk):
    before = await desk.agents_ask()
    assert await desk.model_proposes(SCALED) == before.updated({"proposed_by": "both"})
    assert await desk.states() == ["requested"]


async def test_an_open_proposal_keeps_its_place_and_its_button_when_the_agents_ask_later(idle):
    first = await idle.model_proposes()
    both = await idle.agents_ask()
    assert (both.proposed_by, [each.plan for each in both.options]) == ("agents", [first.plan, both.plan])


async def test_a_denial_of_a_proposal_that_the_agents_have_since_joined_denies_both(idle):
    first = await idle.model_proposes(SCALED)
    assert [each.proposed_by for each in (await idle.agents_ask()).options] == ["both"]
    await idle.answer(first, "denied")
    assert (await idle.approvals.pending(), idle.deliver.call_args.args[1].plan) == ((), plan().digest)


async def test_a_proposal_does_not_hold_up_a_fix_that_the_agents_may_run_themselves(idle):
    await idle.stages.trust.put("scale_out", "live", "auto", "Ada", "it always works")
    asked, idle.world.clock.at = await idle.model_proposes(), NOW
    assert (await idle.world.run("authorise", "execute")).actions_taken == (SCALED,)
    assert (await idle.pending(), await idle.states()) == (None, ["expired"])
    with pytest.raises(NotAwaiting):
        await idle.answer(asked)


async def test_only_readers_of_all_services_see_the_models_reason(idle):
    await idle.model_proposes()
    limited = redact_record(await idle.world.record(), ("orders",))
    assert COMMAND in await idle.page_says()
    assert not has_model_text(str([each.payload for each in limited.events]))


async def test_messages_and_the_card_label_it_and_show_objections_but_none_of_the_models_words(desk):
    await desk.agents_ask()
    asked, database = await desk.model_proposes(), desk.world.database
    incident = (await desk.world.record()).incident
    async with database.read() as unit:
        message = write_body(await load_recent_record(unit, incident), (), "", get_utc_now())
    summary = replace(await build_card_summary(database, incident, None, may_read=False), cause="")
    card = render_approval_page(summary, build_approval_rows(asked), "Ada", "/ops")
    assert "Approve one of the two fixes, or deny them. The request expires at " in message
    assert ". Proposed by the model: Restart orders." in message
    assert all(f'data-plan="{each.plan}"' in card for each in asked.options)
    assert "Proposed by the model" in card
    assert "The diagnosis agent objects: The cause is &lt;uncertain&gt;." in card
    assert not has_model_text(message + card + asked.model_dump_json())


async def test_slack_offers_it_but_never_for_a_class(idle):
    await idle.model_proposes()
    slack = AsyncMock(**{"post.return_value": None})
    asking = SlackAsking(idle.world.database, idle.approvals.pending, slack, "/ops")
    await asking.look()
    (message,) = (call.args[0] for call in slack.post.call_args_list if "Approval requested" in call.args[0]["text"])
    assert [each["action_id"] for each in message["blocks"][-1]["elements"]] == ["approve", "deny", "take", "close"]
    assert ("the model's proposal" in message["text"], has_model_text(json.dumps(message))) == (True, False)


async def test_the_message_after_a_failed_fix_says_that_it_failed(idle):
    idle.world.gauges.latency = (400.0, lambda _: 900.0)
    await idle.answer(await idle.model_proposes(SCALED))
    record = await idle.world.run("deliberate", "authorise", "execute", "verify")
    async with idle.world.database.read() as unit:
        message = write_body(await load_recent_record(unit, record.incident), (), "", get_utc_now())
    assert "This fix did not work, and was undone: Scale out orders" in message


async def test_a_denial_escalates_at_once_without_waiting_for_the_follow_up(idle):
    asked = await idle.model_proposes()
    await idle.answer(asked, "denied")
    assert await idle.status() == "escalated"


async def test_it_shows_the_cause_the_measured_fact_and_the_dependent_services(idle):
    facts = [Citation(quote="rose", line=f"Threads of {name} rose", source="", service=name) for name in ("db", ORDERS)]
    asked = await idle.model_proposes(evidence=tuple(facts), dependents=("edge",))
    summary = await build_card_summary(idle.world.database, (await idle.world.record()).incident, None, may_read=False)
    assert asked.cause.startswith("The model suggests a bad deployment of orders")
    assert (asked.cause.endswith("Evidence: Threads of orders rose."), asked.blast_radius) == (True, "edge")
    assert "Evidence: Threads of orders rose." in render_approval_page(
        summary, build_approval_rows(asked), "Ada", "/ops"
    )


async def test_the_card_warns_an_approver_that_the_kill_switch_is_on(idle):
    await idle.model_proposes()
    await idle.stages.trust.throw_kill_switch(True, "Ben", "a migration")
    idle.patch.setattr("incident_commander.web.api.acknowledge.may_approve", lambda *_: True)
    services = Mock(operations=Mock(approvals=idle.approvals, trust=idle.stages.trust))
    incident = (await idle.world.record()).incident
    options, warning = await _to_approve(services, Mock(), incident, Mock(), "Ada")
    summary = replace(
        await build_card_summary(idle.world.database, incident, None, may_read=False), approval_refusal=warning
    )
    assert "The kill switch is on" in render_approval_page(summary, options, "Ada", "/ops")


@pytest.mark.parametrize(("action", "is_news"), [(SCALED, False), (RESTART, True)])
async def test_people_are_notified_again_only_if_the_agents_ask_for_another_fix(idle, action, is_news):
    first, history = await idle.model_proposes(action), PagingHistory()
    await idle.agents_ask()
    for each in (await idle.world.record()).of_kind("approval.requested"):
        history.add(PagingEvent(INCIDENT, each.sequence, each.kind, each.actor, each.occurred_at, each.payload))
    assert (history.plan != first.plan) is is_news


async def test_a_silence_that_begins_after_the_approval_stops_the_fix(idle):
    await idle.answer(await idle.model_proposes())
    idle.patch.setattr("incident_commander.incidents.stages.decision.is_silenced", AsyncMock(return_value=True))
    record = await idle.world.run("deliberate", "authorise", "execute")
    fix = build_story(record).fix
    assert (fix.state, idle.world.hands.asked) == ("blocked", [])
    assert fix.reason.endswith("No action was taken, because the alerts are now silenced.")


async def test_a_broken_policy_file_is_the_first_warning_and_refuses_the_approval_at_once(desk):
    broken = "No action can run, because the policy cannot be used: line 3 is invalid."
    asked = await desk.agents_ask()
    blocked, desk.stages.gate._why_blocked = desk.approvals, lambda: broken
    assert [pending.warnings[0] for pending in await blocked.pending()] == [broken]
    assert ([pending.is_blocked for pending in await blocked.pending()], asked.is_blocked) == ([True], False)
    with pytest.raises(CannotRunNow, match=broken):
        await blocked.answer(INCIDENT, asked.plan, "approved", "Ada", "")
    desk.stages.gate._why_blocked = str
    assert (desk.deliver.called, await desk.pending()) == (False, asked)


async def test_an_approval_that_the_policy_would_now_refuse_is_refused_at_once_and_leaves_the_request_open(desk):
    asked = await desk.agents_ask()
    desk.policy("deny")
    blocked = await desk.pending()
    assert (blocked.is_blocked, "forbids this action" in blocked.warnings[0]) == (True, True)
    with pytest.raises(CannotRunNow, match="forbids this action"):
        await desk.answer(asked)
    desk.policy("needs_approval", approvers=["Ana"])
    assert (await desk.pending()).approvers == ("Ana",)
    with pytest.raises(NotPermitted, match="ask one of: Ana"):
        await desk.answer(asked, by="Olga")
    assert not desk.deliver.called
    await desk.answer(asked, by="Ana")
    assert desk.deliver.call_args.args[1].by == "Ana"


@pytest.mark.parametrize(("approvers", "is_withdrawn"), [(["Ben"], True), (["Ada", "Ben"], False)])
async def test_a_request_is_withdrawn_if_the_policy_lists_none_of_its_approvers(desk, approvers, is_withdrawn):
    desk.policy("needs_approval", approvers=["Ada"])
    await desk.agents_ask()
    desk.policy("needs_approval", approvers=approvers)
    desk.patch.setattr("incident_commander.incidents.fixing.present_rights.read_last_check", AsyncMock())
    record, present = await desk.world.record(), await desk.world.environment(None)
    assert bool(await explain_withdrawn_right(desk.world.database, desk.stages.gate, record, present)) == is_withdrawn


async def test_a_blocked_request_can_be_denied(desk):
    asked = await desk.agents_ask()
    desk.policy("deny")
    await desk.answer(asked, "denied")
    assert desk.deliver.call_args.args[1].answer == "denied"


async def test_a_request_is_listed_although_the_topology_does_not_answer(desk):
    asked = await desk.agents_ask()
    desk.patch.setattr("incident_commander.incidents.fixing.approvals.MAX_POLICY_CHECK_SECONDS", 0.01)
    desk.world.topology = Mock(topology=asyncio.Event().wait)
    assert await desk.approvals.pending() == (asked,)


async def test_no_approval_is_requested_while_the_policy_file_is_broken(idle):
    idle.stages.gate._why_blocked = lambda: "The policy cannot be used."
    assert (await idle.model_proposes(), "The policy cannot be used." in await idle.page_says()) == (None, True)
    idle.patch.setattr(idle.world, "_stages", lambda: idle.stages)
    record = await idle.world.run("authorise")
    assert (record.request, record.status_reason) == (None, "The action is not allowed. The policy cannot be used.")
