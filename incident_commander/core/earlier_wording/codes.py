"""Reads why an event happened from its `reason`, if it was stored without a code."""

import re

from ..base import JsonObject
from ..event import EventKind

_OLD_SENTENCES: dict[EventKind, dict[str, str]] = {
    "incident.status_changed": {
        "closed_by_person": "closed by ",
        "reopened_by_person": "reopened by ",
        "merged": r".*? merged it into (?P<successor>inc-\w+)?",
        "last_alert_moved": r".*? moved its last alert to (?P<successor>inc-\w+)",
        "practice_reset": r"The practice run was reset before the response finished\.$",
        "no_telemetry": "No metrics are connected, so no cause can be found|no telemetry is connected",
        "response_failed": "The automatic response stopped because of an internal error:|the response failed",
        "silenced": "(The|its) alerts are silenced",
    },
    "alert.grouped": {
        "outlasted_outage": r"It was split from \S+ It began long before the outage that it was merged with",
        "merged_by_person": "(?!response ).* into this incident: ",
    },
    "alert.expired": {"never_resolved": "The alert was not sent again for"},
    "round.opened": {"after_closing": r"(The incident was closed\.|it was closed)$"},
}
"""How reasons began in the versions that stored no code."""
_OLD_PAGERDUTY = tuple(f"{what} in PagerDuty" for what in ("acknowledged", "reassigned", "resolved", "reopened"))


def parse_reason_fields(kind: EventKind, payload: JsonObject, actor: str) -> JsonObject:
    """Return the fields that are now stored with such a reason; see `reason_codes.py`."""
    said = str(payload.get("reason", ""))
    fields: JsonObject = {"reason_code": "", "via_pagerduty": said.endswith(_OLD_PAGERDUTY)}
    for code, pattern in _OLD_SENTENCES.get(kind, {}).items():
        if found := re.match(pattern, said, re.DOTALL):
            fields |= {"reason_code": code, **found.groupdict("")}
            break
    if fields["reason_code"] != "closed_by_person":
        return fields
    comment = said.removeprefix(f"closed by {actor}: ")
    if closure := str(payload.get("closure", "")):
        comment = comment.removeprefix(closure.replace("_", " ")).removeprefix("; ")
    return fields | {"comment": comment}
