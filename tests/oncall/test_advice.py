"""The next step never recommends a fix that failed, was denied, is not allowed, or was meant for another cause."""

import pytest

from incident_commander.core.fixes.plan import ApprovalAnswer, Authorisation
from incident_commander.core.record import IncidentRecord
from incident_commander.oncall.incident_text import describe_next_step, format_incident_subject

from ..web.ui import story
from .outage import ORDERS, SCALE, Outage, at, diagnosis

FIX = "Scale out checkout (by a factor of 2)"


@pytest.fixture
def outage(monkeypatch):
    monkeypatch.setattr(IncidentRecord, "chosen", SCALE)
    outage = Outage()
    outage.is_diagnosed(2, diagnosis(next_question="Scale it out."))
    outage.asks_for(3, SCALE)
    outage.becomes(4, "escalated")
    assert describe_next_step(outage.record) == f"Recommended action: {FIX}"
    return outage


def test_a_failed_fix_is_in_the_subject_and_is_not_advised_again(outage):
    received, judged = (each[2] for each in story.TOLD if each[0] in ("action.received", "check.judged"))
    outage.write(5, "action.received", received | {"action": SCALE.action.model_dump(mode="json")})
    outage.write(6, "check.judged", judged | {"met": False})
    assert format_incident_subject("needs_person", outage.record, "critical").startswith(
        "CRITICAL, the fix failed, needs you"
    )
    step = describe_next_step(outage.record)
    assert step == f"This fix did not pass its checks: {FIX}. Check the evidence, and look for another fix."


def test_a_plan_for_an_earlier_cause_is_not_recommended(outage):
    outage.is_diagnosed(5, diagnosis("memory_leak", ORDERS, next_question="Check the heap."))
    assert describe_next_step(outage.record) == "Check the heap."


def test_a_denial_is_reported(outage):
    denial = ApprovalAnswer(answer="denied", by="Ada", reason="no", answered_at=at(5), plan=SCALE.digest)
    outage.write(5, "approval.answered", denial.model_dump(mode="json"))
    assert describe_next_step(outage.record).startswith(f"Ada denied this fix: {FIX}.")


def test_a_refusal_by_the_policy_is_reported(outage):
    refusal = Authorisation(decision="deny", rule="never", reason="The policy forbids it.")
    outage.write(5, "authorisation.decided", {"plan": SCALE.digest, "authorisation": refusal.model_dump(mode="json")})
    assert describe_next_step(outage.record) == f"This fix was not allowed to run: {FIX}. The policy forbids it."
