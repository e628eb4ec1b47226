"""Compares the traced operations of each service before and during an incident."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from statistics import median

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Span

_MUCH_MORE = 2.0
"""The factor by which the failure rate or the median duration must increase to count as a change."""
_NOTICEABLE_MS = 20.0


@dataclass(frozen=True, slots=True)
class ComparedOperation:
    """The spans of one service operation, split into the periods before and after a point in time."""

    service: ServiceName
    name: str
    before: Sequence[Span]
    since: Sequence[Span]

    @property
    def is_worse(self) -> bool:
        """Whether the operation has become much slower or fails much more often."""
        if _failures(self.since) * max(1, len(self.before)) > _MUCH_MORE * _failures(self.before) * len(self.since):
            return True
        if not self.before or not self.since:
            return False
        return _median_ms(self.since) > _MUCH_MORE * _median_ms(self.before) + _NOTICEABLE_MS

    @property
    def sentence(self) -> str:
        """Describe the operation in both periods, with the attributes of the newest failed span."""
        failed = next((span for span in reversed((*self.before, *self.since)) if span.error and span.attributes), None)
        example = f" A failed one has {' '.join('='.join(each) for each in failed.attributes)}" if failed else ""
        return f"{self.service}: {self.name} before: {_outcome(self.before)}. Since: {_outcome(self.since)}.{example}"


def compare_traced_operations(spans: Iterable[Span], onset: datetime) -> list[ComparedOperation]:
    """Return all operations. Those that became worse come first, in descending order of failures since the onset."""
    periods: defaultdict[tuple[ServiceName, str], tuple[list[Span], list[Span]]] = defaultdict(lambda: ([], []))
    for span in spans:
        periods[span.service, span.name][span.start >= onset].append(span)
    compared = (ComparedOperation(service, name, *both) for (service, name), both in periods.items())
    return sorted(compared, key=lambda each: (not each.is_worse, -_failures(each.since)))


def _outcome(spans: Sequence[Span]) -> str:
    return (
        f"{_failures(spans)} of {len(spans)} failed, median {_median_ms(spans):.0f} ms"
        if spans
        else "none in the sample"
    )


def _failures(spans: Sequence[Span]) -> int:
    return sum(span.error for span in spans)


def _median_ms(spans: Sequence[Span]) -> float:
    return median(span.duration_ms for span in spans)
