"""Makes the summary of an incident's telemetry."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.diagnosis.telemetry_summary import Item, ServiceState, ServiceSummary, TelemetrySummary
from incident_commander.core.telemetry import Observations, Window, convert_epoch_to_utc
from incident_commander.core.utilities.grouping import deduplicate_by_key
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.llm.investigation.briefing.coverage import list_true_gaps
from incident_commander.llm.investigation.briefing.onset import estimate_incident_onset
from incident_commander.llm.investigation.briefing.overview import group_components_by_signal
from incident_commander.llm.masking import Masks

from .clues import rank_clues
from .events import build_event_items
from .facts import build_fact_items
from .links import remove_excess_links
from .logs import build_log_items, build_log_total_items
from .metrics import build_metric_items
from .texts import mask_summary_text
from .weights import ROUTINE_WEIGHT

MAX_SERVICES, MAX_CALLS = 200, 400
_MIN_BASELINE = timedelta(minutes=5)


def summarise_telemetry(
    observations: Observations, alerting: Mapping[ServiceName, datetime], diagnosis: Diagnosis | None
) -> TelemetrySummary:
    """Summarise all that was read. This takes about as long as a diagnosis, so the server runs it in a worker process.

    Args:
        alerting: The time at which each service began to alert.
        diagnosis: The diagnosis of the same incident. It affects only the order of the clues.
    """
    reading, masks = IncidentReading(observations, alerting), Masks()
    onset = estimate_incident_onset(reading)
    seen = replace(reading.telemetry, window=_window_with_data(reading.telemetry, onset))
    items = sort_summary_items(
        *build_metric_items(reading, onset, masks),
        *build_log_items(seen, onset, masks, observations=reading.observations),
        *build_log_total_items(seen.log_summaries, masks),
        *build_event_items(reading, onset, masks),
        *build_fact_items(reading, onset, masks),
    )
    services = sorted(_services(reading, items), key=_importance)[:MAX_SERVICES]
    calls = _calls(reading, services)
    gaps = (each for each in list_true_gaps(seen) if each.signal != "impact")
    return TelemetrySummary(
        window=seen.window,
        onset=onset,
        items=tuple(remove_excess_links(items)),
        clues=tuple(each.id for each in rank_clues(items, diagnosis)),
        services=tuple(services),
        calls=calls,
        assumed_calls=_select_assumed_calls(reading, calls),
        gaps=tuple(each.updated({"reason": mask_summary_text(each.reason, masks)}) for each in gaps),
        provenance=seen.provenance,
        series_read=sum(map(len, (seen.metrics, seen.discovered, seen.instances, seen.constant))),
        lines_read=len(seen.logs),
    )


def _window_with_data(seen: Observations, onset: datetime) -> Window:
    """Leave out the start of the window if nothing was recorded then, as in a system that was started recently."""
    series = (*seen.metrics, *seen.discovered, *(each.series for each in seen.alerts if each.series))
    first_samples = (convert_epoch_to_utc(float(each.timestamps[0])) for each in series if each.timestamps.size)
    first_entries = (min(each.at for each in entries) for entries in (seen.changes, seen.logs) if entries)
    first = min((onset - _MIN_BASELINE, *first_samples, *first_entries))
    return Window(start=max(seen.window.start, first), end=seen.window.end)


def sort_summary_items(*items: Item) -> tuple[Item, ...]:
    """Put the alerts' metrics first and the others in order of weight. Of items with the same ID, keep the first."""
    ranked = sorted(items, key=lambda item: (not (item.kind == "metric" and item.alert), -item.weight))
    return tuple(deduplicate_by_key(ranked, lambda item: item.id))


def _services(reading: IncidentReading, items: Sequence[Item]) -> Iterator[ServiceSummary]:
    """Yield the state of each service. An event alone does not make a service abnormal, nor does a slight change."""
    collected = group_components_by_signal(reading)
    telling = [each for each in items if each.weight >= ROUTINE_WEIGHT and each.kind != "event"]
    abnormal = {name for each in telling for name in (each.service, each.about)} | reading.alerted
    named = (name for each in items for name in (each.service, each.about))
    for name in filter(None, {*reading.names, *reading.alerted, *named}):
        read = tuple(kind for kind, having in collected.items() if name in having)
        calm: ServiceState = "normal" if read else "unread"
        yield ServiceSummary(
            name=name,
            state="abnormal" if name in abnormal else calm,
            read=read,
            is_alerting=name in reading.alerted,
            is_machine=name in reading.components.machines,
        )


def _importance(service: ServiceSummary) -> tuple[bool, bool, str]:
    return not service.is_alerting, service.state != "abnormal", service.name


def _calls(reading: IncidentReading, services: Sequence[ServiceSummary]) -> tuple[tuple[ServiceName, ServiceName], ...]:
    """Return the calls between the given services, starting with those of the first services."""
    known = {each.name for each in services}
    calls = ((each.name, callee) for each in services for callee in sorted(reading.graph.callees.get(each.name, ())))
    return tuple(call for call in calls if call[1] in known)[:MAX_CALLS]


def _select_assumed_calls(
    reading: IncidentReading, calls: Sequence[tuple[ServiceName, ServiceName]]
) -> tuple[tuple[ServiceName, ServiceName], ...]:
    inferred = reading.telemetry.topology.inferred
    assumed = {(each.service, each.value) for each in inferred if each.about == "call" and each.is_assumed}
    return tuple(call for call in calls if call in assumed or call in reading.graph.guessed)
