"""Checks what AWS has reported about a resource against the present state of that resource.

The age of an event says little. ECS reports a lasting failure only once in six hours, and a failure that it has
overcome stays in its list of events.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.aws.account import Resource, ResourceReport
from incident_commander.diagnosis.clues import Clue

from .condition import assess_resource_condition
from .quoting import quote_aws_report
from .signatures import Signature, load_defect_signatures
from .timing import CURRENT_SECONDS, LEAD_SECONDS, MAX_REPORT_AGE_SECONDS
from .view import InspectedAccount

_MIN_RECURRENCES = 3
"""A failure that has happened this often is a loop, even if the resource looks healthy between two rounds."""
_SAME_OCCURRENCE_SECONDS = 30.0
"""Reports this close together describe one occurrence, as a service's event and the stop reason of its task do."""
_SERVICE_PREFIX = re.compile(r"^\(service [^)]*\) ")


@dataclass(frozen=True, slots=True)
class ReportedFailure:
    """The reports that match a signature and still matter.

    Attributes:
        clue: The quotation of the most telling report. Its strength is below 1 if there are too few reports.
        is_lead: Whether the present state does not confirm the failure, so that it is only a lead.
    """

    clue: Clue
    is_lead: bool


def find_reported_failure(
    signature: Signature, resource: Resource, reports: Sequence[ResourceReport], account: InspectedAccount
) -> ReportedFailure | None:
    """Return the failure that some reports of a resource describe, or None if there is none or it has ended."""
    condition = assess_resource_condition(resource)
    if signature.is_fallback and condition != "failing":
        return None
    matching = [report for report in reports if signature.describes(report)]
    # A service whose tasks keep crashing reaches a steady state between the crashes.
    if signature.after_recovery != "nothing" and _keeps_recurring(matching, account):
        return ReportedFailure(_quotation(signature, matching, account), is_lead=False)
    if present := select_current_reports(resource, matching, account):
        return ReportedFailure(_quotation(signature, present, account), is_lead=False)

    unresolved = _since_last_recovery(resource, matching)
    if unresolved and condition == "changing":
        return ReportedFailure(_quotation(signature, unresolved, account), is_lead=True)
    if signature.after_recovery != "nothing" and _reach_the_problem(matching, account):
        return ReportedFailure(_quotation(signature, matching, account), is_lead=signature.after_recovery == "lead")
    return None


def select_current_reports(
    resource: Resource, reports: Sequence[ResourceReport], account: InspectedAccount
) -> list[ResourceReport]:
    """Return the reports of one failure that describe the present. A report without a time is part of the state."""
    unresolved = _since_last_recovery(resource, reports)
    condition = assess_resource_condition(resource)
    is_part_of_state = any(report.at is None for report in unresolved)
    is_uncontradicted = condition == "unknown" and _reach_the_problem(unresolved, account)
    lasts = condition == "failing" or is_part_of_state or is_uncontradicted or _keeps_recurring(unresolved, account)
    return unresolved if lasts else []


def _since_last_recovery(resource: Resource, reports: Sequence[ResourceReport]) -> list[ResourceReport]:
    """Return the reports that no later event of a resource says have ended."""
    recovery = load_defect_signatures().states.recovery
    recoveries = [report.at for report in resource.reports if report.at and recovery.search(report.text)]
    if not recoveries:
        return list(reports)
    recovered_at = max(recoveries)
    return [report for report in reports if report.at is None or report.at > recovered_at]


def _reach_the_problem(reports: Sequence[ResourceReport], account: InspectedAccount) -> bool:
    """Return whether any report was made shortly before the problem began, or later."""
    return any(at >= account.onset - MAX_REPORT_AGE_SECONDS for at in _times(reports))


def _keeps_recurring(reports: Sequence[ResourceReport], account: InspectedAccount) -> bool:
    """Return whether a failure has happened several times around the problem, the last time just now."""
    occurrences: list[float] = []
    for at in _times(reports):
        is_separate = not occurrences or at - occurrences[-1] > _SAME_OCCURRENCE_SECONDS
        if is_separate and at >= account.onset - LEAD_SECONDS:
            occurrences.append(at)
    return len(occurrences) >= _MIN_RECURRENCES and occurrences[-1] >= account.now - CURRENT_SECONDS


def _quotation(signature: Signature, reports: Sequence[ResourceReport], account: InspectedAccount) -> Clue:
    """Return the latest of the most telling reports as a clue."""

    def relevance(report: ResourceReport) -> tuple[bool, bool, datetime]:
        gives_reason = not load_defect_signatures().states.without_reason.search(report.text)
        is_preferred = report.at is None or "exited" in report.text  # the present state, or why a container ended
        return gives_reason, is_preferred, report.at or account.state.at

    text = _SERVICE_PREFIX.sub("", max(reports, key=relevance).text)
    strength = min(1.0, len(reports) / signature.min_reports)
    return Clue("account", quote_aws_report(text), strength, _start_of(_times(reports), account))


def _start_of(times: Sequence[float], account: InspectedAccount) -> float | None:
    """Return when a series of reports began. One failure long before the problem does not make it an old problem."""
    recent_times = [at for at in times if at >= account.onset - LEAD_SECONDS]
    are_mostly_old = len(times) > 2 * len(recent_times)
    if are_mostly_old:
        return times[0]
    return recent_times[0] if recent_times else None


def _times(reports: Sequence[ResourceReport]) -> list[float]:
    return sorted(report.at.timestamp() for report in reports if report.at)
