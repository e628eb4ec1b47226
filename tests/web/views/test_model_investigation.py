"""What each reader is shown of a model's investigation."""

from datetime import timedelta
from decimal import Decimal

import pytest

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import Action, Receipt
from incident_commander.core.llm.investigation import (
    INTERRUPTED,
    Citation,
    ConversationStep,
    ModelInvestigation,
    ServiceJudgement,
    SuggestedCause,
)
from incident_commander.core.llm.requests import AiAnswers, Investigation
from incident_commander.core.llm.usage import Cost, Usage
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.web.api.mcp.answers import build_incident_explanation
from incident_commander.web.ui.operator import read_form_answers
from incident_commander.web.ui.ops.incident.commands import read_order_form
from incident_commander.web.views.dashboard.cards import build_agent_cards
from incident_commander.web.views.incident.timeline import build_timeline_rows
from incident_commander.web.views.limited import redact_record
from incident_commander.web.views.model.progress import INCIDENT_ENDED, SILENT
from incident_commander.web.views.model.suggestions import build_suggestions_view
from incident_commander.web.views.model.trace import build_model_trace_rows, explain_missing_model_trace
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.recording.services import build_ai_services_view
from tests.core.access.team import team_in
from tests.web.ui import story
from tests.web.ui.recorded import kept
from tests.web.views.addresses import INCIDENT_VIEWS

NOW = story.at(100)
SECRET = "card 4111 was declined"
"""A line of the service `billing`."""
ROLLBACK = Action(name="rollback", target="cart", arguments={"reference": "v42"})
USED = Usage(
    task="investigate", agent="diagnosis", service="Strands", provenance=Provenance(kind="live", source="loopback"),
    model="scripted", at=NOW, latency_ms=5, input_tokens=1000, output_tokens=50,
)  # fmt: skip
JUDGED = ServiceJudgement(
    service="cart",
    role="cause",
    fault="bad_deploy",
    explanation=f"It began when {SECRET}.",
    citations=(
        Citation(quote="no such", line="no such shard", source=f"log lines of cart, from {SECRET}", service="cart"),
        Citation(quote=SECRET, line=SECRET, source="log lines of billing", service="billing"),
    ),
    check_next=f"Ask why {SECRET}.",
    next_service="billing",
)
CAUSE = SuggestedCause(**dict(JUDGED), actions=(ROLLBACK,))
STEPS = (
    ConversationStep(kind="question", service="cart", title="Is cart the cause?", text=f"It calls: billing\n{SECRET}"),
    ConversationStep(kind="call", service="cart", title="The model was called", usage=(USED,)),
    ConversationStep(kind="tool", service="cart", title='search_logs {"service": "billing"}', text=SECRET),
    ConversationStep(kind="rejected", service="cart", title=f"Not read: {SECRET}", text=SECRET, invented=(SECRET,)),
    ConversationStep(kind="answer", service="cart", title="The model suggests it.", judgement=JUDGED),
    ConversationStep(kind="question", service="billing", title="Is billing the cause?", text=SECRET),
)


def diagnosed(diagnosis):
    return ("diagnosis.made", "diagnosis", story.json(diagnosis), 50)


UNSURE = diagnosed(Diagnosis(verdict="inconclusive"))


def investigation(*suggestions, steps=STEPS, number=1):
    """The events of an investigation; the last one is its end."""
    begun = ModelInvestigation(number=number, started_at=story.at(60), leading=("cart", "billing"))
    done = begun.updated({"suggestions": suggestions, "ended": "The model examined 2 services."})
    return [
        ("model.started", "diagnosis", story.json(begun), 60),
        *(("model.step", "diagnosis", {"number": number, "step": story.json(step)}, 70) for step in steps),
        ("model.finished", "diagnosis", story.json(done), 80),
    ]


def record(*happened, **fields):
    real = {"status": "escalated", "stage": None, "practice_run": None, "ended_at": None}
    return IncidentRecord(story.incident().updated(real | fields), story.events(UNSURE, *happened))


def offers(shown):
    return [offer.text for row in build_suggestions_view(shown, NOW).rows for offer in row.offers]


def diagnosis_card(cards):
    return next(card for card in cards if card.name == "diagnosis")


