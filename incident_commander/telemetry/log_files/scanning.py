"""Scans the logs of all services in turns, and gives up on a disk that does not answer."""

import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime
from itertools import chain, zip_longest

from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import Gap, LogRecord

from ..source import SourceState
from .service_logs import LogScan

MAX_ATTEMPT_SECONDS = 1.5
"""How long the process that pages may read log files. After a longer reading, a critical page has gone out anyway."""

_THREADS = ThreadPoolExecutor(2, "log-files")  # A read that hangs cannot be interrupted, so it is left in its thread.
_LOADED_AT = get_utc_now()


@dataclass(frozen=True, slots=True)
class LogScanResult:
    """What the scans of all services found. The records are in time order."""

    gaps: tuple[Gap, ...]
    readable_logs: int = 0
    records: tuple[LogRecord, ...] = ()
    newest_entries: tuple[SourceState, ...] = ()


def run_log_scans(
    scans: Sequence[LogScan], steps: Callable[[LogScan], Iterator[None]], max_seconds: float, requested_at: datetime
) -> LogScanResult:
    """Run the steps of each scan, and return what they have found when they end or the time is up."""
    for scan in scans:  # The time that this process has taken to start does not count.
        scan.extend_deadline(max(0.0, (_LOADED_AT - requested_at).total_seconds()))
    # The services take turns, so that one with many lines cannot use up the time of the others.
    running = _THREADS.submit(lambda: deque(zip_longest(*map(steps, scans)), maxlen=0))
    gaps: list[Gap] = []
    try:
        running.result(max_seconds)
    except TimeoutError:
        running.cancel()
        gaps.append(Gap(signal="logs", reason="reading the log files did not finish", remedy="check their disk"))
    return _combine_scans(scans, gaps)


def run_short_log_scans(scans: Sequence[LogScan], steps: Callable[[LogScan], Iterator[None]]) -> LogScanResult | None:
    """Run the steps of each scan to their end, or give up after MAX_ATTEMPT_SECONDS and return None."""
    ends_at = time.monotonic() + MAX_ATTEMPT_SECONDS
    running = _THREADS.submit(lambda: all(time.monotonic() < ends_at for _ in zip_longest(*map(steps, scans))))
    try:
        is_complete = running.result(MAX_ATTEMPT_SECONDS)
    except TimeoutError:
        running.cancel()
        return None
    return _combine_scans(scans, []) if is_complete else None


def _combine_scans(scans: Sequence[LogScan], gaps: list[Gap]) -> LogScanResult:
    gaps += chain.from_iterable(scan.gaps for scan in scans)
    records = chain.from_iterable(scan.records for scan in scans)
    return LogScanResult(
        gaps=tuple(dict.fromkeys(gaps)),
        readable_logs=len(set[str]().union(*(scan.readable for scan in scans))),
        records=tuple(sorted(records, key=lambda record: record.at)),
        newest_entries=tuple(chain.from_iterable(scan.newest for scan in scans)),
    )
