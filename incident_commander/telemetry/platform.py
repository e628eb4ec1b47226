"""Defines what reading a case folder needs from a platform."""

from collections.abc import Sequence
from pathlib import Path

from incident_commander.core.telemetry import Observations


class RecordedPlatform:
    """A platform whose state can be part of a case folder."""

    def add_dump(self, seen: Observations, files: Sequence[Path], folder: Path) -> Observations:
        """Add what the platform's own tools have dumped into a case folder. By default, a platform has no dumps."""
        return seen
