"""Works out whether records that AWS delivers late may still change a diagnosis."""

from collections.abc import Iterable
from datetime import datetime

from incident_commander.core.aws.late_records import MAX_DELAY, LateRecords
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.telemetry import Change, Observations


def find_awaited_records(
    diagnosis: Diagnosis, seen: Observations, alerted_at: Iterable[datetime]
) -> LateRecords | None:
    """Return what a diagnosis still waits for, or None if it waits for nothing.

    The cause of an alert precedes it, so only the records from before the latest alert matter.
    """
    if not seen.accounts:
        return None
    read_at = min(state.at for state in seen.accounts)
    latest_alert = max(alerted_at, default=seen.onset_hint or read_at)
    change = _blamed_without_author(diagnosis, seen)
    until = max(latest_alert, change.at if change else latest_alert) + MAX_DELAY
    may_be_incomplete = diagnosis.verdict != "confirmed" and read_at < until
    return LateRecords(read_at=read_at, until=until, lacks_author=bool(change)) if change or may_be_incomplete else None


def _blamed_without_author(diagnosis: Diagnosis, seen: Observations) -> Change | None:
    """Return the change that is blamed, if it was made in an AWS account and CloudTrail has not reported its call."""
    cause = diagnosis.cause
    if cause is None:
        return None
    references = {cause.change, cause.defect.change if cause.defect else None}
    blamed = [change for change in seen.changes if change.reference in references and change.call]
    has_author = any(change.call and change.call.name for change in blamed)
    return blamed[0] if blamed and not has_author else None
