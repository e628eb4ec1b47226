"""Whether a certified plan may run: an action, for a known cause, that nobody denied and that did not fail before."""

import pytest

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.plan import Authorisation, CheckOutcome, Plan
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.wording import describe_action
from incident_commander.incidents.fixing.approvals import find_earlier_approval
from incident_commander.incidents.fixing.authorisation import explain_policy_refusal, find_plan_refusal
from tests.fixes.sites import approval
from tests.web.ui.story import BEGAN, DIAGNOSIS, DO_NOTHING, POOL_CHECK, RAISE_POOL, RECEIPT, events, incident

PROPOSED = ("plans.proposed", "resolution", {"plans": [RAISE_POOL.model_dump(mode="json")]}, 10.0)
LARGER = RAISE_POOL.model_copy(
    update={"action": RAISE_POOL.action.model_copy(update={"arguments": {"size": 90}}) if RAISE_POOL.action else None}
)


def test_a_plan_for_a_known_cause_may_run_once_policy_agrees() -> None:
    assert find_plan_refusal(RAISE_POOL, DIAGNOSIS, IncidentRecord(incident(), ())) == ""


@pytest.mark.parametrize(
    ("plan", "found", "reason"),
    [
        (DO_NOTHING, DIAGNOSIS, "take no action and to notify a person"),
        (RAISE_POOL, Diagnosis(verdict="inconclusive"), "the root cause is uncertain"),
        (RAISE_POOL, None, "the root cause is uncertain"),
    ],
)
def test_doing_nothing_and_an_unknown_cause_are_left_to_a_person(
    plan: Plan, found: Diagnosis | None, reason: str
) -> None:
    assert reason in find_plan_refusal(plan, found, IncidentRecord(incident(), ()))


def test_what_a_person_denied_is_not_done_with_other_arguments_either() -> None:
    denied = approval(RAISE_POOL, answer="denied", reason="it restarts the database")
    told = events(PROPOSED, ("approval.answered", "ana", denied.model_dump(mode="json"), 20.0))
    reason = "ana already denied this action for this incident: it restarts the database."
    assert find_plan_refusal(LARGER, DIAGNOSIS, IncidentRecord(incident(), told)) == reason


def test_what_did_not_help_is_not_tried_again() -> None:
    unmet = CheckOutcome(check=POOL_CHECK, met=False, observed=99.0, judged_at=BEGAN, reason="the pool is still full")
    told = events(
        PROPOSED,
        ("action.received", "executor", RECEIPT.model_dump(mode="json"), 20.0),
        ("check.judged", "verification", unmet.model_dump(mode="json"), 30.0),
    )
    reason = find_plan_refusal(LARGER, DIAGNOSIS, IncidentRecord(incident(), told))
    assert describe_action(RECEIPT.action) != describe_action(LARGER.action)
    assert reason.startswith(f"This action was already tried and did not help: {describe_action(RECEIPT.action)}.")
    assert reason.endswith("The pool is still full.")


@pytest.mark.parametrize(
    ("decided", "reason"),
    [
        (Authorisation(decision="needs_approval", rule="hours", reason="it is night"), ""),
        (Authorisation(decision="deny", rule="freeze", reason="sale"), "The action is not allowed. Sale."),
        (Authorisation(decision="deny", rule="trust", reason="new", trust="advise"), "Recommended action: "),
        (
            Authorisation(decision="deny", rule="trust", reason="new", trust="observe"),
            "The agents would have run this action: ",
        ),
    ],
)
def test_a_refusal_by_policy_says_what_is_left_for_a_person(decided: Authorisation, reason: str) -> None:
    said = explain_policy_refusal(decided, RAISE_POOL)
    assert said.startswith(reason)
    assert bool(said) == bool(reason)


OTHER_FIX = RECEIPT.updated({"action": RECEIPT.action.updated({"name": "restart", "arguments": {}})})
OTHER_CAUSE = DIAGNOSIS.updated({"hypotheses": (DIAGNOSIS.cause.updated({"service": "cart"}),)})


@pytest.mark.parametrize(
    ("ended", "since", "is_refused"),
    [
        ("half_done", [], True),
        ("refused", [("diagnosis.made", DIAGNOSIS)], True),
        ("dry_run", [], False),
        ("half_done", [("action.received", OTHER_FIX)], False),
        ("half_done", [("action.received", OTHER_FIX), ("rollback.received", OTHER_FIX)], True),
        ("half_done", [("diagnosis.made", OTHER_CAUSE)], False),
    ],
)
def test_what_failed_at_its_target_is_not_tried_again_until_something_has_changed(ended, since, is_refused):
    failed = RECEIPT.updated({"applied": False, "ended": ended, "detail": "It did not start."})
    happened = [("diagnosis.made", DIAGNOSIS), ("action.received", failed), *since]
    told = events(*((kind, "response", value.model_dump(mode="json"), 20.0) for kind, value in happened))
    reason = find_plan_refusal(RAISE_POOL, DIAGNOSIS, IncidentRecord(incident(), told))
    assert reason.endswith("Details: It did not start.") if is_refused else reason == ""


@pytest.mark.parametrize("scope", ["plan", "class"])
def test_the_approval_of_a_plan_covers_only_the_run_that_was_requested_first(scope):
    given = approval(RAISE_POOL, scope=scope, expires_at=None)
    answered = ("approval.answered", "ana", given.model_dump(mode="json"), 20.0)
    requested = ("action.requested", "response", {"plan": RAISE_POOL.digest, "idempotency_key": "first"}, 20.0)

    def is_approved(run_key, *happened):
        record = IncidentRecord(incident(), events(*happened))
        return find_earlier_approval(record, RAISE_POOL, BEGAN, run_key) is not None

    assert is_approved("first", answered, requested)
    assert is_approved("second", answered, requested) is (scope == "class")
    assert is_approved("second", answered, requested, answered)
