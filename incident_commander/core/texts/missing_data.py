"""Says what could not be read. Every statement that the cause is not known is shown together with this."""

from collections.abc import Sequence

from ..diagnosis.findings import Diagnosis, Evidence
from ..earlier_wording.reasons import lacks_source
from ..marks import has_kind, mark_text
from ..telemetry import Gap, Signal
from .wording import (
    add_full_stop,
    format_as_one_line,
    format_signal_name,
    join_sentences,
    join_with_and,
)

UNKNOWN_FILE_NAME = mark_text("unknown_file", "it is not a known file name")
"""Why a stray file in a case folder was not read. Such a file matters less than any telemetry that is missing."""
NO_RESOURCE_METRICS = mark_text("no_resource_metrics", "There are no metrics of the CPU, memory or other resources of")
"""How the evidence of missing metrics begins. Stored evidence has no other mark of this, so keep these words."""
_SIGNALS_BY_IMPORTANCE: tuple[Signal, ...] = (
    "metrics",
    "logs",
    "cluster",
    "account",
    "host",
    "alerts",
    "details",
    "changes",
    "traces",
    "topology",
)
"""The kinds of telemetry that can show a cause, beginning with those that do so most often."""
_MAX_FAILURES = 2
"""The number of failures that are quoted. The incident's page lists all of them."""
_MAX_REASON_CHARACTERS = 300


def describe_missing_data(diagnosis: Diagnosis | None) -> str:
    """Return sentences about the sources that failed, and then about those that are not connected.

    The result is empty if the cause is known, or if nothing is missing. It contains untrusted input and is not escaped.
    """
    if diagnosis is None or diagnosis.cause is not None:
        return ""
    failed, unconnected = partition_gaps(diagnosis.shown_gaps)
    failures = _failures(failed)
    return join_sentences(failures and f"Missing data: {failures}", _not_connected(unconnected))


def partition_gaps(gaps: Sequence[Gap]) -> tuple[list[Gap], list[Gap]]:
    """Split the gaps that can hide a cause into failures and missing sources, each with the most important first."""
    ordered = [gap for gap in sort_gaps_by_importance(gaps) if gap.signal in _SIGNALS_BY_IMPORTANCE]
    return [gap for gap in ordered if not lacks_source(gap)], [gap for gap in ordered if lacks_source(gap)]


def sort_gaps_by_importance(gaps: Sequence[Gap]) -> list[Gap]:
    """Sort gaps so that failures to read a source come before the sources that are not connected."""
    ranks = {signal: rank for rank, signal in enumerate(_SIGNALS_BY_IMPORTANCE)}
    ordered = sorted(gaps, key=lambda gap: (lacks_source(gap), ranks.get(gap.signal, len(ranks))))
    return sorted(ordered, key=lambda gap: not is_alerting_service_without_logs(gap))


def is_alerting_service_without_logs(gap: Gap) -> bool:
    """Return whether a gap says that an alerting service has no log lines, which matters more than any other gap."""
    return has_kind(gap.reason, "no_log_lines")


def _failures(gaps: list[Gap]) -> str:
    # A source that is down fails many queries, which must not crowd out the failure of another source.
    first_of_signal = {gap.signal: gap for gap in reversed(gaps)}
    ordered = sorted(
        gaps, key=lambda gap: (has_kind(gap.reason, "unknown_file"), gap is not first_of_signal[gap.signal])
    )
    reasons = list(
        dict.fromkeys(format_as_one_line(gap.reason, _MAX_REASON_CHARACTERS).removesuffix(".") for gap in ordered)
    )
    if not reasons:
        return ""
    more = f" (and {len(reasons) - _MAX_FAILURES} more)" if len(reasons) > _MAX_FAILURES else ""
    return add_full_stop(f"{'; '.join(reasons[:_MAX_FAILURES])}{more}")


def _not_connected(gaps: list[Gap]) -> str:
    signals = list(dict.fromkeys(format_signal_name(gap.signal) for gap in gaps))
    return f"Not connected: {join_with_and(signals)}." if signals else ""


def is_missing_data(evidence: Evidence) -> bool:
    """Return whether evidence only says that data is missing. That lowers a score, but contradicts nothing."""
    return has_kind(evidence.what, "no_resource_metrics")