def test_a_suggestion_has_its_model_its_quotations_and_an_offer():
    view = build_suggestions_view(record(*investigation(CAUSE)), NOW)
    (row,) = view.rows
    assert (view.leads, view.by, row.title) == (True, "scripted, 14:01:00 UTC", "A bad deployment of cart")
    assert (row.cited[1].line, row.cited[1].source) == (SECRET, "From the log lines of billing")
    assert [(each.action, each.target, each.arguments) for each in row.offers] == [
        ("rollback", "cart", '{"reference": "v42"}')
    ]
    assert not build_suggestions_view(record(), NOW).investigated


def test_nothing_is_offered_after_the_end_during_an_action_or_for_a_second_time():
    told = investigation(CAUSE)
    order = Order(
        incident_id=story.ID, plan=story.RAISE_POOL, by="Ada", reason="", given_at=NOW, expires_at=story.at(700)
    )
    receipt = Receipt.model_validate(next(each[2] for each in story.TOLD if each[0] == "action.received"))
    tried = ("action.received", "executor", story.json(receipt.updated({"action": ROLLBACK})), 90)
    assert offers(record(*told))
    assert not offers(record(*told, ended_at=NOW))
    assert not offers(record(*told, practice_run="run-1"))
    assert not offers(record(*told, ("order.given", "Ada", story.json(order), 90)))
    assert not offers(record(*told, ("action.requested", "gate", {}, 90)))
    assert not offers(record(*told, tried))
    assert not offers(record((*tried[:3], 1), *told))


def test_a_suggestion_gives_way_to_a_confirmed_cause():
    later = record(*investigation(CAUSE), diagnosed(story.DIAGNOSIS))
    view = build_suggestions_view(later, NOW)
    assert (view.leads, offers(later)) == (False, [])
    assert view.status == "A cause has been confirmed since the model made this suggestion."
    assert not diagnosis_card(build_agent_cards([later])).by_model
    assert "Suggested by the model" not in write_postmortem(later.incident, later.events)
    assert build_incident_explanation(later).suggested_by_the_model == ()


def test_agreement_is_one_sentence():
    same = CAUSE.updated({"service": story.DATABASE, "fault": "connection_pool_exhaustion"})
    shown = record(diagnosed(story.DIAGNOSIS.updated({"verdict": "likely"})), *investigation(same))
    (row,) = build_suggestions_view(shown, NOW).rows
    assert row.title == "The model agrees with the agents: an exhausted connection pool in orders-db."
    assert (row.explanation, row.cited) == ("", ())
    card = diagnosis_card(build_agent_cards([shown]))
    assert (card.confidence, card.by_model) == ("Score 86%", False)


def test_a_suggestion_lasts_until_a_later_investigation_answers_or_the_incident_is_reopened():
    first = investigation(CAUSE)
    reopened = ("incident.status_changed", "ingest", {"to": "open", "reason": "", "began_at": NOW.isoformat()}, 90)
    assert offers(record(*first, *investigation(number=2)[:-1]))
    assert offers(record(*first, *investigation(number=2, steps=STEPS[:2])))
    assert not offers(record(*first, *investigation(number=2)))
    assert not offers(record(*first, reopened))


def test_an_unfinished_investigation_does_not_run_for_ever():
    unfinished = investigation()[:-1]
    assert build_suggestions_view(record(*unfinished), NOW).status == "The model is examining billing."
    for shown, now, why in (
        (record(*unfinished, ended_at=NOW), NOW, INCIDENT_ENDED),
        (record(*unfinished), NOW + timedelta(minutes=11), SILENT),
        (record(*unfinished, *investigation(number=2)), NOW, INTERRUPTED),
    ):
        assert not build_suggestions_view(shown, now).running
        assert (
            build_model_trace_rows(shown, now)[-1].running,
            build_model_trace_rows(shown, now)[-1].outcome.endswith(why),
        ) == (False, True)
    assert diagnosis_card(build_agent_cards([record(*unfinished)])).state != "working"


@pytest.mark.parametrize(
    ("prices", "cost"),
    [
        ((None, None), "2 calls unpriced"),
        (("0.01", "0.02"), "$0.03 listed"),
        (("0.01", None), "$0.01 listed, 1 call unpriced"),
    ],
)
def test_a_call_without_a_price_is_not_free(prices, cost):
    used = tuple(USED.updated({"cost": Cost(usd=Decimal(usd), price="listed")}) if usd else USED for usd in prices)
    (row,) = build_model_trace_rows(record(*investigation(steps=[STEPS[1].updated({"usage": used})])), NOW)
    assert row.totals == f"2 model calls, 0 tool calls, 0 rejected claims, 2,100 tokens, {cost}"


