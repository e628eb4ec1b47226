"""Provides the summary of an incident's telemetry for a viewer, also if none was stored."""

import re
from collections.abc import Iterator, Set
from datetime import datetime, timedelta
from functools import lru_cache
from urllib.parse import unquote, urlsplit

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Anomaly, Defect
from incident_commander.core.diagnosis.telemetry_summary import (
    EventItem,
    FactItem,
    Item,
    MetricItem,
    ServiceSummary,
    TelemetrySummary,
    build_summary_item_id,
)
from incident_commander.core.incident import Incident
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Gap, MetricTrace, Snapshot, Window
from incident_commander.core.texts.wording import append_time_range
from incident_commander.core.utilities.grouping import deduplicate_by_key
from incident_commander.llm.masking import Masks
from incident_commander.web.views.limited import Within

from .telemetry_access import TelemetryAccess

_MAX_CLUES = 3
_CACHED_LINKS = 512
_MARGIN = timedelta(minutes=5)
"""The time that the window includes before and after the onset, if nothing else was stored."""
_HIDDEN_REASON = "not everything could be read from the source"
_HIDDEN_REMEDY = "ask somebody who has access to all services"


def redact_telemetry_summary(summary: TelemetrySummary, incident: Incident, within: Within) -> TelemetrySummary:
    """Return the part of a summary that a reader of some services may see.

    A reader who sees the incident only because it is public gets the metrics and events of its services, without links.
    """
    access = TelemetryAccess.of(incident, within)
    if access.services is None:
        return summary
    allowed, may_read = access.services, access.includes
    others = {each.name.lower() for each in summary.services} - allowed
    items = [_without_others(each, allowed, others) for each in summary.items if may_read(each.service)]
    if access.is_guest:
        public = (each for each in items if each.kind in ("metric", "event") and each.id not in summary.queried)
        items = [each.updated({"link": "", "source": ""}) for each in public]
    shown = {each.id for each in items}
    # A reason can name any service.
    gaps = (each.updated({"reason": _HIDDEN_REASON, "remedy": _HIDDEN_REMEDY}) for each in summary.gaps)
    return summary.updated(
        {
            "items": tuple(items),
            "clues": tuple(each for each in summary.clues if each in shown),
            "queried": tuple(each for each in summary.queried if each in shown),
            "services": tuple(each for each in summary.services if may_read(each.name)),
            "calls": tuple(call for call in summary.calls if all(map(may_read, call))),
            "assumed_calls": tuple(call for call in summary.assumed_calls if all(map(may_read, call))),
            "gaps": tuple(dict.fromkeys(gaps)),
        }
    )


def _without_others(item: Item, allowed: Set[str], others: Set[str]) -> Item:
    """Remove what an item says about other services. The query in a link can name those that it must tell apart."""
    if item.link and not _names_in(item.link).isdisjoint(others):
        item = item.updated({"link": ""})
    if item.about is None or item.about.lower() in allowed:
        return item
    return item.updated({"about": None, "meaning": ""} if item.kind in ("metric", "log") else {"about": None})


@lru_cache(maxsize=_CACHED_LINKS)
def _names_in(link: str) -> frozenset[str]:
    return frozenset(re.findall(r"[\w.-]+", unquote(urlsplit(link).query).replace("\\", "").lower()))


def complete_telemetry_summary(
    stored: TelemetrySummary | None, record: IncidentRecord, snapshot: Snapshot
) -> TelemetrySummary:
    """Return the stored summary. If it is missing or partial, add what the snapshot and the diagnosis contain."""
    if stored is not None and not stored.is_partial:
        return stored
    derived = _derive_summary(record, snapshot)
    if stored is None:
        return derived
    items = {each.id: each for each in (*derived.items, *stored.items)}
    gaps: tuple[Gap, ...] = (*stored.gaps, *derived.gaps)
    return derived.updated({"items": tuple(items.values()), "queried": stored.queried, "gaps": gaps})


