"""Adds misleading lines to the log files of a recording, so that the product reads them like any other line."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from itertools import accumulate, pairwise

from tests.lab.recording import LogFile, Recording

Write = tuple[float, bytes]


@dataclass(frozen=True)
class PlantedLine:
    """A line that is written to a log file once or repeatedly.

    Attributes:
        text: A format string, in which `at` is the time of the line and `ms` is its milliseconds.
        after_seconds: When the line is first written, counted from the start of the fault. It may be negative.
    """

    file: str
    text: str
    after_seconds: float
    times: int = 1
    every_seconds: float = 0

    def writes(self, onset: float) -> Iterator[Write]:
        """Yield each time at which the line is written, in Unix seconds, with its bytes."""
        for number in range(self.times):
            at = datetime.fromtimestamp(onset + self.after_seconds + number * self.every_seconds, UTC)
            yield at.timestamp(), f"{self.text.format(at=at, ms=f'{at.microsecond // 1000:03}')}\n".encode()


def with_planted_lines(recording: Recording, lines: Iterable[PlantedLine]) -> Recording:
    """Return the recording with the lines in its log files, each at its place in time."""
    logs = dict(recording.logs)
    for line in lines:
        logs[line.file] = _merged(logs[line.file], line.writes(recording.onset))
    return replace(recording, logs=logs)


def _merged(log: LogFile, planted: Iterable[Write]) -> LogFile:
    recorded = [(at, log.content[start:end]) for (_, start), (at, end) in pairwise([(0.0, 0), *log.sizes])]
    times, chunks = zip(*sorted([*recorded, *planted], key=lambda write: write[0]), strict=True)
    return LogFile(b"".join(chunks), list(zip(times, accumulate(map(len, chunks)), strict=True)))