def test_the_timeline_the_postmortem_and_assistants_get_the_result_with_its_label():
    shown = record(*investigation(CAUSE))
    assert [row.title for row in build_timeline_rows(shown) if row.kind.startswith("model.")] == [
        "Suggested by the model: a bad deployment of cart",
        "A language model started to investigate",
    ]
    written = write_postmortem(shown.incident, shown.events)
    assert "Suggested by the model (scripted): a bad deployment of cart." in written
    assert SECRET not in written
    explained = build_incident_explanation(shown)
    assert (explained.cause, explained.suggested_by_the_model) == ("", (CAUSE,))


def test_of_another_services_suggestion_a_limited_reader_gets_only_the_first_without_details():
    others = [CAUSE.updated({"service": name}) for name in ("billing", "search")]
    (kept_cause,) = build_incident_explanation(
        redact_record(record(*investigation(*others)), ["edge"])
    ).suggested_by_the_model
    assert (kept_cause.service, kept_cause.citations, kept_cause.actions) == ("billing", (), ())
    assert SECRET not in kept_cause.model_dump_json()


async def told(team, incident, *happened):
    async with team.commander.database.write() as unit:
        for kind, actor, payload, _ in happened:
            await record_manual_change(unit, incident, kind, actor, payload)


async def test_the_dashboard_follows_each_step(tmp_path):
    async with team_in(tmp_path) as team:
        incident, pages, seen = await team.incident("cart"), Pages(team.commander.operations, None), []
        await told(team, incident, UNSURE)
        for event in investigation(CAUSE):
            await told(team, incident, event)
            card = diagnosis_card((await pages.dashboard()).cards)
            seen.append((card.state, card.finding, card.steps))
    briefs = ("cart: called search_logs", "Made a claim that was rejected", "cart: suggested as the cause")
    assert list(dict.fromkeys(seen)) == [
        ("working", "The model is investigating.", ()),
        *(("working", "The model is examining cart.", briefs[:count][-1:]) for count in range(4)),
        ("working", "The model is examining billing.", briefs[-1:]),
        ("incomplete", "The cause is not known yet.", ()),
    ]


async def test_limited_roles_and_visitors_see_nothing_that_the_model_read_of_other_services(tmp_path):
    async with team_in(tmp_path, anonymous="public") as team:
        incident, pages = await team.incident("cart"), Pages(team.commander.operations, None)
        at = f"/api/incidents/{incident}"
        (await team.operator.post(f"{at}/edit", json={"public": True})).raise_for_status()
        *running, end = investigation(CAUSE)
        await told(team, incident, UNSURE, *running)
        assert "billing" not in (await pages.dashboard(("cart",))).model_dump_json()
        await told(team, incident, end)

        async def everything(client, within):
            answers = [(await client.get(at + path)).raise_for_status().text for path in ("", "/timeline")]
            views = [await pages.page(PageAddress("incident", incident, tab, within=within)) for tab in INCIDENT_VIEWS]
            return "".join((*answers, *(view.model_dump_json() for view in views)))

        whole = (await team.operator.get(at)).json()["model_investigations"]
        assert (len(whole[0]["steps"]), whole[0]["suggestions"]) == (len(STEPS), [story.json(CAUSE)])
        assert SECRET in await everything(team.operator, None)
        for client, within in ((await team.member("responder:cart"), ("cart",)), (team.visitor(), ())):
            seen = await everything(client, within)
            assert (SECRET in seen, "billing" in seen) == (False, False)
            assert "A bad deployment of cart" in seen
            assert ("no such shard" in seen, "v42" in seen) == (bool(within), bool(within))


def test_an_offer_is_ordered_with_its_arguments():
    (offer,) = build_suggestions_view(record(*investigation(CAUSE)), NOW).rows[0].offers
    asked = read_order_form(read_form_answers(dict(offer)))
    assert Action(name=asked.action, target=asked.target, arguments=asked.arguments) == ROLLBACK


def test_a_recording_without_an_investigation_says_why():
    assert build_ai_services_view(kept("storage_failure-1.json")).without_trace.startswith(
        "The built-in checks confirmed the cause"
    )
    old = ("counsel.given", "response", story.json(AiAnswers(investigation=Investigation(summary="It leaks."))), 60)
    assert explain_missing_model_trace(record(old)).startswith("An earlier version investigated")
