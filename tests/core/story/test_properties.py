"""Whatever happens in an incident, its story does not contradict itself or the incident's status."""

from hypothesis import given, settings

from incident_commander.core.story import build_message_story, build_story
from incident_commander.core.story.model import IN_PROGRESS

from .ledgers import MODEL_TITLE, ledgers


@settings(max_examples=40, derandomize=True, deadline=None)
@given(ledgers())
def test_the_parts_of_a_story_agree(ledger):
    for record in ledger.history:
        story, status = build_story(record), record.incident.status
        fix, step = story.fix, story.next_step
        assert all((story.cause.headline, fix.label, fix.summary, step.text))
        assert (fix.state == "fixed") == (status == "resolved")
        assert (fix.state == "approve") == (step.kind == "approve") == (status == "awaiting_approval")
        assert (step.kind == "none") == story.is_over
        assert (step.kind == "act") == (status == "escalated" and fix.state not in IN_PROGRESS)
        assert fix.reason or fix.state not in ("blocked", "undone", "failed")
        assert story.cause.certainty != "confirmed" or record.label or fix.state == "fixed"
        assert "%" not in story.cause.model_dump_json()

    unquoted = build_message_story(record, may_quote=False)
    assert MODEL_TITLE not in unquoted.model_dump_json()
    assert (unquoted.cause.certainty, unquoted.fix, unquoted.next_step) == (story.cause.certainty, fix, step)
