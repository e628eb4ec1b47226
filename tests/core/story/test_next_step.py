"""The next step never recommends a fix that failed, was denied, or was meant for another cause."""

from tests.core.story.ledgers import DATABASE, RELEASE, RESTART, ROLLBACK, Ledger

ANOTHER_FIX = "Check the evidence, and look for another fix."


def test_a_fix_that_did_not_help_is_not_advised_again():
    story = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=False).story
    assert (story.fix.state, story.next_step.text) == ("undone", ANOTHER_FIX)


def test_a_fix_that_could_not_be_applied_is_not_advised_again():
    ledger = Ledger().diagnose(RELEASE).vote(RESTART)
    story = ledger.run(ledger.answer("approved"), "refused").story
    assert story.next_step.text == "Correct what made the fix fail, and then run it again."


def test_a_fix_for_an_earlier_cause_is_not_advised():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "deny")
    assert ledger.story.fix.plan == ROLLBACK.digest
    story = ledger.diagnose(DATABASE.updated({"next_question": "Check what fills the disk."})).story
    assert (story.fix.plan, story.next_step.text) == (None, "Check what fills the disk.")


def test_a_denied_fix_is_not_advised():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK)
    ledger.answer("denied")
    assert (ledger.story.fix.reason.startswith("Ana denied it."), ledger.story.next_step.text) == (True, ANOTHER_FIX)


def test_a_fix_that_the_policy_forbids_is_reported_with_the_reason():
    story = Ledger().diagnose(RELEASE).vote(ROLLBACK, "deny").story
    assert (story.fix.state, story.fix.reason) == ("blocked", "The policy forbids it during the freeze.")
