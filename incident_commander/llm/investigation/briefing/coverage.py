"""Says which telemetry was collected, so that missing data is not mistaken for the absence of a problem."""

from collections.abc import Iterator

from incident_commander.core.earlier_wording.reasons import lacks_source
from incident_commander.core.marks import has_kind
from incident_commander.core.telemetry import Gap, Observations, Signal, convert_epoch_to_utc

SAMPLED_LOGS = "Counts marked 'in a sample' are lower than the true counts, and a sample can miss a rare line."
SAMPLED_TRACES = "Traces are a sample that may favour failed and slow requests, so their counts are not true rates."


def list_true_gaps(seen: Observations, *signals: Signal) -> list[Gap]:
    """Return the gaps of some signals, or of all, without those that deny data which another source has provided."""
    provided = {"logs": seen.logs, "metrics": seen.metrics, "traces": seen.traces}
    failed = {gap.signal for gap in seen.gaps if not lacks_source(gap)}

    def is_true(gap: Gap) -> bool:
        if lacks_source(gap):
            return not provided.get(gap.signal) and not (gap.signal in provided and gap.signal in failed)
        return not (provided.get(gap.signal) and has_kind(gap.reason, "missing_file"))

    return [gap for gap in dict.fromkeys(seen.gaps) if (not signals or gap.signal in signals) and is_true(gap)]


def describe_data_window(seen: Observations) -> str:
    """Return the window of the data in words."""
    start, end = seen.window.start, seen.window.end
    day = "" if start.date() == end.date() else f"{end:%Y-%m-%d} "
    return f"from {start:%Y-%m-%d %H:%M:%S} to {day}{end:%H:%M:%S} UTC"


def describe_data_starts(seen: Observations) -> Iterator[str]:
    """Yield when the metrics and the log lines begin, which can be long after the window does."""
    if firsts := [float(each.timestamps[0]) for each in seen.metrics if each.values.size]:
        yield f"The metrics begin at {convert_epoch_to_utc(min(firsts)):%H:%M:%S}."
    if seen.logs:
        yield f"The log lines begin at {min(each.at for each in seen.logs):%H:%M:%S}."
