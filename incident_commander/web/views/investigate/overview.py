"""Says in one line each what was abnormal, what was normal, and what could not be read."""

from collections import Counter
from collections.abc import Mapping, Sequence

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.telemetry_summary import Item, ServiceState, TelemetrySummary
from incident_commander.core.earlier_wording.reasons import lacks_source
from incident_commander.core.telemetry import Gap
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.missing_data import partition_gaps
from incident_commander.incidents.summaries.content.weights import ROUTINE_WEIGHT

from ..pages.incident.telemetry_access import TelemetryAccess
from .filtering import has_changed
from .service_states import ShownState

_MAX_NAMES = 4
_MAX_REASON_CHARACTERS = 140
_MAX_GAPS = 20
_NOUNS = {"metric": "metric", "log": "log pattern", "fact": "finding"}


class OverviewView(Value):
    """The three lines at the top of the Investigate tab.

    Attributes:
        has_healthy: Whether any service is known to be healthy.
        has_failures: Whether a source failed, as opposed to not being connected.
        gaps: The reason and the remedy for each thing that could not be read, beginning with the failures.
    """

    abnormal: str = ""
    normal: str = ""
    unread: str = ""
    has_healthy: bool = False
    has_failures: bool = False
    gaps: tuple[str, ...] = ()


def build_telemetry_overview(
    summary: TelemetrySummary, access: TelemetryAccess, states: Mapping[str, ShownState]
) -> OverviewView:
    """Summarise the telemetry of the whole incident. The filters do not change the result."""
    failed, unconnected = partition_gaps(summary.gaps)
    return OverviewView(
        abnormal=_abnormal(summary, access),
        normal=_normal(states, access),
        unread=_unread(summary, failed, unconnected),
        has_healthy="normal" in states.values(),
        has_failures=bool(failed),
        gaps=tuple(dict.fromkeys(map(_explain_gap, (*failed, *unconnected))))[:_MAX_GAPS],
    )


def explain_unread_signal(summary: TelemetrySummary, signal: str) -> str:
    """Return a sentence if a kind of telemetry was not read completely, or else an empty string."""
    gaps = [gap for gap in summary.gaps if gap.signal == signal]
    if failure := next((gap for gap in gaps if not lacks_source(gap)), None):
        return (
            f"Not all {signal} could be read: "
            f"{text.add_full_stop(text.format_as_one_line(failure.reason, _MAX_REASON_CHARACTERS))}"
        )
    return f"No source of {signal} is connected." if gaps else ""


def abbreviate_name_list(names: Sequence[str]) -> str:
    """List the first few names, and count the others."""
    if len(names) <= _MAX_NAMES:
        return text.join_with_and(names)
    return text.join_with_and([*names[: _MAX_NAMES - 1], f"{len(names) - _MAX_NAMES + 1} more"])


def _abnormal(summary: TelemetrySummary, access: TelemetryAccess) -> str:
    """Count the changed rows of the lanes below the alerts, and name the services with the clear changes."""
    rows = (item for item in summary.items if item.kind in _NOUNS and not (item.kind == "metric" and item.alert))
    changed = list(filter(has_changed, rows))
    counts = Counter[str](item.kind for item in changed)
    found = text.join_with_and([text.format_count(counts[kind], noun) for kind, noun in _NOUNS.items() if counts[kind]])
    clear = [item for item in changed if item.weight >= ROUTINE_WEIGHT]
    if not clear:
        slight = f"There are slight changes in {found}." if found else ""
        return text.join_sentences(_without_clear_changes(summary, access), slight)
    services = _services_of(clear)
    if not services:
        return f"{found}."
    if set(_services_of(changed)) == set(services):
        return f"{found} in {abbreviate_name_list(services)}."
    return f"{found}, with the clearest changes in {abbreviate_name_list(services)}."


def _services_of(items: Sequence[Item]) -> list[str]:
    return list(dict.fromkeys(name for item in items for name in (item.service, item.about) if name))


def _without_clear_changes(summary: TelemetrySummary, access: TelemetryAccess) -> str:
    alerts = (item.service for item in summary.items if item.kind == "metric" and item.alert and item.service)
    alerting = [service.name for service in summary.services if service.is_alerting] or list(dict.fromkeys(alerts))
    is_partial = access.is_limited or access.logs is not None
    if alerting:
        others = "nothing else that you have access to" if is_partial else "no other metric or log pattern"
        return f"A problem was reported for {abbreviate_name_list(alerting)}, but {others} stands out."
    if services := abbreviate_name_list(_names(summary, "abnormal")):
        shown = "nothing that you have access to" if is_partial else "no stored metric or log pattern"
        return f"Something is abnormal in {services}, but {shown} shows it."
    if is_partial:
        return "Nothing stands out in the telemetry that you have access to."
    if not any(service.read for service in summary.services):
        return "Not known, because no service's telemetry was read."
    return "Nothing stands out in the telemetry that could be read."


def _normal(states: Mapping[str, ShownState], access: TelemetryAccess) -> str:
    if normal := [name for name, state in states.items() if state in ("normal", "partly_read")]:
        return f"Nothing stands out in what was read from {abbreviate_name_list(normal)}."
    if access.is_limited:
        return "No service that you can see is known to be healthy."
    return "No service is known to be healthy."


def _unread(summary: TelemetrySummary, failed: Sequence[Gap], unconnected: Sequence[Gap]) -> str:
    sentences = []
    if failed:
        reason = text.format_as_one_line(failed[0].reason, _MAX_REASON_CHARACTERS).removesuffix(".")
        others = len({gap.reason for gap in failed}) - 1
        more = f" (and {text.format_count(others, 'other failure')})" if others else ""
        sentences.append(text.format_clause_as_sentence(reason + more))
    if names := _names(summary, "unread"):
        sentences.append(f"No telemetry from {abbreviate_name_list(names)}.")
    # Calls can also be learned from logs and configuration. If the map shows some, the topology is not missing.
    missing = (gap.signal for gap in unconnected if gap.signal != "topology" or not summary.calls)
    signals = list(dict.fromkeys(map(text.format_signal_name, missing)))
    # Hosts, clusters and alerts report a few metrics themselves.
    if "metrics" in signals and any(item.kind == "metric" for item in summary.items):
        signals.remove("metrics")
        sentences.append("To see more metrics, connect a source such as Prometheus or CloudWatch.")
    if signals:
        sentences.append(f"No source is connected for {text.join_with_and(signals)}.")
    return text.join_sentences(*sentences) or "No source reported a failure."


def _explain_gap(gap: Gap) -> str:
    return text.join_sentences(text.format_clause_as_sentence(gap.reason), text.format_clause_as_sentence(gap.remedy))


def _names(summary: TelemetrySummary, state: ServiceState) -> list[str]:
    return [service.name for service in summary.services if service.state == state]
