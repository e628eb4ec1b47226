"""Counterfactuals of a recorded run: the same vote with nothing supposed, another where what carried it is gone."""

import pickle
from dataclasses import replace

import pytest

from incident_commander.core.base import Digest
from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.record import IncidentRecord
from incident_commander.demo.replay.rebuilding import Withheld
from incident_commander.demo.replay.vote_again import (
    NotReplayable,
    RevoteInput,
    find_decisive_changes,
    list_single_faults,
    replay_vote_variants,
)
from incident_commander.demo.replay.what_if import Replay, WhatIf
from tests.real_run import RealRun


@pytest.fixture(scope="module")
def subject(real_run: RealRun) -> RevoteInput:
    record = real_run.recording.record
    assert record is not None
    return RevoteInput.of(real_run.recording.run, record)


@pytest.fixture(scope="module")
def flips(subject: RevoteInput) -> Replay:
    return find_decisive_changes(subject)


def test_with_nothing_supposed_the_vote_is_the_recorded_one(flips: Replay, real_run: RealRun) -> None:
    record = real_run.recording.record
    assert record is not None
    assert record.chosen is not None
    assert flips.differs == ""
    assert (flips.as_it_was.ending, flips.as_it_was.action) == ("acts", record.chosen.action)
    assert not flips.as_it_was.flips
    cast = {signed.ballot.voter: signed.ballot.judgement for signed in record.ballots}
    (round,) = flips.as_it_was.rounds
    assert {each.voter: each.confidence for each in round.ballots} == {
        voter: judgement.confidence for voter, judgement in cast.items()
    }
    assert {each.state for each in round.ballots} == {"counted"}


def test_a_vote_of_five_stands_without_any_one_voter_and_falls_without_metrics(flips: Replay) -> None:
    by_title = {each.title: each for each in flips.supposed}
    assert not any(by_title[f"without {voter}"].flips for voter in VOTERS)
    blind = by_title["without metrics"]
    assert blind.flips
    assert (blind.ending, blind.action, blind.verdict) == ("no_quorum", None, "likely")
    assert [round.round for round in blind.rounds] == [1, 2]
    assert flips.flipping
    assert "without memory utilization of accounts" in by_title


def test_a_threshold_says_how_many_arbitrary_voters_it_bears(flips: Replay) -> None:
    bears = {each.required: each.bears for each in flips.supposed if each.suppose.required is not None}
    assert bears == {1: None, 2: None, 3: 0, 5: 4}
    assert flips.as_it_was.bears == 2


def test_two_absent_voters_leave_no_quorum_unless_three_ballots_suffice(subject: RevoteInput) -> None:
    gone = WhatIf(absent=("detection", "diagnosis"))
    found = replay_vote_variants(subject, (gone, gone.model_copy(update={"required": 3})))
    stopped, lowered = found.supposed
    assert (stopped.ending, stopped.flips) == ("no_quorum", True)
    assert (lowered.ending, lowered.flips) == ("acts", False)
    assert {each.state for each in stopped.rounds[0].ballots if each.voter in gone.absent} == {"silent"}


def test_no_single_failing_voter_flips_a_unanimous_vote_and_each_is_seen_for_what_it_did(subject: RevoteInput) -> None:
    found = replay_vote_variants(subject, list_single_faults())
    assert found.flipping == ()
    rejected = {
        next(iter(each.suppose.faults.items())): next(
            ballot.rejected for ballot in each.rounds[0].ballots if ballot.voter in each.suppose.faults
        )
        for each in found.supposed
    }
    assert rejected["detection", "equivocate"] == ("equivocation",)
    assert rejected["detection", "slow"] == ("late",)
    assert rejected["detection", "replay"] in {("replayed",), ("forged", "replayed")}
    assert "forged" in rejected["detection", "forge"]
    assert rejected["detection", "lie"] == rejected["detection", "silent"] == ()


def test_who_lies_is_shown_beside_what_it_honestly_judged(subject: RevoteInput) -> None:
    (found,) = replay_vote_variants(subject, (WhatIf(faults={"prediction": "lie"}),)).supposed
    liar = next(each for each in found.rounds[0].ballots if each.voter == "prediction")
    assert liar.honest == found.decision
    assert liar.plan not in (None, liar.honest)
    assert found.title == "prediction: lie"


def test_a_liar_and_a_silent_voter_refuse_the_decision_visibly(subject: RevoteInput) -> None:
    (found,) = replay_vote_variants(subject, (WhatIf(faults={"prediction": "lie", "resolution": "silent"}),)).supposed
    assert (found.ending, found.flips) == ("no_quorum", True)
    assert "required" in found.why


def test_a_record_of_another_version_is_said_to_differ(subject: RevoteInput) -> None:
    assert "plans differ" in replay_vote_variants(replace(subject, plans=(Digest("0" * 64),)), ()).differs
    voter, _ = subject.choices[0]
    turned = replace(subject, choices=((voter, Digest("0" * 64)), *subject.choices[1:]))
    assert voter in replay_vote_variants(turned, ()).differs
    assert "the decision differs" in replay_vote_variants(replace(subject, certified=None), ()).differs


def test_an_incident_that_never_came_to_a_vote_is_refused(real_run: RealRun) -> None:
    record = real_run.recording.record
    assert record is not None
    before = tuple(each for each in record.events if not each.kind.startswith("quorum."))
    with pytest.raises(NotReplayable, match="never came to a vote"):
        RevoteInput.of(real_run.recording.run, IncidentRecord(record.incident, before))


def test_what_is_asked_and_answered_goes_to_a_worker_process_and_back(subject: RevoteInput, flips: Replay) -> None:
    assert pickle.loads(pickle.dumps(subject)) == subject
    suppose = WhatIf(withheld=Withheld(signals=("logs",)), faults={"detection": "flip"}, required=5)
    assert pickle.loads(pickle.dumps(suppose)) == suppose
    assert Replay.model_validate_json(flips.model_dump_json()) == flips
