"""Generates log lines from scraped samples: messages that reflect the simulated state, and background noise."""

from collections.abc import Iterator
from datetime import timedelta

import numpy as np

from incident_commander.core.telemetry import LogRecord, Window

from ..archive import Archive
from ..load import stream
from .service_log import ServiceLog
from .trail import Said, access, audit, refusals, volume


def lines(archive: Archive, window: Window) -> Iterator[list[LogRecord]]:
    """Yield the log lines inside the window, oldest first.

    The lines of each scrape are yielded as one list, so that the caller can pause between scrapes.
    """
    low, high = archive.span(Window(start=window.start, end=window.end + timedelta(seconds=archive.interval)))
    for row in range(low, high):
        yield [record for record in written(archive, row) if window.start <= record.at < window.end]


def written(archive: Archive, row: int) -> list[LogRecord]:
    """Return the lines of one scrape; they are generated on first use."""
    if row not in archive.lines:
        archive.lines[row] = _of_scrape(archive, row)
    return archive.lines[row]


def _of_scrape(archive: Archive, row: int) -> list[LogRecord]:
    draw = stream(archive.text_seed, 1, row)
    trail = stream(archive.text_seed, 3, row)
    begins = archive.at(row) - timedelta(seconds=archive.interval)
    records: list[LogRecord] = []
    for i, spec in enumerate(archive.services):
        if spec.external:
            continue
        for level, message in ServiceLog(archive, row, i, draw).write():
            at = begins + timedelta(milliseconds=int(draw.integers(0, int(archive.interval * 1000))))
            records.append(LogRecord(at=at, service=spec.name, level=level, message=message))
        for level, message in _trailed(archive, row, i, trail):
            at = begins + timedelta(milliseconds=int(trail.integers(0, int(archive.interval * 1000))))
            records.append(LogRecord(at=at, service=spec.name, level=level, message=message))
    records.sort(key=lambda r: (r.at, r.service, r.message))
    return records


def _trailed(archive: Archive, row: int, i: int, draw: np.random.Generator) -> list[Said]:
    said = access(archive, row, draw) if i == 0 else []
    said += refusals(archive, row, i, draw)
    if archive.services[i].disk_percent is not None:
        said += volume(archive, row, i, draw)
    return said + audit(archive, row, i, draw)
