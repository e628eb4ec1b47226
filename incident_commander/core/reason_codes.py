"""Stores why an event happened as fields, so that no decision depends on the wording of its `reason`.

The `reason` of an event is for people to read, and often contains text that they typed.
"""

import re
from typing import Literal, NamedTuple, cast

from .base import JsonObject
from .event import EventKind

ReasonCode = Literal[
    "",
    # incident.status_changed
    "closed_by_person", "reopened_by_person", "merged", "last_alert_moved", "practice_reset",
    "no_telemetry", "silenced", "response_failed", "other_fix", "undo_requested",
    # alert.grouped
    "merged_by_person", "outlasted_outage",
    # alert.expired
    "never_resolved",
    # round.opened
    "after_closing",
]  # fmt: skip
"""The reasons that decisions depend on. Any other reason has the empty code."""


class CodedReason(NamedTuple):
    """Why an event happened.

    Attributes:
        via_pagerduty: Whether the change was made in PagerDuty.
        successor: The incident that received the alerts of a closed incident.
        comment: The text that a person typed when closing the incident.
    """

    code: ReasonCode = ""
    via_pagerduty: bool = False
    successor: str = ""
    comment: str = ""

    def fields(self) -> JsonObject:
        """Return the fields for an event's payload. The code is stored even if it is empty, to mark the format."""
        details = {name: value for name, value in self._asdict().items() if value and name != "code"}
        return {"reason_code": self.code, **details}


_OLD_SENTENCES: dict[EventKind, dict[ReasonCode, str]] = {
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
"""How reasons began in the versions that stored no code. These patterns must not change when a text is reworded."""
_OLD_PAGERDUTY = tuple(f"{what} in PagerDuty" for what in ("acknowledged", "reassigned", "resolved", "reopened"))


def read_coded_reason(kind: EventKind, payload: JsonObject, actor: str = "") -> CodedReason:
    """Return why an event happened. The text is read only if an earlier version stored the event without a code.

    Args:
        actor: The event's actor, which is needed only to find the `comment` of such an event.
    """
    if "reason_code" in payload:
        successor, comment = str(payload.get("successor", "")), str(payload.get("comment", ""))
        return CodedReason(cast("ReasonCode", payload["reason_code"]), "via_pagerduty" in payload, successor, comment)
    said = str(payload.get("reason", ""))
    coded = CodedReason(via_pagerduty=said.endswith(_OLD_PAGERDUTY))
    for code, pattern in _OLD_SENTENCES.get(kind, {}).items():
        if found := re.match(pattern, said, re.DOTALL):
            coded = coded._replace(code=code, successor=found.groupdict().get("successor") or "")
            break
    if coded.code != "closed_by_person":
        return coded
    comment = said.removeprefix(f"closed by {actor}: ")
    if closure := str(payload.get("closure", "")):
        comment = comment.removeprefix(closure.replace("_", " ")).removeprefix("; ")
    return coded._replace(comment=comment)
