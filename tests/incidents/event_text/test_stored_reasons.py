"""Reasons that released versions stored are translated when they are shown, and no other text is."""

import pytest

from incident_commander.core.base import JsonObject
from incident_commander.core.earlier_wording.reasons import update_stored_wording
from incident_commander.core.event import EventKind
from incident_commander.demo.replay.recording import load_recording
from incident_commander.incidents.event_text import describe_ledger_event
from tests.running import REPOSITORY

from ..postmortem.test_postmortem_and_updates import Ledger

OLD = "no alert fires any more"


@pytest.mark.parametrize(
    ("kind", "actor", "payload", "shown"),
    [
        (
            "incident.status_changed",
            "response",
            {"from": "open", "to": "closed", "reason": OLD},
            "All alerts have cleared.",
        ),
        ("incident.taken", "Ada", {"by": "Ada", "reason": OLD}, OLD),
        ("investigation.requested", "Ada", {"reason": OLD}, OLD.capitalize()),
        ("alert.grouped", "ingest", {"name": "Errors", "summary": OLD}, OLD.capitalize()),
    ],
)
def test_only_the_products_own_old_words_are_translated(
    kind: EventKind, actor: str, payload: JsonObject, shown: str
) -> None:
    ledger = Ledger()
    ledger.write(kind, payload, actor)
    event = ledger.events[0].updated({"clock": "wall"})
    assert describe_ledger_event(event, ()).detail == shown
    assert event.payload["reason" if "reason" in payload else "summary"] == OLD


def test_no_reason_that_the_current_code_writes_needs_a_translation() -> None:
    recordings = map(load_recording, (REPOSITORY / "assets" / "scenarios").glob("*.json"))
    refreshable = [recording for recording in recordings if not recording.has_model_investigation]
    reasons = {str(event.payload.get("reason", "")) for recording in refreshable for event in recording.events}
    assert len(reasons) > 10
    assert [reason for reason in reasons if update_stored_wording(reason) != reason] == []
