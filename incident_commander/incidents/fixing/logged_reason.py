"""Reads the error with which a service itself explains why its fix failed."""

import asyncio
import logging
import re
from collections.abc import Awaitable, Callable, Sequence
from datetime import timedelta
from functools import partial

from incident_commander.core.base import ServiceName
from incident_commander.core.ports import read_or
from incident_commander.core.story.fix_run import find_newest_run
from incident_commander.core.telemetry import LAST_WORDS, LogRecord, Topology, Window
from incident_commander.diagnosis.meaning.errors import parse_error
from incident_commander.diagnosis.words import quote_log_message

from ..stage_context import StageContext

MAX_READING_SECONDS = 10.0
"""How long the page about a failed fix may wait for the logs."""
MAX_QUOTED_CHARACTERS = 240
READ_AHEAD = timedelta(seconds=6)
"""How far the window reaches into the future, because a source reuses its lines for a window that ends just as late."""
_RANKS = {"ERROR": 1, "FATAL": 2}
_FAILURE_WORDS = re.compile(r"\b(?:cannot|can't|could not|unable to|failed to|invalid|denied|no such|in use)\b", re.I)
_OF_SYSTEMD = re.compile(r"\S+\.service: |Failed to start \S+\.service")
"""What systemd adds to a unit's journal. It says that the service failed, but not why."""

log = logging.getLogger(__name__)


async def quote_logged_reason(context: StageContext, known: str, *, is_about_undo: bool = False) -> str:
    """Return a sentence with the last of the most severe errors that the fix's services have logged since it began.

    It is empty if there is no such error, or if the text `known` already has it. The old errors last until a fix is
    applied, and an undo brings them back. So a fix that was applied answers only for the lines between the two, unless
    the message `is_about_undo`.
    """
    run = find_newest_run(context.record)
    if run is None or (context.stage == "execute" and not context.has_noted("action.requested", "1")):
        return ""
    environment, services = context.environment, [action.target for action in run.plan.actions]
    undo = next(iter(run.since.of_kind("rollback.requested")), None)
    applied = run.since.latest("action.received") if run.applied_steps == len(services) else None
    start = (applied or run.request).occurred_at.replace(microsecond=0)  # Many logs have only whole seconds.
    window = Window(start=start, end=max(start, await environment.clock.now()) + READ_AHEAD)
    collected, on_hosts = await asyncio.gather(
        _read_in_time(partial(environment.logs.logs, window)),
        _read_in_time(partial(_read_host_logs, context, services, window)),
    )
    recent = (line for line in (*collected, *on_hosts) if line.service in services and line.at >= start)
    own = (
        line for line in recent if undo is None or is_about_undo or line.at < undo.occurred_at.replace(microsecond=0)
    )
    errors = sorted(filter(_is_own_error, own), key=lambda line: (_RANKS.get(line.level, 0), line.at))
    error = errors[-1] if errors else None
    if error is None or _select_reason(error) in known:
        return ""
    quotation = quote_log_message(_select_reason(error).replace('"', "'"), MAX_QUOTED_CHARACTERS, source=error.service)
    return f"After the fix began, {error.service} logged {quotation}."


def _is_own_error(line: LogRecord) -> bool:
    """Return whether the service reports a problem in a line. Many programs print their last error without a level."""
    if _OF_SYSTEMD.search(line.message):
        return False
    is_marked = line.level not in ("DEBUG", "INFO") or LAST_WORDS in dict(line.attributes)
    return is_marked or _FAILURE_WORDS.search(line.message) is not None


def _select_reason(line: LogRecord) -> str:
    """Return a short message whole, and otherwise the part that gives the reason, such as the end of a stack trace."""
    parsed = parse_error(line.message) if len(line.message) > MAX_QUOTED_CHARACTERS else None
    return parsed.excerpt if parsed else line.message.removeprefix(f"{line.service}: ")


async def _read_host_logs(
    context: StageContext, services: Sequence[ServiceName], window: Window
) -> Sequence[LogRecord]:
    if (hosts := context.environment.hosts) is None:
        return ()
    topology = await read_or([], context.environment.topology.topology, Topology())
    reading = await hosts.read(topology, await context.list_watched_alerts(), window)
    return await hosts.logs(reading.hosts, services, window)


async def _read_in_time(read: Callable[[], Awaitable[Sequence[LogRecord]]]) -> Sequence[LogRecord]:
    try:
        async with asyncio.timeout(MAX_READING_SECONDS):
            return await read()
    except Exception as error:  # noqa: BLE001 - the page must go out whatever a source does
        log.info("error=<%r> | a source's logs could not be read for the page about a failed fix", error)
        return ()
