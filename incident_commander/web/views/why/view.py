"""Builds the view "Why?" of an incident."""

from incident_commander.core.base import get_utc_now
from incident_commander.core.fixes.ballot import QuorumRule
from incident_commander.core.texts.stored_reasons import lacks_source
from incident_commander.core.texts.wording import describe_time_range
from incident_commander.web.views.incident.alerts import (
    AlertsView,
    build_alert_rows,
)
from incident_commander.web.views.incident.decision import (
    build_action_view,
    build_plan_rows,
    build_quorum_view,
    check_rows,
)
from incident_commander.web.views.incident.findings import (
    HypothesisRow,
    build_changed_metric_rows,
    build_gap_rows,
    build_hypothesis_rows,
    build_prediction_rows,
    build_side_note_rows,
    format_time_with_zone,
)
from incident_commander.web.views.incident.stages import build_stage_rows
from incident_commander.web.views.model.trace import build_model_trace_rows, explain_missing_model_trace
from incident_commander.web.views.ops import HintRow, OpsView, RecentChangeRow
from incident_commander.web.views.pages.address import RECORDING
from incident_commander.web.views.pages.incident.data import IncidentData


def build_why_view(data: IncidentData, rule: QuorumRule) -> OpsView:
    """Return the evidence, the model's steps and the vote."""
    record = data.record
    alerts, total = build_alert_rows(record.groupings, data.alerts), sum(data.counts.values())
    causes = _possible_causes(data)
    cited = (each for cause in causes for each in (*cause.evidence, *cause.against))
    return OpsView(
        hypotheses=causes,
        evidence_sources=tuple(dict.fromkeys((each.kind, each.source) for each in cited)),
        also_changed=build_changed_metric_rows(record),
        side_notes=build_side_note_rows(record),
        alerts=alerts,
        firing=AlertsView(more=f"{len(alerts)} of {total:,} alerts are shown." if total > len(alerts) else ""),
        predictions=build_prediction_rows(record),
        gaps=build_gap_rows(record),
        hints=tuple(HintRow(**hint.model_dump(), text=hint.text) for hint in record.hints),
        without_changes=_without_changes(data),
        changes=tuple(
            RecentChangeRow(
                reference=each.reference,
                title=f"Change to {each.service or 'an unknown service'} ({each.kind})",
                summary=each.summary[:300],
                at=describe_time_range(each.at, each.latest, format_time_with_zone).removeprefix("at "),
            )
            for each in data.snapshot.changes
        ),
        model_traces=build_model_trace_rows(record, get_utc_now(), recorded=data.name.startswith(RECORDING)),
        without_trace=explain_missing_model_trace(record),
        stages=build_stage_rows(record),
        quorum=build_quorum_view(record, rule),
        plans=build_plan_rows(record),
        action=build_action_view(record),
        checks=check_rows(record),
    )


def _possible_causes(data: IncidentData) -> tuple[HypothesisRow, ...]:
    """Return the possible causes. If there is no telemetry, omit causes whose only evidence is a firing alert."""
    found = build_hypothesis_rows(data.record, data.snapshot.cited or data.snapshot.traces)
    return tuple(row for row in found if row.leading or row.change or not data.is_blind)


def _without_changes(data: IncidentData) -> str:
    """Return the text for an empty list of changes. It says that none were found only if all could be read."""
    found = data.record.diagnosis
    if found is None:
        return "Changes are listed here after the diagnosis."
    gaps = [gap for gap in found.shown_gaps if gap.signal == "changes"]
    if not all(map(lacks_source, gaps)):
        return "Not all deployments and other changes could be read, so it is not known whether anything changed."
    if gaps:
        return "No source has reported deployments or other changes, so it is not known whether anything changed."
    if data.snapshot.all_changes:
        return "No deployments or other changes were found around the start of this incident."
    return "No deployments or other changes are stored for this incident."
