"""Determines how an incident ended."""

from incident_commander.core.fixes.attempts import list_attempts
from incident_commander.core.incident import IncidentStatus
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text

RESPONSE_FAILED = "The automatic response stopped because of an internal error:"
"""The prefix of the status reason when an incident is escalated because the response itself failed."""


def determine_final_status(record: IncidentRecord) -> tuple[IncidentStatus, str]:
    """Return the final status of an incident whose alerts have all cleared, and the reason.

    The status is `resolved` if the agents' last action passed its checks and no alert merely expired.
    Otherwise, it is `closed`.
    """
    tried = list_attempts(record)
    expiries = (read_coded_reason(each.kind, each.payload).code for each in record.of_kind("alert.expired"))
    if not tried and "never_resolved" in expiries:
        return "closed", "No alert is firing, but one only expired: its sender did not report that the problem is over."
    if not tried and record.latest("action.requested"):
        return "closed", "All alerts have cleared, although the fix could not be applied."
    if not tried:
        return "closed", "All alerts cleared before any action was taken."
    done = text.describe_actions(tried[-1].steps)
    last_end = record.newest_fix.latest("alert.expired", "alert.resolved")
    if last_end is not None and last_end.kind == "alert.expired":
        return "closed", f"An alert expired without a reported recovery, so this fix is not confirmed: {done}."
    if tried[-1].proven and _has_reopened_since_last_fix(record):
        return "resolved", f"The alerts came back after this fix had passed its checks, and have cleared again: {done}."
    if tried[-1].proven:
        return "resolved", f"The fix worked: {done}. Its checks passed, and all alerts have cleared."
    if tried[-1].has_failed:
        return "closed", f"All alerts have cleared, although this fix had failed: {done}."
    return "closed", f"All alerts have cleared, but it is not confirmed that this action was the reason: {done}."


def _has_reopened_since_last_fix(record: IncidentRecord) -> bool:
    """Return whether the incident came back after the last applied action. A later fix may have been refused."""
    applied = (event for event in record.of_kind("action.received") if event.payload["applied"])
    return record.reopened is not None and all(event.sequence < record.reopened.sequence for event in applied)
