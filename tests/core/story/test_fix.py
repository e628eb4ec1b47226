"""The story says how far the fix is, and the true reason if there is none."""

from itertools import groupby
from unittest.mock import patch

import pytest

from incident_commander.core.aws.account import ManagedBy
from incident_commander.core.fixes.plan import Authorisation
from incident_commander.core.story import build_story
from incident_commander.diagnosis.changes.managers import format_drift_warning
from incident_commander.oncall.incident_text import find_reported_setback

from .ledgers import BLOCKED, DATABASE, ERRORS, LEAD, NO_ACTION, NOTHING, RELEASE, RESTART, ROLLBACK, Ledger


def ask_model(plan=None, **answer):
    return Ledger().diagnose(NOTHING).vote(NO_ACTION).start_model().finish_model(plan, **answer)


def list_states(ledger):
    return [state for state, _ in groupby(build_story(record).fix.state for record in ledger.history)]


@pytest.mark.parametrize(("works", "ending"), [(True, ["fixed"]), (False, ["undoing", "undone"])])
def test_a_models_fix_goes_from_the_request_to_its_result(works, ending):
    ledger = ask_model(ROLLBACK)
    ledger.run(ledger.answer("approved")).verify(works=works)
    before_approval = ["investigating", "blocked", "investigating", "approve"]
    assert list_states(ledger) == [*before_approval, "approved", "running", "recovering", *ending]
    fix = ledger.story.fix
    assert (fix.approved_by, [check.state for check in fix.checks]) == ("Ana", ["passed" if works else "failed"])


def test_an_approval_shows_at_once_and_stays_during_a_new_diagnosis():
    ledger = ask_model(ROLLBACK)
    ledger.answer("approved")
    fix = ledger.diagnose(NOTHING).story.fix
    assert fix.summary == f"This fix is starting: {fix.description}. Ana approved it."
    assert fix.description.startswith("Roll back")


def test_an_approved_fix_that_cannot_start_says_why():
    ledger = ask_model(ROLLBACK)
    ledger.answer("approved")
    fix = ledger.set_status("escalated", "The errors have already recovered.").story.fix
    assert fix.state == "blocked"
    assert fix.reason == "Ana approved it, but it could not start. The errors have already recovered."


def test_a_missing_setting_stays_the_reason_although_the_agents_find_no_cause_again():
    story = ask_model(ROLLBACK, withheld=BLOCKED).diagnose(NOTHING).vote(NO_ACTION).story
    assert (story.fix.state, story.fix.reason, story.fix.remedy_place) == ("blocked", BLOCKED, "fixes")
    assert story.next_step.text == "Apply this fix by hand, or change the setting that blocks it."


def test_the_policys_refusal_and_a_persons_denial_are_given_as_the_reason():
    refused = Ledger().diagnose(RELEASE).vote(ROLLBACK, "deny").story.fix
    assert refused.reason == "The policy forbids it during the freeze."
    ledger = ask_model(ROLLBACK)
    ledger.answer("denied")
    assert (
        ledger.story.fix.reason == "Ana denied it: Roll back release 7 of checkout. Their reason: Not during the sale."
    )


def test_a_denied_fix_is_named_only_by_its_denial_even_if_it_is_proposed_again():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK)
    ledger.answer("denied")
    for fix in (ledger.story.fix, ledger.diagnose(RELEASE).vote(ROLLBACK, "deny").story.fix):
        assert (fix.label, fix.plan, fix.description, fix.is_rejected) == ("Fix denied", None, "", True)


def test_a_blocked_fix_is_dropped_when_a_person_states_another_cause():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "deny")
    assert ledger.label("checkout", "bad_deploy").story.fix.plan == ROLLBACK.digest
    story = ledger.label("payments", "bad_config").story
    assert (story.fix.plan, story.next_step.text) == (None, "Fix the cause by hand.")
    assert story.fix.reason == "It is for a cause that a person has ruled out."


def test_an_incident_that_a_person_fixed_after_a_failed_fix_was_fixed_by_hand():
    fix = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=False).close().story.fix
    assert (fix.label, fix.summary) == ("Fixed by hand", "Ana fixed it by hand.")
    assert fix.earlier == ("An earlier fix did not work: Roll back release 7 of checkout.",)


@pytest.mark.parametrize(("ended", "state"), [("dry_run", "blocked"), ("refused", "failed"), ("unknown", "unproven")])
def test_an_action_that_was_not_applied_is_never_shown_as_recovering(ended, state):
    ledger = ask_model(ROLLBACK)
    assert ledger.run(ledger.answer("approved"), ended).story.fix.state == state
    assert "recovering" not in list_states(ledger)


def test_a_failed_fix_stays_in_view_until_another_is_offered():
    ledger = Ledger().diagnose(RELEASE).vote(RESTART, "allow").verify(works=False)
    assert ledger.diagnose(NOTHING).vote(NO_ACTION).story.fix.state == "failed"
    fix = ledger.start_model().finish_model(ROLLBACK).story.fix
    assert (fix.state, fix.earlier) == ("approve", ("An earlier fix did not work: Restart checkout.",))


