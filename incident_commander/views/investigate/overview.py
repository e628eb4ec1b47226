"""Says in one line each what was abnormal, what was normal, and what could not be read."""

from collections import Counter
from collections.abc import Sequence

from ...domain.base import Value
from ...domain.telemetry import Gap
from ...domain.telemetry_summary import ServiceState, TelemetrySummary
from ...domain.texts import wording as text
from ...domain.texts.missing_data import failed_and_unconnected
from ...domain.texts.stored_reasons import lacks_source
from ...reasoning.summary.weights import ROUTINE_WEIGHT

_MAX_NAMES = 4
_MAX_REASON_CHARACTERS = 140
_MAX_GAPS = 20
_NOUNS = {"metric": "metric", "log": "log pattern", "fact": "finding"}


class OverviewView(Value):
    """The three lines at the top of the Investigate tab.

    Attributes:
        has_failures: Whether a source failed, as opposed to not being connected.
        gaps: The reason and the remedy for each thing that could not be read, beginning with the failures.
    """

    abnormal: str = ""
    normal: str = ""
    unread: str = ""
    has_failures: bool = False
    gaps: tuple[str, ...] = ()


def overview_view(summary: TelemetrySummary) -> OverviewView:
    """Summarise the telemetry of the whole incident. The filters do not change the result."""
    failed, unconnected = failed_and_unconnected(summary.gaps)
    return OverviewView(
        abnormal=_abnormal(summary),
        normal=_normal(summary),
        unread=_unread(summary, failed, unconnected),
        has_failures=bool(failed),
        gaps=tuple(dict.fromkeys(map(_explained, (*failed, *unconnected))))[:_MAX_GAPS],
    )


def why_unread(summary: TelemetrySummary, signal: str) -> str:
    """Return a sentence if a kind of telemetry was not read completely, or else an empty string."""
    gaps = [gap for gap in summary.gaps if gap.signal == signal]
    if failure := next((gap for gap in gaps if not lacks_source(gap)), None):
        return (
            f"Not all {signal} could be read: {text.full_stop(text.one_line(failure.reason, _MAX_REASON_CHARACTERS))}"
        )
    return f"No source of {signal} is connected." if gaps else ""


def some_names(names: Sequence[str]) -> str:
    """List the first few names, and count the others."""
    if len(names) <= _MAX_NAMES:
        return text.listed(names)
    return text.listed([*names[: _MAX_NAMES - 1], f"{len(names) - _MAX_NAMES + 1} more"])


def _abnormal(summary: TelemetrySummary) -> str:
    abnormal = [item for item in summary.items if item.weight >= ROUTINE_WEIGHT]
    counts = Counter[str](item.kind for item in abnormal)
    found = text.listed([text.counted(counts[kind], noun) for kind, noun in _NOUNS.items() if counts[kind]])
    named = (name for item in abnormal if item.kind != "event" for name in (item.service, item.about) if name)
    services = some_names(list(dict.fromkeys(named)) or _names(summary, "abnormal"))
    if found:
        return f"{found} in {services}." if services else f"{found}."
    if alerting := some_names([service.name for service in summary.services if service.is_alerting]):
        return f"An alert fired for {alerting}, but no other metric or log pattern stands out."
    if services:
        return f"Something is abnormal in {services}, but no stored metric or log pattern shows it."
    if not any(service.read for service in summary.services):
        return "Not known, because no service's telemetry was read."
    return "Nothing stands out in the telemetry that could be read."


def _normal(summary: TelemetrySummary) -> str:
    normal = [service for service in summary.services if service.state == "normal"]
    if not normal:
        return "No service is known to be healthy."
    return f"Nothing stands out in what was read from {some_names([service.name for service in normal])}."


def _unread(summary: TelemetrySummary, failed: Sequence[Gap], unconnected: Sequence[Gap]) -> str:
    sentences = []
    if failed:
        reason = text.one_line(failed[0].reason, _MAX_REASON_CHARACTERS).removesuffix(".")
        others = len({gap.reason for gap in failed}) - 1
        more = f" (and {text.counted(others, 'other failure')})" if others else ""
        sentences.append(text.as_sentence(reason + more))
    if names := _names(summary, "unread"):
        sentences.append(f"No telemetry from {some_names(names)}.")
    # Calls can also be learned from logs and configuration. If the map shows some, the topology is not missing.
    missing = (gap.signal for gap in unconnected if gap.signal != "topology" or not summary.calls)
    if signals := list(dict.fromkeys(map(text.signal_word, missing))):
        sentences.append(f"No source is connected for {text.listed(signals)}.")
    return text.paragraph(*sentences) or "No source reported a failure."


def _explained(gap: Gap) -> str:
    return text.paragraph(text.as_sentence(gap.reason), text.as_sentence(gap.remedy))


def _names(summary: TelemetrySummary, state: ServiceState) -> list[str]:
    return [service.name for service in summary.services if service.state == state]
