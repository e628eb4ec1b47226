"""Builds the part Evidence: the ranked causes, the alerts, the changes, the missing data and the predictions."""

from incident_commander.core.earlier_wording.reasons import lacks_source
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Change
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time

from ..incident.alerts import AlertsView, build_alert_rows
from ..incident.findings import (
    HypothesisRow,
    build_changed_metric_rows,
    build_gap_rows,
    build_hypothesis_rows,
    build_prediction_rows,
    build_side_note_rows,
)
from ..ops import HintRow, OpsView, RecentChangeRow
from ..pages.incident.data import IncidentData
from ..recording.cause_names import format_cause_heading

MAX_CHANGE_CHARACTERS = 300
"""The length of a change's summary. Investigate shows all of it."""


def build_evidence_part(data: IncidentData, diagnosed: IncidentRecord) -> OpsView:
    """Return the evidence. `diagnosed` has the events from which the story takes its cause."""
    record = data.record
    alerts, total = build_alert_rows(record.groupings, data.alerts), sum(data.counts.values())
    causes = _list_ranked_causes(data, diagnosed)
    cited = (row for cause in causes for row in (*cause.evidence, *cause.against))
    return OpsView(
        hypotheses=causes,
        evidence_sources=tuple(dict.fromkeys((row.kind, row.source) for row in cited)),
        also_changed=build_changed_metric_rows(diagnosed),
        side_notes=build_side_note_rows(diagnosed),
        alerts=alerts,
        firing=AlertsView(more=f"{len(alerts)} of {total:,} alerts are shown." if total > len(alerts) else ""),
        predictions=build_prediction_rows(record),
        gaps=build_gap_rows(diagnosed),
        hints=tuple(HintRow(**hint.model_dump(), text=hint.text) for hint in record.hints),
        without_changes=_without_changes(data),
        changes=tuple(map(_build_change_row, data.snapshot.changes)),
    )


def summarise_evidence_part(part: OpsView, alert_count: int) -> str:
    """Count what the part has, in one line."""
    counts = {"ranked cause": len(part.hypotheses), "alert": alert_count, "change": len(part.changes)}
    phrases = [text.format_count(count, noun) for noun, count in counts.items() if count]
    return ", ".join([*phrases, "missing data"] if part.gaps else phrases).capitalize()


def _list_ranked_causes(data: IncidentData, diagnosed: IncidentRecord) -> tuple[HypothesisRow, ...]:
    """Return the possible causes. If there is no telemetry, omit causes whose only evidence is a firing alert."""
    if (diagnosis := diagnosed.diagnosis) is None:
        return ()
    rows = build_hypothesis_rows(diagnosed, data.snapshot.cited or data.snapshot.traces)
    shown = []
    for row, hypothesis in zip(rows, diagnosis.hypotheses, strict=True):
        if row.leading or row.change or not data.is_blind:
            is_rival = row.rank > 1 and hypothesis.fault != "unknown"  # It gets the name that it has in the picture.
            shown.append(row.updated({"title": format_cause_heading(hypothesis, diagnosis)}) if is_rival else row)
    return tuple(shown)


def _build_change_row(change: Change) -> RecentChangeRow:
    return RecentChangeRow(
        reference=change.reference,
        title=f"Change to {change.service or 'an unknown service'} ({change.kind})",
        summary=change.summary[:MAX_CHANGE_CHARACTERS],
        at=text.describe_time_range(change.at, change.latest, format_local_time).removeprefix("at "),
    )


def _without_changes(data: IncidentData) -> str:
    """Return the text for an empty list of changes. It says that none were found only if all could be read."""
    diagnosis = data.record.diagnosis
    if diagnosis is None:
        return "Changes are listed here after the diagnosis."
    gaps = [gap for gap in diagnosis.shown_gaps if gap.signal == "changes"]
    if not all(map(lacks_source, gaps)):
        return "Not all deployments and other changes could be read, so it is not known whether anything changed."
    if gaps:
        return "No source has reported deployments or other changes, so it is not known whether anything changed."
    if data.snapshot.all_changes:
        return "No deployments or other changes were found around the start of this incident."
    return "No deployments or other changes are stored for this incident."
