"""When a model's conclusion is the incident's answer, and how each view words it."""

import pytest

from incident_commander.core.llm.investigation import ModelFix
from incident_commander.core.llm.opinion import build_model_opinion
from incident_commander.core.llm.proposals import find_proposal
from incident_commander.core.telemetry import Snapshot
from incident_commander.core.texts.wording import describe_plan
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.web.api.mcp.answers import build_incident_explanation
from incident_commander.web.views.dashboard.cards import build_agent_cards
from incident_commander.web.views.limited import redact_record, redact_record_for_messages
from incident_commander.web.views.model.suggestions import build_suggestions_view
from incident_commander.web.views.model.trace import build_model_trace_rows
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.now import build_answers_view
from incident_commander.web.views.pages.incident.questions import search_incident_facts
from incident_commander.web.views.reports.postmortems import load_postmortem
from incident_commander.web.views.terminal.model_report import build_model_report, format_model_report
from tests.conclusions import COMMAND, QUOTED, SUMMARY, TITLE, WORDS, cause, concluded, has_model_text
from tests.web.ui import story

from .test_model_conclusion import CHECKS_DISAGREE, CONFIRMED, model
from .test_model_investigation import NOW, diagnosis_card, record

POOL = cause(story.DATABASE, "connection_pool_exhaustion")
CLOSED = {"status": "closed", "ended_at": NOW}


def data_of(shown):
    return IncidentData(story.ID, shown, (), Snapshot(), "needs_you")


def page(shown):
    return build_answers_view(data_of(shown))


@pytest.mark.parametrize(
    ("found", "confidence", "incident", "leads"),
    [
        (cause(), "high", {}, True),
        (cause(), "medium", {}, True),
        (cause(), "low", {}, False),
        ("nothing_wrong", "high", {}, False),
        ("faulty_alert", "high", {}, False),
        ("nothing_wrong", "high", CLOSED, True),
        ("faulty_alert", "low", CLOSED, False),
        ("nothing_wrong", "high", CLOSED | {"silenced_until": NOW}, False),
        ("nothing_wrong", "high", CLOSED | {"status": "resolved"}, False),
    ],
)
def test_a_conclusion_is_always_shown_but_leads_only_if_it_is_confident_and_dismisses_no_alert(
    found, confidence, incident, leads
):
    for diagnosis in ((), (CONFIRMED,)):
        shown = record(*diagnosis, *model(found, confidence=confidence, **WORDS), **incident)
        answers, card = page(shown), diagnosis_card(build_agent_cards([shown]))
        assert (answers.headline == TITLE, TITLE in answers.other_opinion) == (leads, not leads)
        assert (TITLE in card.finding, TITLE in card.steps[0]) == (leads, not leads)
        assert build_incident_explanation(shown).model_opinion.leads is leads
        assert (shown.disagreement is not None) is bool(diagnosis)


def test_a_persons_statement_takes_the_lead_from_the_model_unless_it_confirms_the_conclusion():
    assert not build_model_opinion(concluded(cause()), story.DIAGNOSIS.cause, is_labelled=True).leads
    assert build_model_opinion(concluded(cause()), None, is_labelled=True, confirmed_number=1).leads
    assert build_model_opinion(concluded(cause(), number=2), None, is_labelled=True, confirmed_number=1) is None


@pytest.mark.parametrize(
    ("found", "agreement", "needs_approval"),
    [
        ((POOL,), "agree", False),
        ((POOL, cause()), "agree", False),
        ((cause(story.DATABASE, "disk_full"),), "agree_in_part", False),
        ((POOL, cause(is_simultaneous=True)), "agree_in_part", False),
        ((cause(), POOL.updated({"is_simultaneous": True})), "agree_in_part", True),
        ((cause(link_to=story.DATABASE),), "agree_in_part", True),
        ((cause(), POOL), "disagree", True),
    ],
)
def test_partial_agreement_does_not_relax_the_need_for_approval(found, agreement, needs_approval):
    opinion = build_model_opinion(concluded(*found), story.DIAGNOSIS.cause)
    assert (opinion.agreement, opinion.disagrees) == (agreement, needs_approval)


