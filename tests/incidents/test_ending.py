"""The last word on an incident credits a fix only with the recovery that it has brought about."""

from incident_commander.incidents.ending import determine_final_status
from tests.core.story.ledgers import RELEASE, ROLLBACK, Ledger


def test_an_earlier_fix_is_not_credited_when_alerts_come_back_and_clear_by_themselves():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=True)
    assert determine_final_status(ledger.record)[1].startswith("The fix worked")
    status, reason = determine_final_status(ledger.reopen().record)
    assert (status, reason.startswith("The alerts came back after this fix")) == ("resolved", True)


def test_an_earlier_fix_is_not_credited_when_the_fix_for_the_recurrence_was_refused():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=True).reopen()
    ledger.write("action.requested", {"plan": ROLLBACK.digest, "action": ROLLBACK.action, "idempotency_key": "again"})
    assert determine_final_status(ledger.record)[1].startswith("The alerts came back after this fix")
