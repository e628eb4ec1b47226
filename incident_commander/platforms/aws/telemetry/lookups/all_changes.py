"""Answers a model's lookup of all changes in CloudTrail, which routine events would otherwise fill."""

import asyncio
from datetime import UTC, datetime
from functools import partial

from pydantic import ValidationError

from incident_commander.core.aws.lookups.calls import load_allowed_calls
from incident_commander.core.aws.lookups.ports import CallBudget, LookupRefused
from incident_commander.core.aws.lookups.results import LookupFindings
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import JsonObject, assume_utc, get_utc_now
from incident_commander.core.texts.messages import format_shortened_list

from ..place import AccountRegion
from ..write_events import TRAIL_RETENTION, ReadingLimits, TrailPage, WriteEventReader, WriteEvents
from .records import extract_lookup_findings
from .redaction import redact_lookup_text

MAX_LOOKUP_SECONDS = 15.0
"""A model's tool is cancelled after 20 seconds, so the reading stops earlier and returns what it has."""
MAX_LOOKUP_CHANGES = 100
PAGES_PER_COUNTED_CALL = 10
"""This many pages count as one call, so that routine events do not use up a model's calls."""
_MAX_NAMED_CALLS = 10
_CALL = "cloudtrail:LookupEvents"


class _LookupPeriod(Pascal):
    start_time: datetime | None = None
    end_time: datetime | None = None


def is_lookup_of_all_changes(name: str, parameters: JsonObject) -> bool:
    """Return whether a call asks for all write events."""
    attributes = parameters.get("LookupAttributes")
    return name == _CALL and attributes == [{"AttributeKey": "ReadOnly", "AttributeValue": "false"}]


async def find_all_changes(
    reader: WriteEventReader, session: AccountRegion, parameters: JsonObject, budget: CallBudget
) -> LookupFindings:
    """Return the write events without the frequent routine ones, with notes on what is missing.

    Raises:
        AwsError, LookupRefused: Nothing was read.
    """
    start, end = _parse_period(parameters)
    budget.spend()
    read_page = partial(session.read, TrailPage, "cloudtrail", "LookupEvents")
    writes = await reader.read(read_page, start, end, ReadingLimits(MAX_LOOKUP_CHANGES, MAX_LOOKUP_SECONDS))
    budget.spend(min(budget.left, writes.pages // PAGES_PER_COUNTED_CALL))
    newest_first = sorted(writes.by_id.values(), key=lambda event: event.event_time, reverse=True)
    page = {"Events": [event.model_dump(by_alias=True, exclude_defaults=True) for event in newest_first]}
    findings = await asyncio.to_thread(extract_lookup_findings, [page], load_allowed_calls().calls[_CALL], parameters)
    return findings.updated({"notes": (*findings.notes, *_describe_omissions(writes, start))})


def _parse_period(parameters: JsonObject) -> tuple[datetime, datetime]:
    try:
        period = _LookupPeriod.model_validate(parameters)
    except ValidationError as error:
        raise LookupRefused("StartTime and EndTime must be times such as 2026-03-02T12:00:00Z.") from error
    now = get_utc_now()
    start, end = assume_utc(period.start_time or now - TRAIL_RETENTION), assume_utc(period.end_time or now)
    if start >= end:
        raise LookupRefused("StartTime must be before EndTime, and CloudTrail covers only the last 90 days.")
    return start, end


def _describe_omissions(writes: WriteEvents, start: datetime) -> list[str]:
    notes = []
    if writes.skipped:
        names = redact_lookup_text(format_shortened_list(sorted(writes.skipped), _MAX_NAMED_CALLS))
        notes.append(f"These frequent routine calls were left out, but can be looked up by EventName: {names}.")
    if writes.start > start:
        reached = f"{writes.start.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
        notes.append(f"Events before {reached} were not read. To read them, set EndTime to that time.")
    return notes