def test_the_title_leads_over_a_confirmed_cause_and_both_are_shown():
    shown = record(CONFIRMED, *model(cause(), **WORDS))
    answers = page(shown)
    assert answers.model_label == "The model's conclusion (high confidence, not verified)"
    assert answers.model_notes == (SUMMARY,)
    assert answers.other_opinion == CHECKS_DISAGREE
    for question in ("What should I do?", "status"):
        assert f"{QUOTED} {CHECKS_DISAGREE}" in search_incident_facts(question, data_of(shown)).text
    printed = format_model_report(build_model_report(shown.standing_investigation, "live", story.DIAGNOSIS))
    assert f"Answer: The model says: {TITLE} (high confidence). {CHECKS_DISAGREE}" in " ".join(printed.split())


def test_if_only_the_model_has_a_cause_the_next_step_is_about_that_cause():
    assert page(record(*model(cause()), status="escalated")).needed.startswith("Check the model's evidence")
    assert not page(record(*model(cause(), confidence="low"), status="escalated")).needed.startswith("Check the model")


def test_two_faults_a_link_and_a_continued_conclusion_are_shown_as_such_to_every_reader():
    faults = POOL, cause("edge", "unknown", link_to="cart", is_simultaneous=True), cause("search")
    shown = record(CONFIRMED, *model(*faults, number=2, continues=1, **WORDS))
    both = "2 simultaneous faults: an exhausted connection pool in orders-db and a broken link between cart and edge"
    continued = "The model investigated again to take account of what happened after its earlier conclusion."
    assert page(shown).model_notes == (SUMMARY, f"The model suggests {both}.", continued)
    limited = page(redact_record(shown, ["cart"]))
    assert (limited.headline, limited.model_notes) == (f"The model suggests {both} (high confidence).", (continued,))
    suggestions = build_suggestions_view(shown, NOW)
    assert suggestions.leads
    assert suggestions.rows[1].title == "At the same time: a broken link between cart and edge"
    assert build_model_trace_rows(shown, NOW)[0].title.endswith("continuing investigation 1")


def test_two_faults_are_not_repeated_after_a_title_that_names_both():
    shown = record(*model(POOL, cause("edge", is_simultaneous=True), title="Both orders-db and edge fail"))
    assert page(shown).model_notes == ()


def test_the_postmortem_is_read_with_the_title_but_is_stored_and_edited_without_it():
    concluding = model(cause(), title="cart has a <b>*bad*</b> release")
    written = record(*concluding, **CLOSED)
    stored = write_postmortem(written.incident, written.events)
    shown = record(*concluding, ("postmortem.written", "communication", {"markdown": stored}, 90), **CLOSED)
    read = load_postmortem(shown, "internal", None)
    assert r"**Likely: cart has a &lt;b&gt;\*bad\*&lt;/b&gt; release.** Found by the model." in read.markdown
    assert read.source == stored == load_postmortem(redact_record(shown, ["cart"]), "internal", None).markdown
    assert "cart has a" not in stored + load_postmortem(shown, "public", None).markdown


def test_an_answer_in_slack_quotes_the_model_only_as_a_message_may():
    shown = record(*model(cause(), **WORDS))
    off, on = (data_of(redact_record_for_messages(shown, may_quote=each)) for each in (False, True))
    for question in ("What should I do?", "What is the root cause?", "Is cart healthy?"):
        assert not has_model_text(search_incident_facts(question, off).model_dump_json())
    assert QUOTED in search_incident_facts("What should I do?", on).text


def test_without_a_proposed_fix_the_page_says_why_and_shows_the_models_steps():
    def steps(shown):
        return page(shown).no_model_fix, page(shown).model_step

    fix = ModelFix(plan=story.RAISE_POOL)
    withheld = fix.updated({"withheld": "No cited metric shows the fault in orders-db."})
    unfitting = record(*model(cause()))
    assert ("no available action fits" in steps(unfitting)[0], steps(unfitting)[1]) == (True, f"Run {COMMAND}")
    assert steps(unfitting)[0].endswith("Log lines alone do not justify a fix.")
    assert steps(record(*model(cause(), confidence="low")))[0].endswith("because its confidence is low.")
    assert steps(record(*model(cause(), fix=withheld))) == (
        f"The model chose this fix: {describe_plan(fix.plan)}. That fix is not proposed. {withheld.withheld}",
        f"Run {COMMAND}",
    )
    plan = find_proposal(concluded(cause(), fix=fix)).plan
    refused = ("proposal.refused", "policy", {"plan": plan.digest, "fix": "", "reason": "The policy denies it."}, 90)
    assert steps(record(*model(cause(), fix=fix), refused))[0].endswith("not proposed. The policy denies it.")
    for shown in (record(*model(cause(), fix=fix)), record(*model(cause()), **CLOSED), redact_record(unfitting, ())):
        assert steps(shown) == ("", "")