def test_a_fix_that_passed_is_not_blamed_when_the_incident_reopens():
    fix = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=True).reopen().story.fix
    assert fix.earlier == ("An earlier fix passed its checks: Roll back release 7 of checkout.",)


def test_an_incident_that_ends_without_a_fix_says_how():
    assert ask_model(ROLLBACK).clear().story.fix.summary == "All alerts cleared before any action was taken."
    closure = {"reason_code": "closed_by_person", "closure": "false_alarm", "comment": "a load test"}
    closed = Ledger().set_status("closed", "", "Ben", **closure).story
    assert closed.fix.summary == "Ben closed the incident as a false alarm. A load test."
    merged = Ledger().set_status("closed", "", reason_code="merged", successor="inc-2").story
    assert (merged.fix.state, merged.next_step.text) == ("merged", "Open the incident that the alerts were moved to.")


def test_the_next_step_names_what_is_awaited_and_how_to_keep_the_fix():
    warning = format_drift_warning(ManagedBy(tool="Terraform"), "checkout")
    ledger = ask_model(ROLLBACK.updated({"warnings": ("This costs money.", warning)})).show(severity="medium")
    ledger.run(ledger.answer("approved")).verify(works=True)
    steps = [build_story(record).next_step.text for record in ledger.history]
    assert (steps[-1], "The checks have passed. Wait for the alerts to clear." in steps) == (warning, True)


def test_a_guard_does_not_read_like_the_goal_of_the_fix():
    guard = ERRORS.updated({"service": "storefront", "threshold": 0.5, "guard": True})
    fix = Ledger().diagnose(RELEASE).vote(ROLLBACK.updated({"checks": (guard,)}), "allow").story.fix
    assert [check.condition for check in fix.checks] == ["storefront error ratio does not get worse"]


def test_no_result_of_an_earlier_vote_is_told_about_a_new_diagnosis():
    ledger = Ledger().diagnose(LEAD).vote(RESTART, "guess").diagnose(DATABASE)
    assert ledger.story.fix.reason == "The agents have not voted on a fix for this diagnosis yet."
    assert ledger.vote(NO_ACTION, "guess").story.fix.reason == "No configured fix fits this cause."


def test_an_investigation_that_ended_without_a_vote_is_not_said_to_await_one():
    ledger = Ledger().set_status("escalated", "No configured fix fits.").diagnose(DATABASE)
    assert ledger.story.fix.reason == "The agents have not voted on a fix for this diagnosis yet."
    ledger.write("stage.finished", {"stage": "deliberate", "round": 1, "next": "stop", "error": ""})
    assert ledger.story.fix.reason == "No configured fix fits this cause."


def refuse(ledger, plan):
    """Let the gate refuse an approved plan because of a freeze."""
    reason = "The action was refused: Changes are frozen."
    ledger.write("action.requested", {"plan": plan.digest, "action": plan.action, "idempotency_key": "refused"})
    ledger.write("action.refused", {"plan": plan.digest, "reason": "Changes are frozen."}, "gate")
    ledger.set_status("escalated", reason)
    ledger.write("incident.released", {"by": "", "reason": reason, "setback": "not_started"})
    return ledger


def test_the_refusal_of_a_models_fix_is_not_attributed_to_the_fix_that_the_agents_voted_for():
    ledger = ask_model(ROLLBACK).diagnose(LEAD)
    with patch.object(ledger, "set_status"):  # The status stays while the model's fix waits for approval.
        ledger.vote(RESTART, "guess")
    plan = ledger.answer("approved")
    decided = Authorisation(decision="needs_approval", rule="shop", reason="A model proposed it.")
    ledger.write("authorisation.decided", {"plan": plan.digest, "authorisation": decided}, "policy")
    fix = refuse(ledger, plan).story.fix
    assert fix.summary == "This fix could not start: Roll back release 7 of checkout. Ana approved it."


def test_a_refusal_is_no_longer_reported_once_the_policy_has_decided_again():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK)
    refuse(ledger, ledger.answer("approved"))
    assert "frozen" in ledger.story.fix.reason
    assert find_reported_setback("needs_person", ledger.record) is not None
    ledger.diagnose(RELEASE).vote(ROLLBACK)
    assert find_reported_setback("needs_person", ledger.record) is None
    ledger.answer("expired")
    fix = ledger.story.fix
    assert (fix.reason, fix.approved_by) == ("The approval request is no longer open. Nobody answered within 3 d.", "")


def test_a_fix_that_ran_and_failed_is_still_reported_while_another_waits_for_approval():
    ledger = Ledger().diagnose(RELEASE).vote(RESTART, "allow").verify(works=False)
    ledger.write("incident.released", {"by": "", "reason": "The fix did not work.", "setback": "failed"})
    assert find_reported_setback("needs_person", ledger.diagnose(RELEASE).vote(ROLLBACK).record) is not None


def test_a_request_that_ends_without_an_answer_is_explained_by_the_escalation():
    reason = "The action is not allowed. The kill switch is on (ana: restored)."
    fix = Ledger().diagnose(RELEASE).vote(ROLLBACK).set_status("escalated", reason).story.fix
    assert (fix.state, fix.plan, fix.reason) == ("blocked", ROLLBACK.digest, reason)
