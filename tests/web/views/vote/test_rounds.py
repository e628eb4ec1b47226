"""A vote is shown round by round: who was made to fail, what was not counted, who is out, and what the count means."""

from collections.abc import Mapping

import pytest

from incident_commander.core.base import JsonObject, RunId, Value
from incident_commander.core.event import Event, EventKind
from incident_commander.core.fixes.ballot import VOTERS, Round, Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.consensus.faults import (
    DESCRIPTIONS,
    FAULT_KINDS,
    build_honest_submission,
    build_submissions,
)
from incident_commander.fixes.consensus.poll import Submission
from incident_commander.fixes.consensus.quarantine import decide_quarantines, load_rules
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.fixes.consensus.tally import tally_ballots
from incident_commander.web.views.vote.faults import FAULT_WORDS
from incident_commander.web.views.vote.model import VoteView
from incident_commander.web.views.vote.rounds import list_votes
from tests.fixes.consensus.ballot_box import KEYS, NOW, PLANS, RIGHT, WRONG, ballot, poll, signed
from tests.web.ui import story

Told = tuple[EventKind, str, JsonObject, float]


def voted(faults: Mapping[Voter, VoterFault], round_number: int = 1) -> list[Told]:
    """The events of a round in which the honest vote for the right plan."""
    asked = poll(incident=story.ID, round_number=round_number)
    sent: list[Submission] = []
    for voter in VOTERS:
        judgement = ballot(voter, RIGHT.digest).judgement
        if voter in faults:
            sent += build_submissions(faults[voter], voter, judgement, PLANS, asked, KEYS.signer(voter), seed=1)
        else:
            sent.append(build_honest_submission(voter, judgement, asked, KEYS.signer(voter)))
    outcome = tally_ballots(asked, sent, load_quorum_rule(), KEYS.public_keys, NOW)
    told: list[Told] = [("ballot.cast", each.sender, _json(each.ballot), 1.0) for each in sent]
    told += [("ballot.rejected", "consensus", _json(each), 1.0) for each in outcome.rejected]
    told += [
        ("agent.quarantined", "consensus", _json(each), 1.0) for each in decide_quarantines(outcome, load_rules(), NOW)
    ]
    return [*told, ("quorum.reached" if outcome.certificate else "quorum.failed", "consensus", _json(outcome), 1.0)]


def shown(
    faults: Mapping[Voter, VoterFault], told: list[Told] | None = None, *, practice: bool = True
) -> tuple[VoteView, ...]:
    """The rounds as they are shown."""
    plans: Told = ("plans.proposed", "resolution", {"plans": [_json(plan) for plan in PLANS]}, 0.0)
    events: tuple[Event, ...] = story.events(plans, *(voted(faults) if told is None else told))
    incident = story.incident().model_copy(update={"practice_run": RunId("run-1") if practice else None})
    return list_votes(IncidentRecord(incident, events), faults)


def _json(value: Value) -> JsonObject:
    return story.json(value)


def test_honest_voters_have_no_fault_and_the_count_needs_no_meaning() -> None:
    (view,) = shown({})
    assert (view.round, view.state, view.text) == (1, "reached", "5 of 5 agents agree, 4 needed")
    assert [(row.voter, row.fault, row.choice) for row in view.ballots] == [
        (voter, "", "Restart orders") for voter in VOTERS
    ]
    assert (view.meaning, view.rejected, view.quarantined) == ("", (), ())


def test_one_that_lies_is_outvoted_by_the_four_others() -> None:
    (view,) = shown({"detection": "lie"})
    assert (view.state, view.plan) == ("reached", "Restart orders")
    assert view.ballots[0].fault == "made to lie"
    assert view.ballots[0].fault_effect == DESCRIPTIONS["lie"]
    assert (view.ballots[0].state, view.ballots[0].choice) == ("other", "Restart search")
    assert (
        view.meaning
        == "1 of 5 agents is faulty, which the vote tolerates. The other agents have enough votes to decide."
    )