def _derive_summary(record: IncidentRecord, snapshot: Snapshot) -> TelemetrySummary:
    found, onset, masks = record.diagnosis, record.incident.began_at, Masks()
    events = (
        EventItem(
            id=build_summary_item_id("change", each.service, each.at.isoformat(), each.reference),
            service=each.service,
            began=each.at,
            source=each.source,
            event=each.kind,
            text=masks.mask(append_time_range(each.summary, each.at, each.latest)),
            reference=masks.mask(each.reference),
        )
        for each in snapshot.changes
    )
    causes = found.hypotheses if found else ()
    facts = (_fact(each.defect, each.probability, masks) for each in causes if each.defect)
    every: list[Item] = [*_metrics(snapshot, record.anomalies, masks), *facts, *events]
    items = deduplicate_by_key(every, lambda item: item.id)
    abnormal = [each for each in items if each.weight and not (each.kind == "metric" and each.alert)]
    return TelemetrySummary(
        window=_window(snapshot, onset),
        onset=onset,
        items=tuple(items),
        clues=tuple(each.id for each in sorted(abnormal, key=lambda each: each.kind != "fact")[:_MAX_CLUES]),
        services=tuple(_services(record, snapshot)),
        calls=snapshot.calls,
        gaps=found.shown_gaps if found else (),
        provenance=snapshot.provenance,
        is_partial=True,
    )


def _metrics(snapshot: Snapshot, anomalies: tuple[Anomaly, ...], masks: Masks) -> Iterator[MetricItem]:
    abnormal: dict[tuple[str, str], Anomaly] = {(each.service, each.metric): each for each in anomalies}

    def item(trace: MetricTrace) -> MetricItem:
        anomaly, name = abnormal.get((trace.service, trace.metric)), masks.mask(trace.metric)
        return MetricItem(
            id=build_summary_item_id("metric", trace.service, redact_text(trace.metric)),
            service=ServiceName(trace.service),
            began=anomaly.onset if anomaly else None,
            weight=anomaly.score if anomaly else 0.0,
            name=name,
            trace=trace.updated({"metric": name}),
        )

    if alert := snapshot.alert:
        yield item(alert.trace).updated(
            {
                "id": build_summary_item_id("alert", alert.key),
                "alert": masks.mask(alert.name),
                "threshold": alert.threshold,
            }
        )
    yield from map(item, (*snapshot.traces, *snapshot.cited))


def _fact(defect: Defect, weight: float, masks: Masks) -> FactItem:
    fact = FactItem(
        id=build_summary_item_id("defect", defect.service, defect.check, defect.object),
        service=defect.service,
        began=defect.since,
        weight=weight,
        origin="cluster",
        text=masks.mask(defect.what),
    )
    if defect.host:
        return fact.updated({"origin": "host"})
    return fact.updated({"origin": "account"}) if defect.account else fact


def _services(record: IncidentRecord, snapshot: Snapshot) -> Iterator[ServiceSummary]:
    abnormal = {each.service for each in record.anomalies}
    called = (name for call in snapshot.calls for name in call)
    for name in dict.fromkeys((*record.incident.services, *sorted(abnormal), *called)):
        service = ServiceSummary(name=name, state="unread", is_alerting=name in record.incident.services)
        if name in abnormal or name in snapshot.measured:
            service = service.updated({"state": "abnormal" if name in abnormal else "normal", "read": ("metrics",)})
        yield service


def _window(snapshot: Snapshot, onset: datetime) -> Window:
    """Return the time that the snapshot covers. Its plots may have been extended since its window was read."""
    traces = (*snapshot.traces, *snapshot.cited, *([snapshot.alert.trace] if snapshot.alert else ()))
    times = [snapshot.window.start, snapshot.window.end] if snapshot.window else []
    for each in traces:
        times += each.start, each.start + timedelta(seconds=each.interval_seconds * (len(each.values) - 1))
    times = times or [onset - _MARGIN, onset + _MARGIN]
    return Window(start=min(times), end=max(times))
