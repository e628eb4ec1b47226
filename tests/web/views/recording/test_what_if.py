"""What came of a supposition is told as it is: what flips, what is the same, and what a threshold bears."""

import pytest

from incident_commander.demo.replay.counterfactuals import WhatIfQuestion, answer, subject_of
from incident_commander.demo.replay.what_if import WhatIf
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.web.views.recording.what_if import (
    WhatIfView,
    build_tried_variant_row,
    build_what_if_view,
    supposed_rule,
    threshold_text,
)
from incident_commander.web.views.vote.rounds import list_votes
from tests.web.ui import recorded
from tests.web.ui.recorded import kept

RECORDING = kept("memory_leak-3.json")


def seen(suppose: WhatIf) -> WhatIfView:
    """What is shown of a supposition."""
    question = WhatIfQuestion(suppose=suppose)
    return build_what_if_view(RECORDING, question, answer(subject_of(RECORDING), question))


def test_what_is_the_same_and_what_is_other_is_told_fact_by_fact() -> None:
    view = seen(WhatIf(absent=("detection",), faults={"prediction": "lie"}))
    assert (view.flips, view.verdict, view.differs) == (True, "It changes the decision", "")
    facts = {fact.name: fact for fact in view.facts}
    assert (facts["Decision"].before, facts["Decision"].supposed) == (
        "Restart accounts",
        "No decision; a person is notified",
    )
    assert [name for name, fact in facts.items() if fact.other] == ["Decision", "Outcome", "Rounds"]
    assert facts["Root cause"].before == "accounts has run out of memory (likely)"


def test_each_round_shows_who_was_left_out_and_who_fails() -> None:
    view = seen(WhatIf(absent=("detection",), faults={"prediction": "lie"}))
    assert [each.state for each in view.rounds] == ["failed", "failed"]
    for each in view.rounds:
        assert {row.voter: row.fault for row in each.ballots if row.fault} == {
            "detection": "left out", "prediction": "made to lie"
        }  # fmt: skip
        assert each.text == "3 of 5 agents agree, 4 needed: no decision"
    assert "the vote tolerates only 1" in view.rounds[-1].meaning


def test_an_equivocating_voter_is_shown_with_what_was_not_counted_and_its_quarantine() -> None:
    (round_,) = seen(WhatIf(faults={"detection": "equivocate"})).rounds
    assert [(row.voter, row.reason) for row in round_.rejected] == [("detection", "equivocation")]
    assert round_.quarantined == ("Detection is quarantined for the rest of this incident: equivocation",)
    assert (round_.state, round_.ballots[0].state) == ("reached", "rejected")


def test_two_quorums_at_once_are_a_conflict_and_nothing_untrue_is_said_of_it() -> None:
    view = seen(WhatIf(required=2, faults={"detection": "collude", "prediction": "collude"}))
    assert (view.ending, view.ending_text) == ("conflict", "Two plans have enough votes, so neither runs")
    assert view.rounds[-1].text.endswith("2 needed: two fixes at once")
    assert view.rounds[-1].meaning == ""


@pytest.mark.parametrize(
    ("required", "bears", "said"),
    [
        (1, 0, "At 1 of 5, two plans can both get enough votes, even if every agent is honest."),
        (2, 0, "At 2 of 5, two plans can both get enough votes, even if every agent is honest."),
        (3, 0, "At 3 of 5, two majorities can overlap in just 1 agent. If that agent is faulty"),
        (4, 1, "At 4 of 5, the vote tolerates 1 faulty agent."),
        (5, 0, "At 5 of 5, a single silent or dissenting agent prevents a decision."),
    ],
)
def test_what_a_threshold_bears_is_said(required: int, bears: int, said: str) -> None:
    supposed = supposed_rule(required)
    assert (supposed.required, supposed.f) == (required, bears)
    assert threshold_text(supposed).startswith(said)


def test_the_installed_threshold_needs_no_words() -> None:
    assert seen(WhatIf(absent=("detection",))).threshold == ""
    assert supposed_rule(load_quorum_rule().required) == load_quorum_rule()


def test_a_row_of_a_search_says_what_is_decided_then() -> None:
    (found,) = answer(subject_of(RECORDING), WhatIfQuestion(suppose=WhatIf(absent=("resolution",)))).supposed
    row = build_tried_variant_row(found)
    assert (row.title, row.decision, row.flips) == ("without resolution", "Restart accounts", False)


def test_the_recorded_vote_is_shown_as_recorded_and_a_run_without_an_alert_has_none() -> None:
    (shown,) = list_votes(RECORDING.record, {})
    assert (shown.state, shown.plan) == ("reached", "Restart accounts")
    assert list_votes(recorded.recording(alarm=False).record, {}) == ()


def test_a_vote_that_is_repeated_without_a_change_reads_as_it_was_recorded() -> None:
    (repeated,), (shown,) = seen(WhatIf()).rounds, list_votes(RECORDING.record, {})
    assert (repeated.summarise(), repeated.text, repeated.why) == (shown.summarise(), shown.text, shown.why)