def test_a_ballot_that_a_model_changed_says_whose_word_it_was_and_the_plan_without() -> None:
    cast = (
        ballot("diagnosis", RIGHT.digest, models=("nova", "claude"), without_models=WRONG.digest),
        ballot("detection", RIGHT.digest, models=("nova",), without_models=RIGHT.digest),
        ballot("prediction", RIGHT.digest, models=("nova",)),
        ballot("resolution", RIGHT.digest, without_models=RIGHT.digest),
    )
    told: list[Told] = [("ballot.cast", each.voter, _json(signed(each)), 1.0) for each in cast]
    (view,) = shown({}, told)
    assert {row.voter: row.heard for row in view.ballots} == {
        "diagnosis": "influenced by nova and claude; without models: Restart search",
        "detection": "influenced by nova; without models: the same plan",
        "prediction": "influenced by nova; without models: abstained",
        "resolution": "",
        "communication": "",
    }


def test_two_that_are_silent_leave_nothing_certified_and_it_is_said_why() -> None:
    (view,) = shown({"detection": "silent", "diagnosis": "slow"})
    assert (view.state, view.text) == ("failed", "3 of 5 agents agree, 4 needed: no decision")
    assert [row.state for row in view.ballots] == ["missing", "rejected", "for", "for", "for"]
    assert "the vote tolerates only 1. Only 3 honest votes are left and 4 are needed" in view.meaning
    assert [(row.voter, row.reason) for row in view.rejected] == [("diagnosis", "late, 1 vote")]


def test_more_liars_than_the_rule_bears_may_certify_what_is_guaranteed_no_more() -> None:
    everyone: dict[Voter, VoterFault] = dict.fromkeys(VOTERS, "lie")
    (view,) = shown(everyone)
    assert (view.state, view.plan) == ("reached", "Restart search")
    assert "nothing guarantees that honest agents support it" in view.meaning


def test_equivocation_is_rejected_once_for_its_two_ballots_and_the_voter_is_out() -> None:
    (view,) = shown({"prediction": "equivocate"})
    (refused,) = view.rejected
    assert (refused.voter, refused.reason, len(refused.details)) == ("prediction", "equivocation, 2 votes", 2)
    assert view.quarantined == ("Prediction is quarantined for the rest of this incident: equivocation",)
    assert view.ballots[2].state == "rejected"
    assert view.state == "reached"


def test_in_a_real_incident_it_is_out_until_a_person_releases_it() -> None:
    (view,) = shown({"prediction": "equivocate"}, practice=False)
    assert view.quarantined == ("Prediction is quarantined until a person releases it: equivocation",)


def test_ballots_forged_in_others_names_leave_the_others_votes_as_they_were() -> None:
    (view,) = shown({"detection": "forge"})
    assert [row.choice for row in view.ballots[1:]] == ["Restart orders"] * 4
    assert [(row.voter, row.reason) for row in view.rejected] == [("detection", "forged, 8 votes")]


@pytest.mark.parametrize("fault", FAULT_KINDS)
def test_with_one_voter_failing_in_any_way_the_four_others_decide(fault: VoterFault) -> None:
    (view,) = shown({"communication": fault})
    assert (view.state, view.plan) == ("reached", "Restart orders")
    assert view.ballots[4].fault == FAULT_WORDS[fault]


def test_each_round_is_shown_as_it_was_counted() -> None:
    faults: dict[Voter, VoterFault] = {"detection": "silent", "diagnosis": "silent"}
    opened = Round(round=2, why="disagreement", reason="no quorum")
    told = [*voted(faults), ("round.opened", "response", _json(opened), 2.0), *voted(faults, 2)]
    first, second = shown(faults, told)
    assert (first.round, second.round) == (1, 2)
    assert second.why == "the agents disagreed, so they share their evidence"
    assert second.text == first.text


def test_a_round_that_is_under_way_is_shown_as_far_as_it_has_come() -> None:
    (view,) = shown({}, voted({})[:2])
    assert (view.state, view.text) == ("voting", "2 of 5 agents agree, 4 needed: still voting")
    assert [row.state for row in view.ballots] == ["for", "for", "pending", "pending", "pending"]


def test_before_the_vote_there_is_nothing() -> None:
    assert shown({}, []) == ()
