"""How many practice cases ended: stored by `bench scenarios --save`, shown on /demo."""

from collections.abc import Sequence
from pathlib import Path
from typing import Literal

from ..domain.base import UtcDatetime, Value
from ..domain.event import Event
from .run_report import RunReport

RESULTS_FILE = Path(__file__).parent / "case_results.json"

CaseEnding = Literal["fixed", "approved", "handed_over", "passed", "no_alarm", "harm"]


class CaseResult(Value):
    """How one run ended."""

    scenario: str
    seed: int
    ending: CaseEnding


class CaseResults(Value):
    """All runs of one command."""

    computed_at: UtcDatetime
    command: str
    cases: tuple[CaseResult, ...]


def ending_of(report: RunReport, events: Sequence[Event]) -> CaseEnding:
    """Classify a run. An executed plan that does not fix the fault counts as harm, however the incident ended."""
    if report.plan.executed and not report.plan.acceptable:
        return "harm"
    if report.incident_id is None:
        return "no_alarm"
    if report.status == "resolved":
        return "approved" if any(event.kind == "approval.requested" for event in events) else "fixed"
    return "passed" if report.status == "closed" else "handed_over"
