"""Decides which sources may be scanned, and remembers how far the scan of each has come."""

from collections.abc import Iterable, Mapping
from decimal import Decimal

from pydantic import StrictBool

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.store.keys import KeyFamily, NoneIfDamaged, ValueKey
from incident_commander.core.store.values import Values
from incident_commander.core.telemetry import Gap

MAX_QUERIES_PER_SCAN = 100
"""The budget of one scan for each source. The resources of open risks are read again in addition."""
SWITCHES = ValueKey("risk/switches", dict[str, NoneIfDamaged[StrictBool]])
"""Whether an admin has switched each source on or off."""


class ScanProgress(Value):
    """The last scan of a source.

    Attributes:
        seen, seen_earlier: The IDs of the risks that need a second sighting, from this pass over all resources and from
            the one before.
    """

    cursor: str = ""
    tried_at: UtcDatetime | None = None
    scanned_at: UtcDatetime | None = None
    problem: str = ""
    seen: tuple[str, ...] = ()
    seen_earlier: tuple[str, ...] = ()

    @property
    def has_failed(self) -> bool:
        """Whether the last attempt read nothing."""
        return bool(self.problem) and self.tried_at != self.scanned_at


PROGRESS = KeyFamily("risk/progress/{}", ScanProgress)


def is_scanned(switches: Mapping[str, bool | None], name: str, cost: Decimal | None) -> bool:
    """Return whether a source may be scanned. A source that charges for queries is off until it is switched on."""
    return switches.get(name, cost is None) is True


async def load_scan_progress(values: Values, source: str) -> ScanProgress:
    """Return the last scan of a source."""
    return await values.get(PROGRESS.of(source)) or ScanProgress()


def describe_scan_problem(gaps: Iterable[Gap]) -> str:
    """Describe the first gap and its remedy. Return an empty string if there is none."""
    return next(("; ".join(filter(None, (gap.reason, gap.remedy))) for gap in gaps), "")
