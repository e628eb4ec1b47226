"""Builds the header and the selected tab of an incident's page, for real, demo, recorded and backtest incidents."""

from datetime import datetime, timedelta
from typing import get_args

from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.ballot import QuorumRule
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.incident import SILENCE_AFTER_CLOSE, SILENCE_AFTER_RESOLVE
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.missing_data import describe_missing_data, describe_telemetry_gaps
from incident_commander.incidents.people.orders import may_be_ordered
from incident_commander.web.views.incident.alerts import (
    build_alert_rule_rows,
    count_firing_alerts,
    format_day_and_time,
)
from incident_commander.web.views.incident.decision import (
    build_update_rows,
)
from incident_commander.web.views.incident.findings import (
    DefectRow,
    EvidenceRow,
    PredictionRow,
    build_changed_metric_rows,
    build_hypothesis_rows,
    build_prediction_rows,
)
from incident_commander.web.views.incident.key_events import build_ranked_timeline
from incident_commander.web.views.incident.learning import build_cause_label_view
from incident_commander.web.views.incident.timeline import TimelineRow, build_timeline_rows
from incident_commander.web.views.model.suggestions import build_suggestions_view
from incident_commander.web.views.model.work import summarise_model_work
from incident_commander.web.views.ops import AboutView, OpsView
from incident_commander.web.views.trial_mode import build_withheld_page_rows
from incident_commander.web.views.why.view import build_why_view

from ..address import BACKTEST, RECORDING
from ..incident_list import build_incident_row
from ..topology import build_topology_view
from .data import IncidentData
from .inaction import InactionReason, explain_missing_telemetry
from .now import build_answers_view
from .plots import draw_incident_plots

_MAX_SHOWN_EVENTS, _MAX_CHANGED_METRICS = 5, 3
"""The number of events and changed metrics that the Now tab shows. Other tabs show all of them."""
_SEE_QUOTATION = "See the finding that is quoted under Root cause."


def build_incident_header(data: IncidentData, now: datetime, silence: timedelta = SILENCE_AFTER_CLOSE) -> OpsView:
    """Build the header of an incident's page.

    `silence` is how long firing alerts are silenced when the incident is closed.
    """
    incident, source = data.record.incident, data.snapshot.provenance
    until = incident.snoozed_until
    named = (prefix.removesuffix("-") for prefix in (RECORDING, BACKTEST) if data.name.startswith(prefix))
    about = AboutView(
        name=data.name,
        kind=next(named, "practice" if incident.traits.simulated else "fix" if incident.risk else "real"),
        recording=data.name.removeprefix(RECORDING),
        service=next(iter(data.services), ""),
        verdict="located" if _is_located(data.record) else incident.verdict or "",
        public=incident.public,
        snoozed=format_day_and_time(until) if until and until > now and data.group == "quiet" else "",
        source_kind=source.kind if source else "",
        source=source.source if source else "",
        ended=incident.ended_at is not None,
        firing=count_firing_alerts(data.counts) - data.open_declarations,
        close_waits=text.format_duration(silence.total_seconds()),
        resolve_waits=text.format_duration(min(silence, SILENCE_AFTER_RESOLVE).total_seconds()),
        actions=_list_offered_actions(data),
        blind=explain_missing_telemetry(data) if data.is_blind else InactionReason(),
    )
    head = build_incident_row(incident, data.group, data.record.events)
    return OpsView(head=head, about=about, suggestions=build_suggestions_view(data.record, now))


def build_incident_tab(data: IncidentData, tab: str, rule: QuorumRule) -> OpsView:
    record, found = data.record, data.record.diagnosis
    match tab:
        case "now":
            lead = [row for row in build_hypothesis_rows(record)[:1] if row.leading or _is_located(record)]
            firing, rules = build_alert_rule_rows(data.alerts, data.counts)
            defect = found.defect if found else None
            return OpsView(
                answers=build_answers_view(data),
                withheld=build_withheld_page_rows(record),
                label=build_cause_label_view(record),
                model_work=summarise_model_work(record, get_utc_now()),
                firing=firing,
                rules=rules,
                plots=draw_incident_plots(record, data.snapshot),
                topology=build_topology_view(record, data.snapshot.calls, data.snapshot.measured),
                hypotheses=tuple(
                    row.updated(
                        {
                            "evidence": _select_strongest_evidence(row.evidence, defect),
                            "against": row.against[:2],
                            "defect": DefectRow(),
                        }
                    )
                    for row in lead
                ),
                predictions=() if record.incident.ended_at else _still_ahead(data)[:2],
                also_changed=build_changed_metric_rows(record)[:_MAX_CHANGED_METRICS],
                unseen=_unseen(record),
                timeline=_latest(record),
            )
        case "why":
            return build_why_view(data, rule)
        case "timeline":
            return OpsView(
                timeline=build_ranked_timeline(record, data.snapshot.changes), updates=build_update_rows(record)
            )
        case _:
            return OpsView()


def _is_located(record: IncidentRecord) -> bool:
    return record.diagnosis is not None and record.diagnosis.place is not None


def _list_offered_actions(data: IncidentData) -> tuple[str, ...]:
    """Return the actions that are configured for one of the incident's services, or for their dependencies."""
    if data.live is None or data.live.executor is None:
        return ()
    called = (callee for caller, callee in data.snapshot.calls if caller in data.services)
    originals = (name for _, name in data.record.incident.origins)
    targets, live = {*data.services, *originals, *called} or {"any"}, data.live
    actions = (Action(name=name, target=ServiceName(target)) for name in get_args(ActionName) for target in targets)
    return tuple(dict.fromkeys(action.name for action in actions if may_be_ordered(action, live)))


def _unseen(record: IncidentRecord) -> str:
    """Return the missing data for the Key evidence panel, unless the summary of the Now tab already states it."""
    if describe_missing_data(record.diagnosis):
        return ""
    return describe_telemetry_gaps(record.diagnosis.shown_gaps if record.diagnosis else ()) or "No data is missing."


def _still_ahead(data: IncidentData) -> tuple[PredictionRow, ...]:
    """Return the predictions that were not yet due at the last check.

    Predictions can become overdue because they are not recomputed when a check finds no change.
    """
    rows = zip(data.record.predictions, build_prediction_rows(data.record), strict=True)
    return tuple(row for prediction, row in rows if data.checked_at is None or prediction.by >= data.checked_at)


def _select_strongest_evidence(evidence: tuple[EvidenceRow, ...], defect: Defect | None) -> tuple[EvidenceRow, ...]:
    """Return the strongest piece of evidence from each kind of telemetry.

    Evidence that only repeats the description of the defect is replaced by a reference to that description.
    """
    strongest = {row.signal: row for row in reversed(evidence)}
    return tuple(
        row.updated({"what": _SEE_QUOTATION}) if defect and row.what == defect.what else row
        for row in evidence
        if row is strongest[row.signal]
    )


def _latest(record: IncidentRecord) -> tuple[TimelineRow, ...]:
    """Return the latest important events. Findings that later investigations repeat are shown only once."""
    found: dict[str, TimelineRow] = {}
    for row in build_timeline_rows(record):
        if row.tone not in ("quiet", "plain") and row.kind not in ("round.opened", "quorum.failed"):
            detail = "" if row.kind == "diagnosis.made" else row.detail  # the summary already has it
            found.setdefault(row.title + detail, row.updated({"detail": detail}))
    return tuple(found.values())[:_MAX_SHOWN_EVENTS]
