"""When a model's conclusion is the incident's answer, and how each view words it."""

import pytest

from incident_commander.core.llm.investigation import ModelFix
from incident_commander.core.llm.opinion import build_model_opinion
from incident_commander.core.telemetry import Snapshot
from incident_commander.core.texts.wording import describe_plan
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.web.api.mcp.answers import build_incident_explanation
from incident_commander.web.views.dashboard.cards import build_agent_cards
from incident_commander.web.views.limited import redact_record, redact_record_for_messages
from incident_commander.web.views.model.suggestions import build_suggestions_view
from incident_commander.web.views.model.trace import build_model_trace_rows
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_tab
from incident_commander.web.views.pages.incident.questions import search_incident_facts
from incident_commander.web.views.reports.postmortems import load_postmortem
from incident_commander.web.views.terminal.model_report import build_model_report, format_model_report
from tests.conclusions import COMMAND, SUMMARY, TITLE, WORDS, cause, concluded, has_model_text
from tests.web.ui import story

from .test_model_conclusion import CHECKS_DISAGREE, CONFIRMED, model
from .test_model_investigation import NOW, diagnosis_card, record

POOL = cause(story.DATABASE, "connection_pool_exhaustion")
CLOSED = {"status": "closed", "ended_at": NOW}


def data_of(shown):
    return IncidentData(story.ID, shown, (), Snapshot(), "needs_you")


def page(shown):
    return build_incident_tab(data_of(shown), "now", story.RULE)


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
        told, card = page(shown).overview.cause, diagnosis_card(build_agent_cards([shown]))
        assert (told.headline == f"Likely: {TITLE}.") is leads
        assert "model" in f"{told.basis} {told.disagreement}"
        assert card.finding == told.headline if told.certainty else TITLE not in card.finding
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
    told = page(shown).overview.cause
    assert (told.basis, told.model_notes) == ("Found by the model.", (SUMMARY,))
    assert told.disagreement.startswith("The built-in checks point to another cause")
    assert [button.text for button in (*told.confirm, *told.other_causes)] == [
        "Confirm the model's conclusion",
        "Confirm the built-in checks' cause",
    ]
    for question in ("What should I do?", "status"):
        assert (
            f"{told.headline} {told.basis} {told.disagreement}" in search_incident_facts(question, data_of(shown)).text
        )
    printed = format_model_report(build_model_report(shown.standing_investigation, "live", story.DIAGNOSIS))
    assert f"Answer: The model says: {TITLE} (high confidence). {CHECKS_DISAGREE}" in " ".join(printed.split())


def test_if_only_the_model_has_a_cause_the_next_step_is_about_that_cause():
    assert page(record(*model(cause()), status="escalated")).fix.next_step.startswith("Check the model's evidence")


def test_two_faults_a_link_and_a_continued_conclusion_are_shown_as_such_to_every_reader():
    faults = POOL, cause("edge", "unknown", link_to="cart", is_simultaneous=True), cause("search")
    shown = record(CONFIRMED, *model(*faults, number=2, continues=1, **WORDS))
    both = "2 simultaneous faults: an exhausted connection pool in orders-db and a broken link between cart and edge"
    continued = "The model investigated again to take account of what happened after its earlier conclusion."
    assert page(shown).overview.cause.model_notes == (SUMMARY, f"The model suggests {both}.", continued)
    limited = page(redact_record(shown, ["cart"])).overview.cause
    assert (limited.headline, limited.model_notes) == (f"Likely: {both}.", (continued,))
    suggestions = build_suggestions_view(shown, NOW)
    assert suggestions.leads
    assert suggestions.rows[1].title == "At the same time: a broken link between cart and edge"
    assert build_model_trace_rows(shown, NOW)[0].title.endswith("continuing investigation 1")


def test_two_faults_are_not_repeated_after_a_title_that_names_both():
    shown = record(*model(POOL, cause("edge", is_simultaneous=True), title="Both orders-db and edge fail"))
    assert page(shown).overview.cause.model_notes == ()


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
    assert f"{TITLE}. Found by the model." in search_incident_facts("What should I do?", on).text


def test_without_a_proposed_fix_the_page_says_why_and_shows_the_models_steps():
    def steps(shown):
        return page(shown).fix.reason, page(shown).fix.model_steps

    withheld = ModelFix(plan=story.RAISE_POOL, withheld="No cited metric shows the fault in orders-db.")
    unfitting = record(*model(cause()), status="escalated")
    assert steps(unfitting) == ("No configured fix fits this cause and its evidence.", f"Run {COMMAND}")
    blocked = record(*model(cause(), fix=withheld), status="escalated")
    assert steps(blocked) == (withheld.withheld, f"Run {COMMAND}")
    assert [step.text for step in page(blocked).fix.steps] == [describe_plan(withheld.plan)]
    for shown in (record(*model(cause()), **CLOSED), redact_record(unfitting, ())):
        assert steps(shown)[1] == ""
