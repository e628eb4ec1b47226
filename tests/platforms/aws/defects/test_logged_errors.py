"""Log lines count as one error if they differ only in numbers and IDs."""

from uuid import UUID

from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import LogRecord
from incident_commander.platforms.aws.defects.logged_errors import find_frequent_errors


def test_lines_that_differ_only_in_their_request_id_are_one_error():
    now = get_utc_now()
    request_ids = [UUID(digit * 32) for digit in "abc"]
    logs = [LogRecord(now, "site", "ERROR", f"{request_id} ERROR name not resolved") for request_id in request_ids]
    assert [error.count for error in find_frequent_errors(logs, now.timestamp(), has_alert=True)] == [3]
