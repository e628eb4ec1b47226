"""Reads a window's error and warning lines from Datadog's log search."""

import json
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from incident_commander.core.base import ServiceName
from incident_commander.core.source_links import DatadogLogsLink
from incident_commander.core.telemetry import Gap, LogRecord

from ..fields import Fields, coerce_text, parse_time_field, pick_field
from ..log_pages import A_PAGE, LogLinePage, LogPages
from ..log_parsing.field_names import MESSAGES
from ..log_parsing.helpers import API_HELPER
from ..log_parsing.records import read_fields
from ..log_parsing.search_words import BEGINNINGS, INSIDE, PHRASES
from .client import DatadogClient, LogAttributes
from .environments import build_log_filter

_WORDS = (*(f"*{word}*" for word in INSIDE), *(f"{word}*" for word in BEGINNINGS), *map(json.dumps, PHRASES))
QUERY = (
    "(status:(emergency OR alert OR critical OR error OR warn) OR @level:(40 OR 50 OR 60)"
    f" OR @http.status_code:[500 TO 599] OR {' OR '.join(_WORDS)})"
)
"""The log search for errors and warnings.

It also searches for words such as `error`, because Datadog gives unparsed lines the status `info`.
"""

_SERVICES = ("service", "kube_deployment", "kube_stateful_set", "kube_container_name", "container_name", "functionname")
"""The tags that identify the service of a log event that has no `service` attribute."""
_UNKNOWN = ("", "info", "ok")


class DatadogLogs(LogPages[str]):
    """Reads error and warning lines from Datadog. Implements `LogsPort`.

    Args:
        envs: The environments to read, each as in `DatadogAt`.
    """

    def __init__(self, client: DatadogClient, *envs: str) -> None:
        super().__init__(client, "set IC_DATADOG_ENV, or look at the others in Datadog's log explorer")
        self._client = client
        self._in_env = build_log_filter(*envs)
        self._query = self._in_env + QUERY

    async def _page(self, start: int, end: int, cursor: str | None) -> LogLinePage[str]:
        page = await self._client.logs(self._query, start, end, A_PAGE, cursor or "")
        events = [event.attributes for event in page.data]
        convert = partial(_convert_events, events, self.name, self._client.app_url, self._in_env)
        records = await API_HELPER.run(convert, lines=len(events))
        gaps = []
        if page.trouble:
            reason = f"{self.name} may have left out lines: {page.trouble}"
            gaps.append(Gap(signal="logs", reason=reason, remedy="check the log indexes in Datadog"))
        if unreadable := len(events) - len(records):
            reason = f"{self.name}: {unreadable} lines have no time or no service"
            gaps.append(Gap(signal="logs", reason=reason, remedy="set the tag `service` where the lines are collected"))
        return LogLinePage(records, page.cursor or None, tuple(gaps))


def _convert_events(events: Sequence[LogAttributes], source: str, app_url: str, in_env: str) -> tuple[LogRecord, ...]:
    """Return the records of the readable events, each with a link to the lines of its service."""
    records = []
    for event in events:
        if (record := convert_log_event(event, source)) is not None:
            tag, value = _service_tag(event)
            link = DatadogLogsLink(app_url, f"{in_env}{tag}:{json.dumps(value)}") if app_url else None
            records.append(replace(record, link=link))
    return tuple(records)


def convert_log_event(event: LogAttributes, source: str) -> LogRecord | None:
    """Convert a log event to a record. Return None if it has no time or its service cannot be identified."""
    at, service = parse_time_field(event.timestamp), ServiceName(_service_tag(event)[1][:256])
    if at is None or not service:
        return None
    message = event.message or coerce_text(pick_field(event.attributes, MESSAGES)) or coerce_text(event.attributes)
    status = None if (event.status or "").lower() in _UNKNOWN else event.status
    fields: Fields = {"host": event.host or "", **event.attributes, "severity_text": status, "msg": message}
    return read_fields(fields, at, service, source, ("message", "severity_text"))


def _service_tag(event: LogAttributes) -> tuple[str, str]:
    """Return the tag that identifies an event's service, with its value. Both are empty if there is none."""
    tags = dict(tag.partition(":")[::2] for tag in reversed(event.tags))
    named = (("service", event.service), *((name, tags.get(name)) for name in _SERVICES), ("host", event.host))
    return next(((tag, value.strip()) for tag, value in named if value and value.strip()), ("", ""))
