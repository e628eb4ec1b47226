"""Decisions read an event's reason code. Only the events of earlier versions are recognised by their text."""

import pytest

from incident_commander.core.event import EventKind
from incident_commander.core.reason_codes import CodedReason, read_coded_reason

STATUS: EventKind = "incident.status_changed"
OUTLASTED = "It began long before the outage that it was merged with, and is still firing after it."
RELEASED: list[tuple[EventKind, str, CodedReason]] = [
    (STATUS, "closed by Ana: noise", CodedReason("closed_by_person", comment="noise")),
    (STATUS, "closed by Ana: I merged it into B", CodedReason("closed_by_person", comment="I merged it into B")),
    (
        STATUS,
        "closed by Ana: resolved in PagerDuty",
        CodedReason("closed_by_person", True, "", "resolved in PagerDuty"),
    ),
    (STATUS, "reopened by Ana: it is back", CodedReason("reopened_by_person")),
    (STATUS, "response merged it into inc-2: one cause", CodedReason("merged", successor="inc-2")),
    (STATUS, "Ana moved its last alert to inc-2: same", CodedReason("last_alert_moved", successor="inc-2")),
    (STATUS, "The practice run was reset before the response finished.", CodedReason("practice_reset")),
    (STATUS, "no telemetry is connected, so the agents did not vote on a fix", CodedReason("no_telemetry")),
    (STATUS, "No metrics are connected, so no cause can be found. The agents…", CodedReason("no_telemetry")),
    (STATUS, "the response failed and goes no further: timeout", CodedReason("response_failed")),
    (STATUS, "The automatic response stopped because of an internal error: timeout", CodedReason("response_failed")),
    (STATUS, "its alerts are silenced, so the agents do not act", CodedReason("silenced")),
    (STATUS, "The alerts are silenced, so the agents take no action.", CodedReason("silenced")),
    (STATUS, "All alerts cleared before any action was taken.", CodedReason()),
    ("incident.taken", "acknowledged in PagerDuty", CodedReason(via_pagerduty=True)),
    ("incident.released", "no longer acknowledged in PagerDuty", CodedReason(via_pagerduty=True)),
    ("incident.taken", "closed by Ana: no", CodedReason()),
    ("alert.grouped", "Ana merged inc-1 into this incident: same", CodedReason("merged_by_person")),
    ("alert.grouped", "response merged inc-1 into this incident: one cause", CodedReason()),
    ("alert.grouped", f"It was split from inc-1. {OUTLASTED}", CodedReason("outlasted_outage")),
    ("alert.expired", "The alert was not sent again for 24 hours, and…", CodedReason("never_resolved")),
    ("alert.expired", "The alert was not sent again before its end time.", CodedReason()),
    ("round.opened", "it was closed", CodedReason("after_closing")),
    ("round.opened", "The incident was closed.", CodedReason("after_closing")),
]


@pytest.mark.parametrize(("kind", "said", "coded"), RELEASED)
def test_the_text_counts_only_in_an_event_without_a_code(kind: EventKind, said: str, coded: CodedReason) -> None:
    assert read_coded_reason(kind, {"reason": said}, "Ana") == coded
    assert read_coded_reason(kind, {"reason": said, **CodedReason().fields()}, "Ana") == CodedReason()
    assert read_coded_reason(kind, {"reason": "Other words.", **coded.fields()}, "Ana") == coded
