"""Generates log lines from scraped samples: messages that reflect the simulated state, and background noise."""

from collections.abc import Iterator
from datetime import timedelta

import numpy as np

from incident_commander.core.telemetry import LogRecord, Window

from ..archive import SampleArchive
from ..load import create_random_generator
from .service_log import ServiceLog
from .trail import Said, generate_access_lines, generate_audit_lines, generate_refusal_lines, generate_volume_lines


def generate_log_lines(archive: SampleArchive, window: Window) -> Iterator[list[LogRecord]]:
    """Yield the log lines inside the window, oldest first.

    The lines of each scrape are yielded as one list, so that the caller can pause between scrapes.
    """
    low, high = archive.span(Window(start=window.start, end=window.end + timedelta(seconds=archive.interval)))
    for row in range(low, high):
        yield [record for record in generate_scrape_logs(archive, row) if window.start <= record.at < window.end]


def generate_scrape_logs(archive: SampleArchive, row: int) -> list[LogRecord]:
    """Return the lines of one scrape; they are generated on first use."""
    if row not in archive.lines:
        archive.lines[row] = _of_scrape(archive, row)
    return archive.lines[row]


def _of_scrape(archive: SampleArchive, row: int) -> list[LogRecord]:
    draw = create_random_generator(archive.text_seed, 1, row)
    trail = create_random_generator(archive.text_seed, 3, row)
    begins = archive.at(row) - timedelta(seconds=archive.interval)
    records: list[LogRecord] = []
    for i, spec in enumerate(archive.services):
        if spec.external:
            continue
        for level, message in ServiceLog(archive, row, i, draw).write():
            at = begins + timedelta(milliseconds=int(draw.integers(0, int(archive.interval * 1000))))
            records.append(LogRecord(at=at, service=spec.name, level=level, message=message))
        for level, message in _generate_trail_lines(archive, row, i, trail):
            at = begins + timedelta(milliseconds=int(trail.integers(0, int(archive.interval * 1000))))
            records.append(LogRecord(at=at, service=spec.name, level=level, message=message))
    records.sort(key=lambda r: (r.at, r.service, r.message))
    return records


def _generate_trail_lines(archive: SampleArchive, row: int, i: int, draw: np.random.Generator) -> list[Said]:
    said = generate_access_lines(archive, row, draw) if i == 0 else []
    said += generate_refusal_lines(archive, row, i, draw)
    if archive.services[i].disk_percent is not None:
        said += generate_volume_lines(archive, row, i, draw)
    return said + generate_audit_lines(archive, row, i, draw)
