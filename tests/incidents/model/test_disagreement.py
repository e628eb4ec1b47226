"""If a model disagrees with the built-in checks, an action that has not started needs an informed approval."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.plan import Authorisation, HostStep
from incident_commander.core.llm.investigation import ALL_FIXES_DECLINED, ModelFix
from incident_commander.core.llm.opinion import build_model_opinion
from incident_commander.fixes.policy.authority import MODEL_RULE, apply_model_disagreement
from incident_commander.incidents.fixing.approvals import Approvals, NotAwaiting
from incident_commander.incidents.people.requests import OrderAsked
from incident_commander.incidents.stage_context import load_record
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.conclusions import UNMONITORED, cause, conclude, concluded, diagnose, has_model_text
from tests.core.store.databases import sqlite_home
from tests.fixes.agents.shop import OVERLOADED
from tests.fixes.consensus.ballot_box import INCIDENT
from tests.fixes.sites import Hands, approval
from tests.web.ui import story

from ..scripted import ALLOWED, CATALOGUE, SCALED, plan, scripted_incident
from ..serving import first, post
from ..test_recheck import LABELS, POLICY, Watched

DISPUTE = build_model_opinion(concluded(cause()), story.DIAGNOSIS.cause)


async def trust_fully(world):
    await diagnose(world.database, INCIDENT, story.DIAGNOSIS)
    await world._stages().trust.put("scale_out", "live", "auto", "Ada", "it always works")


def test_a_models_opinion_can_only_make_a_decision_stricter():
    denied = Authorisation(decision="deny", rule="freeze", reason="There is a freeze.")
    asking = Authorisation(decision="needs_approval", rule="ask", reason="Ask first.", approvers=("Ada",))
    assert apply_model_disagreement(denied, DISPUTE) == denied
    assert apply_model_disagreement(ALLOWED, build_model_opinion(concluded(cause()), None)) == ALLOWED
    held, both = apply_model_disagreement(ALLOWED, DISPUTE), apply_model_disagreement(asking, DISPUTE)
    assert (held.decision, held.rule) == ("needs_approval", MODEL_RULE)
    assert (both.rule, both.approvers, both.reason) == ("ask", ("Ada",), f"Ask first. {held.reason}")


@pytest.mark.parametrize("found", [None, "cannot_tell", cause(story.DATABASE, "disk_full")])
async def test_a_trusted_action_runs_unless_the_model_disagrees(tmp_path, found):
    async with scripted_incident(tmp_path, answered=approval(plan(), answer="expired")) as world:
        await trust_fully(world)
        if found:
            await conclude(world.database, INCIDENT, found)
        assert (await world.run("execute")).actions_taken == (SCALED,)


@pytest.mark.parametrize("earlier", [{"answer": "expired"}, {}, {"scope": "class"}])
@pytest.mark.parametrize("found", ["nothing_wrong", UNMONITORED])
async def test_a_conclusion_just_before_the_start_stops_the_action_despite_an_earlier_approval(
    tmp_path, found, earlier
):
    async with scripted_incident(tmp_path, answered=approval(plan(), **earlier)) as world:
        await trust_fully(world)
        await conclude(world.database, INCIDENT, found)
        record = await world.run()
    reason = record.latest("action.refused").payload["reason"]
    assert (world.hands.asked, record.incident.status) == ([], "open")
    assert "The model disagrees with the built-in checks." in reason
    assert not has_model_text(reason)
    assert record.latest("investigation.requested") is not None


@pytest.mark.parametrize(("found", "runs"), [(cause(), True), ("nothing_wrong", False)])
async def test_an_approval_holds_for_the_disagreement_that_was_shown(tmp_path, found, runs):
    async with scripted_incident(tmp_path, answered=approval(plan(), despite=DISPUTE.key)) as world:
        await trust_fully(world)
        await conclude(world.database, INCIDENT, found)
        assert bool((await world.run("execute")).actions_taken) is runs


async def test_an_action_that_has_started_is_verified_as_usual(tmp_path):
    async with scripted_incident(tmp_path) as world:
        await trust_fully(world)
        await world.run("execute")
        await conclude(world.database, INCIDENT, "nothing_wrong")
        assert (await world.run("verify")).incident.status == "resolved"


async def test_the_request_and_the_ledger_say_why_and_an_answer_to_an_older_request_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.stages.decision.find_plan_refusal", lambda *_: "")
    async with scripted_incident(tmp_path, answered=approval(plan(), scope="class")) as world:
        await trust_fully(world)
        await conclude(world.database, INCIDENT, cause())
        async with world.database.write() as unit:
            await unit.incidents.update((await unit.incidents.get(INCIDENT)).updated({"held_open": True}))
        record, deliver = await world.run("authorise"), AsyncMock()
        approvals = Approvals(world.database, CATALOGUE, deliver)
        (asked,) = await approvals.pending()
        assert record.authorisation.rule == MODEL_RULE
        assert asked.disagreement == (
            "The built-in checks found that the connection pool of orders-db is exhausted. The model "
            "disagrees with the built-in checks. It suggests a bad deployment of cart (high confidence)."
        )
        assert record.request.reason == f"{asked.disagreement} A person must therefore approve the action."

        with pytest.raises(NotAwaiting, match="reread the request"):
            await approvals.answer(INCIDENT, asked.plan, "approved", "Ada", "", shown="")
        await approvals.answer(INCIDENT, asked.plan, "denied", "Ada", "no", shown="")
        for shown in (asked.disagreement_key, None):
            await approvals.answer(INCIDENT, asked.plan, "approved", "Ada", "", shown=shown)
            assert deliver.call_args.args[1].despite == DISPUTE.key


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize("how", ["approval", "order"])
async def test_after_a_late_disagreement_the_action_runs_only_on_a_persons_word(tmp_path, monkeypatch, how):
    watched = Watched(monkeypatch, OVERLOADED)

    async def conclude_meanwhile(context, _):
        if not context.record.model_investigations:
            await conclude(watched.serving.database, context.incident.id, "nothing_wrong")
        return ""

    async def has_acted():
        record = await load_record(watched.serving.database, incident)
        return record if record.receipt else None

    async def request():
        return next(iter(await operations.approvals.pending()), None)

    monkeypatch.setattr("incident_commander.incidents.stages.action.register_checks", conclude_meanwhile)
    (policy := tmp_path / "policy.toml").write_text(POLICY.format("allow"))
    hands = Hands()
    monkeypatch.setattr(
        "incident_commander.telemetry.sources.build_live_environment",
        lambda *given, **named: replace(build_live_environment(*given, **named), executor=hands),
    )
    async with watched.served(sqlite_home(tmp_path), policy_file=policy):
        operations = watched.serving.operations
        await operations.trust.put("scale_out", "live", "auto", "Ada", "it always works")
        (incident,) = await post(watched.serving, LABELS)
        asked = await first(watched.serving, request)
        assert "It concludes that nothing is wrong" in asked.disagreement
        assert hands.done == []
        if how == "approval":
            await operations.approvals.answer(incident, asked.plan, "approved", "Ada", "I checked it.")
        else:
            order = OrderAsked(plan=asked.plan, reason="I checked it.")
            await operations.orders.give(incident, "Ada", order)
        record = await first(watched.serving, has_acted)
    decisions = [each.payload["authorisation"]["decision"] for each in record.of_kind("authorisation.decided")]
    assert decisions[:2] == ["allow", "needs_approval"]
    assert [len(record.of_kind(kind)) for kind in ("action.refused", "approval.requested")] == [1, 1]
    assert (record.disagreement is not None, record.order is not None) == (True, how == "order")


@pytest.mark.parametrize(
    ("check", "blamed", "disagrees"),
    [
        ("firewalled", cause("web-1"), False),
        ("firewalled", cause("stock"), False),
        ("firewalled", cause(link_to=story.DATABASE), False),
        ("firewalled", cause(), True),
        ("stopped", cause("web-1"), False),
        ("stopped", cause("stock"), True),
        ("stopped", cause(link_to=story.DATABASE), True),
    ],
)
def test_a_model_that_blames_the_defects_host_or_link_does_not_disagree(check, blamed, disagrees):
    texts = {"object": "A rule", "what": "It blocks.", "fix": "Remove it."}
    defect = Defect(service=story.DATABASE, fault="unknown", check=check, host="web-1", since=story.at(0), **texts)
    voted = plan().updated({"action": SCALED.updated({"hosts": (HostStep(host="web-1", unit="stock"),)})})
    found = story.DIAGNOSIS.cause.updated({"defect": defect})
    opinion = build_model_opinion(concluded(blamed), found, voted_plan=voted)
    assert opinion.disagrees is disagrees
    assert disagrees or opinion.agreement == "agree_in_part"


@pytest.mark.parametrize(("action", "runs"), [(SCALED, True), (CATALOGUE.action("restart", "cart"), False)])
async def test_a_model_that_chooses_the_agents_fix_does_not_disagree(tmp_path, action, runs):
    async with scripted_incident(tmp_path, answered=approval(plan(), answer="expired")) as world:
        await trust_fully(world)
        await conclude(world.database, INCIDENT, cause(), fix=ModelFix(plan=plan(action)))
        assert bool((await world.run("execute")).actions_taken) is runs


@pytest.mark.parametrize(
    ("offered", "earlier_fault", "is_held"),
    [(SCALED, None, True), (CATALOGUE.action("restart", SCALED.target), None, False), (SCALED, "disk_full", False)],
    ids=["the agents' fix", "another fix", "before the cause changed"],
)
async def test_a_request_begins_with_the_model_having_declined_its_fix(
    tmp_path, monkeypatch, offered, earlier_fault, is_held
):
    monkeypatch.setattr("incident_commander.incidents.stages.decision.find_plan_refusal", lambda *_: "")
    own = story.DIAGNOSIS.cause
    earlier = story.DIAGNOSIS.updated({"hypotheses": (own.updated({"fault": earlier_fault or own.fault}),)})
    async with scripted_incident(tmp_path, answered=approval(plan())) as world:
        await diagnose(world.database, INCIDENT, earlier)
        declined = {"possible_fixes": (offered,), "ended": ALL_FIXES_DECLINED}
        await conclude(world.database, INCIDENT, cause(own.service, own.fault), **declined)
        await trust_fully(world)
        async with world.database.write() as unit:
            await unit.incidents.update((await unit.incidents.get(INCIDENT)).updated({"held_open": True}))
        record = await world.run("authorise")
        pending = await Approvals(world.database, CATALOGUE, AsyncMock()).pending()
    assert len(pending) == is_held
    if is_held:
        assert pending[0].disagreement.startswith("The model advises against the agents' fix")
        assert record.request.reason.startswith(pending[0].disagreement)
        assert not has_model_text(record.request.reason)
