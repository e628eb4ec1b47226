"""Builds the header and the selected tab of an incident's page, for real, demo, recorded and backtest incidents."""

from datetime import datetime, timedelta
from typing import get_args

from incident_commander.alerts.grouping.closing import may_end_with_incident
from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.fixes.ballot import QuorumRule
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.incident import SILENCE_AFTER_CLOSE, SILENCE_AFTER_RESOLVE
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.texts import wording as text
from incident_commander.fixes.policy.known_limits import is_irreversible, is_ruled_out
from incident_commander.incidents.fixing.verification import find_start_of_missing_data
from incident_commander.incidents.people.orders import may_be_ordered
from incident_commander.web.views.incident.alerts import (
    build_alert_rule_rows,
    count_firing_alerts,
    format_day_and_time,
)
from incident_commander.web.views.incident.key_events import build_ranked_timeline
from incident_commander.web.views.incident.learning import build_cause_label_view
from incident_commander.web.views.incident.messages import build_update_rows
from incident_commander.web.views.model.suggestions import build_suggestions_view
from incident_commander.web.views.model.work import summarise_model_work
from incident_commander.web.views.ops import AboutView, OpsView
from incident_commander.web.views.trial_mode import build_withheld_page_rows
from incident_commander.web.views.why.view import build_why_view

from ..address import BACKTEST, RECORDING
from ..incident_list import build_incident_row
from ..topology import build_topology_view
from .data import IncidentData
from .fix_card import build_fix_card
from .overview import build_incident_overview, describe_symptom
from .plots import draw_incident_plots
from .remedies import Remedy, explain_missing_telemetry


def build_incident_header(data: IncidentData, now: datetime, silence: timedelta = SILENCE_AFTER_CLOSE) -> OpsView:
    """Build the header of an incident's page.

    `silence` is how long firing alerts are silenced when the incident is closed.
    """
    incident, source = data.record.incident, data.snapshot.provenance
    if source and source.kind == "live" and find_start_of_missing_data(data.record):
        source = source.updated({"kind": "recorded"})  # The plot still shows what was read before the data stopped.
    until, actions = incident.snoozed_until, _list_offered_actions(data)
    named = (prefix.removesuffix("-") for prefix in (RECORDING, BACKTEST) if data.name.startswith(prefix))
    about = AboutView(
        name=data.name,
        kind=next(named, "practice" if incident.traits.simulated else "fix" if incident.risk else "real"),
        recording=data.name.removeprefix(RECORDING),
        service=next(iter(data.services), ""),
        verdict="located" if _is_located(data.record) else incident.verdict or "",
        public=incident.public,
        is_self_test=incident.self_test is not None,
        snoozed=format_day_and_time(until) if until and until > now and data.group == "quiet" else "",
        source_kind=source.kind if source else "",
        source=source.source if source else "",
        ended=incident.ended_at is not None,
        firing=count_firing_alerts(data.counts) - data.open_declarations,
        alerts_may_end=any(may_end_with_incident(alert) for alert in data.alerts if not alert.is_declared),
        close_waits=text.format_duration(silence.total_seconds()),
        resolve_waits=text.format_duration(min(silence, SILENCE_AFTER_RESOLVE).total_seconds()),
        actions=tuple(actions),
        irreversible=tuple(name for name, is_lasting in actions.items() if is_lasting),
        symptom=describe_symptom(data),
        blind=explain_missing_telemetry(data) if data.is_blind else Remedy(),
    )
    head = build_incident_row(incident, data.group, build_story(data.record))
    return OpsView(head=head, about=about, suggestions=build_suggestions_view(data.record, now))


def build_incident_tab(data: IncidentData, tab: str, rule: QuorumRule) -> OpsView:
    """Build one tab of an incident's page, or the view "Why?"."""
    record = data.record
    match tab:
        case "now":
            story = build_story(record)
            firing, rules = build_alert_rule_rows(data.alerts, data.counts)
            return OpsView(
                overview=build_incident_overview(data, story),
                fix=build_fix_card(data, story),
                withheld=build_withheld_page_rows(record),
                label=build_cause_label_view(record),
                model_work=summarise_model_work(record, get_utc_now()),
                firing=firing,
                rules=rules,
                plots=draw_incident_plots(record, data.snapshot)[:1],
                topology=build_topology_view(record, data.snapshot.calls, data.snapshot.measured),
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


def _list_offered_actions(data: IncidentData) -> dict[str, bool]:
    """Return the actions that a person may be able to order for the incident's services or their dependencies.

    The value for each action's name says whether it is irreversible on any of these services.
    """
    live, incident = data.live, data.record.incident
    if live is None or live.executor is None:
        return {}
    called = (callee for caller, callee in data.snapshot.calls if caller in data.services)
    targets = {*data.services, *(name for _, name in incident.origins), *called} or {"any"}
    offered = {}
    for name in get_args(ActionName):
        actions = (Action(name=name, target=ServiceName(target)) for target in targets)
        possible = [] if is_ruled_out(live.policy, incident, name) else [a for a in actions if may_be_ordered(a, live)]
        if possible:
            offered[name] = any(is_irreversible(live.policy, action) for action in possible)
    return offered
