"""The vote that a page shows first is the one about the fix of the incident's story."""

from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.fixes.plan import AgentOpinion
from incident_commander.web.views.vote.story import list_fix_votes
from tests.core.story.ledgers import BLOCKED, LEAK, NO_ACTION, NOTHING, RELEASE, RESTART, ROLLBACK, RULE, Ledger


def list_votes(ledger):
    votes = list_fix_votes(ledger.record, ledger.story, RULE)
    return [(vote.headline, vote.plan.split()[0], not vote.is_superseded, not vote.is_void) for vote in votes]


def add_opinions(ledger, supporters):
    opinions = [
        AgentOpinion(agent=agent, stance="supports" if agent in supporters else "objects", reason="").model_dump()
        for agent in VOTERS
    ]
    ledger.record.latest("approval.requested").payload["proposal"]["opinions"] = opinions
    return ledger


def test_the_opinions_of_the_models_fix_come_before_the_vote_on_the_agents_own_fixes():
    ledger = add_opinions(Ledger().diagnose(NOTHING).vote(NO_ACTION).start_model().finish_model(ROLLBACK), VOTERS[:4])
    expected = [
        ("4 of 5 agents agree with the model", "Roll", True, True),
        ("5 of 5 agents chose no fix", "Take", False, False),
    ]
    assert list_votes(ledger) == expected
    assert list_votes(ledger.run(ledger.answer("approved")).verify(works=True)) == expected


def test_a_later_round_does_not_replace_the_vote_on_the_fix_that_ran():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=False).diagnose(NOTHING).vote(NO_ACTION)
    decisive, later = list_fix_votes(ledger.record, ledger.story, RULE)
    assert (decisive.round, decisive.plan) == (1, ledger.story.fix.description)
    assert (later.round, later.is_superseded, later.is_void) == (2, True, True)
    assert "did not decide the current fix" in later.note


def test_a_majority_is_green_only_if_its_fix_goes_ahead():
    assert list_votes(Ledger().diagnose(RELEASE).vote(ROLLBACK)) == [("5 of 5 agents agree", "Roll", True, True)]
    assert list_votes(Ledger().diagnose(RELEASE).vote(ROLLBACK, "deny")) == [
        ("5 of 5 agents agree", "Roll", True, False)
    ]
    undecided = Ledger().diagnose(NOTHING).vote(NO_ACTION)
    assert list_votes(undecided) == [("5 of 5 agents chose no fix", "Take", True, False)]
    undecided.start_model().finish_model(ROLLBACK, withheld=BLOCKED)
    assert list_votes(undecided) == [("5 of 5 agents chose no fix", "Take", False, False)]


def test_each_of_two_fixes_that_can_be_approved_has_its_own_count():
    ledger = add_opinions(Ledger().diagnose(LEAK).vote(RESTART).start_model().finish_model(ROLLBACK), VOTERS[:1])
    assert list_votes(ledger) == [
        ("1 of 5 agents agrees with the model", "Roll", True, False),
        ("5 of 5 agents agree", "Restart", True, True),
    ]
