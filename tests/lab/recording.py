"""Everything that the monitoring of a system saw during one scenario."""

import bisect
import json
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np

from .prometheus.vectors import Vector

Json = dict[str, Any]


@dataclass(frozen=True)
class LogFile:
    """A log file as it was at the end, and how it grew.

    Attributes:
        sizes: The times at which the file had grown, each with its new size in bytes.
        rotated_at: When a replayed probe finds that the file was rotated. It is not part of a stored recording.
    """

    content: bytes
    sizes: Sequence[tuple[float, int]]
    rotated_at: float | None = None

    def at(self, moment: float) -> tuple[bytes, float] | None:
        """Return the content at a moment and the time of its last change, or None if the file did not exist yet."""
        if not (known := bisect.bisect_right(self.sizes, moment, key=lambda each: each[0])):
            return None
        changed, size = self.sizes[known - 1]
        return self.content[:size], changed

    def size_at(self, moment: float) -> int:
        """Return the size at a moment. The first size that was noted also holds for the time before."""
        known = bisect.bisect_right(self.sizes, moment, key=lambda each: each[0])
        return self.sizes[max(known - 1, 0)][1]


@dataclass(frozen=True)
class Recording:
    """One recorded scenario. All times are Unix seconds.

    Attributes:
        series: All series, with one sample every `step` seconds from `start` to `end`.
        faults: The `name` of each fault, and when it was turned `on` and `off`.
        requests: The alerts and changes that were sent, each with `at`, `path` and `body`.
        logs: The log files, by their path in the system's private host.
        metadata, targets, rules, build: The responses of Prometheus's API.
        target_errors: Each change of a target's error message, with `at`, `scrapeUrl` and `error`.
        reports: The reports of each machine's probe, oldest first. A report holds only its newest samples. Recordings
            from before the probe, and those of systems without machines, have none.
    """

    name: str
    start: float
    end: float
    step: float
    series: Vector
    faults: Sequence[Json] = ()
    requests: Sequence[Json] = ()
    logs: Mapping[str, LogFile] = field(default_factory=dict)
    metadata: Mapping[str, list[Json]] = field(default_factory=dict)
    targets: Sequence[Json] = ()
    rules: Sequence[Json] = ()
    build: Json = field(default_factory=dict)
    target_errors: Sequence[Json] = ()
    reports: Mapping[str, Sequence[Json]] = field(default_factory=dict)

    @classmethod
    def from_run(cls, folder: Path) -> Recording:
        """Read the files that the recorder wrote."""
        facts = json.loads((folder / "recording.json").read_text())
        sizes, logs = facts.pop("log_sizes", {}), {}
        for path, changed in facts.pop("log_times").items():
            content = (folder / "logs" / path.lstrip(os.sep)).read_bytes()
            # A file that was not watched, or was compressed later, appears whole at the time of its last change.
            grown = [(at, min(size, len(content))) for at, size in sizes.get(path, ())]
            logs[path] = LogFile(content, grown or [(changed, len(content))])
        series = _series(json.loads((folder / "series.json").read_text()), facts)
        return cls(name=folder.name, series=series, logs=logs, **facts)

    @property
    def onset(self) -> float:
        """When the first fault was turned on, or the start if there is none."""
        return min((fault["on"] for fault in self.faults), default=self.start)


def _series(matrix: list[Json], facts: Json) -> Vector:
    shape = (len(matrix), round((facts["end"] - facts["start"]) / facts["step"]) + 1)
    values, present = np.zeros(shape), np.zeros(shape, dtype=bool)
    for row, series in enumerate(matrix):
        columns = [round((at - facts["start"]) / facts["step"]) for at, _ in series["values"]]
        values[row, columns], present[row, columns] = [float(text) for _, text in series["values"]], True
    return Vector([series["metric"] for series in matrix], values, present)
