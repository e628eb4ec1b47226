"""Provides log files and the systemd journal as a source of logs, and reports the health of that source."""

import glob
import time
from collections.abc import Callable, Iterator, Mapping
from copy import copy
from functools import partial
from pathlib import Path
from typing import Self

from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Incomplete, LogRecord, LogSearch, Window
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_count

from ..log_parsing.helpers import FILE_HELPER
from ..source import LastSeen, SourceState, State, TrackedSource
from ..topology_file import LogPattern, ServiceFacts
from .scanning import LogScanResult, run_log_scans, run_short_log_scans
from .service_logs import LogScan

READ_SECONDS = 20.0  # anything that is not read by then is reported as a gap
_PARSE_SECONDS = 0.08  # for the entries that are kept of one service, which are parsed after the reading has ended
ABANDON_SECONDS = 30.0  # for a read that does not return, for example from a network file system


class LogFilesSource(TrackedSource):
    """A source of logs. `services` must come from IC_TOPOLOGY_FILE only, and relative patterns start in `folder`.

    Attributes:
        newest_entries: The state of each log at the last check. These quote the logs, so they are not part of the
            source's own state, which /health shows.
    """

    def __init__(self, services: Mapping[str, ServiceFacts], folder: Path) -> None:
        self._services = {ServiceName(name): facts for name, facts in services.items() if facts.logs or facts.journal}
        self._folder, self._last = Path(glob.escape(str(folder))), LastSeen("log files")
        self.newest_entries: tuple[SourceState, ...] = ()
        self._search: LogSearch | None = None

    def apply_search(self, search: LogSearch) -> Self:
        """Return a copy of this source that searches the log lines before it samples them."""
        source = copy(self)
        source._search = search
        return source

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return a window's errors and warnings and a sample of the rest. Raises SourceUnavailable if all logs fail."""
        result = await self._scan(partial(LogScan.read, start=window.start.timestamp(), end=window.end.timestamp()))
        if result.gaps and not result.readable_logs:
            raise SourceUnavailable(*result.gaps)
        return Incomplete(result.records, result.gaps) if result.gaps else result.records

    async def check(self) -> SourceState:
        """Check every pattern, file and unit, and return the state."""
        self.newest_entries = (await self._scan(LogScan.check)).newest_entries
        return self.get_state()

    def _scans(self) -> list[LogScan]:
        parse_seconds = min(_PARSE_SECONDS * len(self._services), READ_SECONDS / 2)
        deadline = time.monotonic() + READ_SECONDS - parse_seconds
        return [
            LogScan(name, [self._absolute(pattern) for pattern in facts.logs], facts.journal, deadline, self._search)
            for name, facts in self._services.items()
        ]

    def _absolute(self, pattern: LogPattern) -> LogPattern:
        return pattern.updated({"path": str(self._folder / pattern.path)})

    async def _scan(self, steps: Callable[[LogScan], Iterator[None]]) -> LogScanResult:
        """Run the steps of all services, and record the state."""
        try:
            result = await self._run_scans(steps)
        except SourceUnavailable as error:
            result = LogScanResult(error.gaps)
        detail = (
            format_shortened_list([f"{gap.reason} ({gap.remedy})" for gap in result.gaps], 10)
            or f"read {format_count(result.readable_logs, 'log')}"
        )
        state_with_gaps: State = "degraded" if result.readable_logs else "down"
        self._last.note(state_with_gaps if result.gaps else "ok", detail)
        return result

    async def _run_scans(self, steps: Callable[[LogScan], Iterator[None]]) -> LogScanResult:
        if self._search is None:  # No page waits for a search, and its pattern may be slow.
            attempt = partial(run_short_log_scans, self._scans(), steps)
            if result := await FILE_HELPER.run_while_starting(attempt):
                return result
        return await FILE_HELPER.run(partial(run_log_scans, self._scans(), steps, ABANDON_SECONDS, get_utc_now()))
