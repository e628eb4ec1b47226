"""Updates the wording of reasons that earlier versions stored in the ledger, using `reasons.toml`."""

import re
from pathlib import Path

from ..diagnosis.findings import Diagnosis
from ..event import Event
from ..files.toml import read_toml
from ..telemetry import Gap

_MAX_REASON_LENGTH = 600
"""The maximum length of a reason that is translated. Longer reasons quote external text, which could make the patterns
slow.
"""
_FILE = Path(__file__).with_name("reasons.toml")
_TABLE = tuple((re.compile(stored), shown) for stored, shown in read_toml(_FILE).items())


def read_event_reason(event: Event) -> str:
    """Return the reason in an event's payload, in the current wording. A reason that a person typed is not changed."""
    reason = str(event.payload.get("reason") or "")
    is_request = event.kind == "investigation.requested" and event.actor != "response"
    is_typed = event.clock == "wall" and (is_request or "by" in event.payload)
    return reason if is_typed else update_stored_wording(reason)


def read_next_question(diagnosis: Diagnosis) -> str:
    """Return what a diagnosis suggests checking next, unless it is the general advice that earlier versions stored."""
    question = diagnosis.next_question
    is_setup_advice = any(gap.remedy and gap.remedy in question for gap in diagnosis.gaps)
    return "" if is_setup_advice or question.startswith("the alert's own query") else question


def lacks_source(gap: Gap) -> bool:
    """Return whether no source was connected for a gap's signal. Earlier versions stored this only as text."""
    return gap.has_no_source or gap.reason.startswith("no source of ")


def update_stored_wording(reason: str) -> str:
    """Update the wording of a reason that was stored by an earlier version. Other text is returned unchanged."""
    for stored, shown in _TABLE if len(reason) <= _MAX_REASON_LENGTH else ():
        if found := stored.fullmatch(reason):
            return found.expand(shown)
    return reason
