"""Summarises an incident: what is broken, when it began, who is affected, what is being done, and the next step."""

from typing import Annotated

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import Value
from incident_commander.core.diagnosis.risk import Risk
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.llm.investigation import Conclusion, ModelInvestigation, Outcome
from incident_commander.core.llm.proposals import explain_refused_proposal, find_proposal
from incident_commander.core.record import IncidentRecord, find_latest_impact
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import has_finding, list_quotations_beyond_alert
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.model_texts import (
    WITHHELD,
    format_opinion_and_agreement,
    format_opinion_title,
    list_opinion_notes,
)
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_zone_name
from incident_commander.core.texts.stored_reasons import update_stored_wording
from incident_commander.core.texts.titles import format_capitalised_title
from incident_commander.core.times import compute_incident_times
from incident_commander.incidents.event_text import describe_ledger_event, parse_closing_event
from incident_commander.oncall.incident_text import (
    describe_action_taken,
    describe_assignment,
    describe_checks_opinion,
    describe_manual_fix,
    describe_next_step,
    determine_incident_phase,
    find_defect_to_fix,
    summarise_cause,
)
from incident_commander.web.views.incident.alerts import (
    LinkRow,
    build_alert_link_rows,
    count_firing_alerts,
    format_day_and_time,
)
from incident_commander.web.views.local_times import BY_MODEL, VERBATIM, ModelText, Verbatim

from ..address import build_incident_href
from .data import IncidentData
from .inaction import METRICS, InactionReason, explain_inaction
from .responders import describe_declarations

_WITHOUT_FIX: dict[Outcome, str] = {
    "cause": "The model proposes no fix, because no available action fits its cause.",
    "nothing_wrong": "The model proposes no fix, because it found no fault.",
    "faulty_alert": "The model proposes no fix, because no action changes an alert rule.",
    "cannot_tell": "The model proposes no fix, because it cannot tell what the cause is.",
}
_NOTHING_OFFERED = (
    "The model was offered no fix, because no available action fits both its cause and the measurements or "
    "recorded changes. Log lines alone do not justify a fix."
)
_TOO_UNSURE = "The model proposes no fix, because its confidence is low."
_NO_ACTION_ON_MODEL = "The agents took no action, because they act only on a cause that the built-in checks have found."


class AnswersView(Value):
    """The answers to the main questions about an incident, as texts. An empty answer is not shown.

    Attributes:
        declarations: Each person who declared the incident, with what they wrote.
        what: The title of the diagnosis, and how certain it is.
        quotations: The measurements or log lines that `what` rests on.
        missing: What could not be read, if the cause is not known.
        headline: The model's title, if its conclusion is the incident's answer. It is shown instead of `what`.
        model_label: Says that `headline` is the model's own text, and how confident the model is.
        model_notes: The model's summary, its simultaneous faults or broken link, and whether it continues an earlier
            conclusion.
        other_opinion: What the built-in checks say if there is a `headline`, or else the model's conclusion.
        no_model_fix: Why the model proposes no fix.
        model_step: The model's steps for a person, if it proposes no fix. They are not checked, and may contain
            commands.
        obstacle: Why the agents took no action. Its reason is empty if nothing prevented them from acting.
        fix: Instructions for fixing a cluster defect. They are omitted if `needed` already contains them.
        command: The command for that fix.
        warning: A warning that the displayed state of the incident may be misleading, with the reason.
        successor: The URL of the incident that has taken over this incident's alerts. It is empty if the alerts have
            not moved.
    """

    declarations: Annotated[tuple[str, ...], VERBATIM] = ()
    firing: Verbatim = ""
    what: str = ""
    quotations: tuple[str, ...] = ()
    missing: str = ""
    headline: ModelText = ""
    model_label: str = ""
    model_notes: Annotated[tuple[str, ...], BY_MODEL] = ()
    other_opinion: ModelText = ""
    no_model_fix: str = ""
    model_step: ModelText = ""
    began: str = ""
    affected: str = ""
    doing: str = ""
    obstacle: InactionReason = InactionReason()
    needed: str = ""
    fix: str = ""
    command: Verbatim = ""
    checked: str = ""
    warning: str = ""
    successor: str = ""
    links: tuple[LinkRow, ...] = ()


def build_answers_view(data: IncidentData) -> AnswersView:
    """Return the answers to the main questions about an incident, using the same wording as the notifications."""
    if data.record.incident.risk is not None:
        return _of_risk(data.record, data.record.incident.risk)
    record, blocked = data.record, explain_inaction(data)
    over = record.incident.ended_at is not None
    successor, defect = _successor(record), find_defect_to_fix(record)
    view = AnswersView(
        declarations=describe_declarations(data.alerts),
        firing=_firing(data),
        what=_cause(data),
        quotations=list_quotations_beyond_alert(record.diagnosis),
        missing=describe_missing_data(record.diagnosis),
        began=_began(record),
        affected=_describe_impact(data),
        doing="No action was taken." if blocked and not describe_action_taken(record) else _doing(record),
        obstacle=blocked or InactionReason(),
        needed="" if successor else _describe_next_step(data),
        fix=describe_manual_fix(record),
        command=defect.command if defect else "",
        checked=format_day_and_time(data.checked_at) if data.checked_at and not over and not data.is_blind else "",
        warning=_warning(data),
        successor=successor,
        links=build_alert_link_rows(data.alerts),
    )
    return _with_model_steps(_with_model_opinion(view, record), record)


def _of_risk(record: IncidentRecord, risk: Risk) -> AnswersView:
    status = record.incident.status
    needed = {"awaiting_approval": "Approve or deny the fix.", "escalated": risk.advice}
    return AnswersView(
        what=f"{risk.what} {risk.evidence}".rstrip(),
        began=(
            f"The risk was assessed on {format_day_and_time(risk.at)}. "
            "This page follows its fix, and is not an incident."
        ),
        affected=f"{risk.service}. No alert has reported this risk.",
        doing=_doing(record),
        needed=needed.get(status, "No action is needed."),
    )


def _firing(data: IncidentData) -> str:
    """Return the number of firing alerts and the text of the most severe alert."""
    firing = [alert for alert in data.alerts if alert.status == "firing" and not alert.is_declared]
    if not (count := count_firing_alerts(data.counts) - data.open_declarations) or not firing:
        return ""
    worst = min(firing, key=lambda alert: SEVERITIES.index(alert.severity))
    said = text.add_full_stop(text.format_as_one_line(worst.annotations.get("summary", "").strip() or worst.name, 160))
    return (
        f"1 alert is firing: {said}" if count == 1 else f"{count:,} alerts are firing. The most severe one says: {said}"
    )


def _cause(data: IncidentData) -> str:
    found = data.record.diagnosis
    if found and (cause := found.cause):
        return f"{format_capitalised_title(found)} ({text.format_probability(cause.probability)} confidence)"
    if data.is_blind and not (found and (found.place or has_finding(found))):
        return "Unknown"
    nothing_found = "No cause was found." if data.record.incident.ended_at else "Not known yet."
    return summarise_cause(data.record, under_heading=True) or nothing_found


def _with_model_opinion(view: AnswersView, record: IncidentRecord) -> AnswersView:
    if (opinion := record.model_opinion) is None:
        return view
    if not opinion.leads:
        return view.updated({"other_opinion": format_opinion_and_agreement(opinion)})
    said, caution = opinion.conclusion, "" if record.label else ", not verified"
    return view.updated(
        {
            "headline": format_opinion_title(opinion),
            "model_label": f"The model's conclusion ({said.confidence} confidence{caution})" if said.title else "",
            "model_notes": tuple(filter(None, (said.summary, *list_opinion_notes(opinion)))),
            "other_opinion": describe_checks_opinion(record, opinion),
            "quotations": view.quotations if opinion.found else (),
            "obstacle": _beside_model(view.obstacle) if opinion.faults else view.obstacle,
        }
    )


def _beside_model(found: InactionReason) -> InactionReason:
    """Reword an obstacle that says that no cause is known, because the page shows the model's cause above it."""
    is_only_about_cause = found.without_cause and found.href != METRICS
    return InactionReason(reason=_NO_ACTION_ON_MODEL, remedy=found.remedy) if is_only_about_cause else found


def _with_model_steps(view: AnswersView, record: IncidentRecord) -> AnswersView:
    """Add the model's steps for a person and the reason why it proposes no fix, while a fix is still needed."""
    standing = record.standing_investigation
    is_replaced = record.label is not None and (record.model_opinion is None or record.model_opinion.is_replaced)
    needs_fix = record.incident.ended_at is None and not is_replaced and determine_incident_phase(record) != "acting"
    if not needs_fix or standing is None or standing.conclusion is None:
        return view
    steps = standing.conclusion.check_next
    reason = _why_no_fix(record, standing, standing.conclusion)
    return view.updated({"no_model_fix": reason, "model_step": steps}) if reason else view


def _why_no_fix(record: IncidentRecord, standing: ModelInvestigation, conclusion: Conclusion) -> str:
    """Say why the model proposes no fix. The result is empty if it proposes one, or has nothing to offer instead."""
    if standing.fix is not None:
        proposal = find_proposal(standing)
        refusal = explain_refused_proposal(record, proposal) if proposal else standing.fix.withheld
        chosen = f"The model chose this fix: {text.add_full_stop(text.describe_plan(standing.fix.plan))}"
        return refusal and f"{chosen} That fix is not proposed. {text.format_clause_as_sentence(refusal)}"
    is_explained_by_checks = not standing.is_decided and bool(record.diagnosis and record.diagnosis.cause)
    is_unsure = conclusion.outcome == "cause" and conclusion.confidence == "low"
    is_readable = conclusion.explanation != WITHHELD  # Otherwise, the possible fixes were redacted too.
    if is_readable and standing.confident_faults and not standing.possible_fixes and not is_explained_by_checks:
        return _NOTHING_OFFERED
    reason = _TOO_UNSURE if is_unsure else _WITHOUT_FIX[conclusion.outcome]
    return reason if conclusion.check_next and not is_explained_by_checks else ""


def _began(record: IncidentRecord) -> str:
    moments = {each.label: each for each in compute_incident_times(record).moments()}
    started, first_sign = moments["Started"], moments.get("First sign")
    basis = "" if started.at == record.incident.began_at else f", when {started.meaning}"
    if record.incident.clock == "simulated":
        return f"{convert_to_reader_zone(started.at):%H:%M} simulated time{basis}"
    again = (
        f". It came back on {format_day_and_time(record.began_at)}"
        if record.began_at > record.incident.began_at
        else ""
    )
    if first_sign is None:
        return f"{format_day_and_time(started.at)}{basis}{again}{again and '.'}"
    is_same_day = convert_to_reader_zone(first_sign.at).date() == convert_to_reader_zone(started.at).date()
    when = (
        f"at {convert_to_reader_zone(started.at):%H:%M} {format_zone_name(started.at)}"
        if is_same_day
        else f"on {format_day_and_time(started.at)}"
    )
    return (
        f"{format_day_and_time(first_sign.at)}, when {first_sign.meaning}. "
        f"{text.format_as_label(started.meaning)} {when}{again}."
    )


def _describe_impact(data: IncidentData) -> str:
    record, found = data.record, data.record.diagnosis
    # A defect may be attributed to a node, which is no service.
    names = dict.fromkeys((*found.affected, *record.incident.services)) if found and found.defect else data.services
    felt, named = (
        find_latest_impact(record.events),
        format_shortened_list([text.format_as_one_line(service, 60) for service in names], 4),
    )
    services = f"{named}." if named else "The alerts do not identify a service."
    if felt is None or not felt.provenance.available:
        return f"{services} Customer impact is not known."
    verb = "failed or were" if record.incident.ended_at else "fail or are"
    return f"{services} {felt.failed_share:.1%} of customer requests {verb} too slow."


def _doing(record: IncidentRecord) -> str:
    incident, done = record.incident, text.add_full_stop(describe_action_taken(record))
    if incident.stage == "verify":
        fix = "the ordered action" if record.order else "their fix"
        return f"The agents are checking whether {fix} worked: {text.describe_plan(record.chosen)}."
    if incident.status == "open" and record.latest("stage.started") is None:
        return "The investigation has not started yet. More severe incidents go first."
    if incident.status == "open":
        return done or "The agents are investigating."
    if incident.status == "awaiting_approval":
        return done or _waiting_for(record)
    if incident.status == "resolved" and done:
        return f"{done} The checks passed."
    return " ".join(part for part in (done, _ending(record)) if part)


def _waiting_for(record: IncidentRecord) -> str:
    options = list_shown_options(record)
    if len(options) > 1:
        return "The agents and the model have proposed different fixes. An approver can choose one."
    if options and options[0].proposal:
        return "The model has proposed a fix, which is waiting for approval."
    return "The agents have proposed a fix and are waiting for approval."


def _ending(record: IncidentRecord) -> str:
    """Describe why the incident has its current status. If a person ended it, use the wording of the timeline."""
    changed = record.latest("incident.status_changed")
    if changed is not None and (closing := parse_closing_event(changed)):
        return (
            f"{describe_ledger_event(changed).title}. "
            f"{text.format_clause_as_sentence(text.format_as_one_line(closing.comment, 400))}"
        ).rstrip()
    if _successor(record):
        return "Its alerts were moved to another incident."
    return text.format_clause_as_sentence(text.format_as_one_line(update_stored_wording(record.status_reason), 400))


def _describe_next_step(data: IncidentData) -> str:
    incident = data.record.incident
    if incident.ended_at is None:
        return f"{describe_assignment(data.record)} {text.add_full_stop(describe_next_step(data.record))}".lstrip()
    if incident.silenced_until and count_firing_alerts(data.counts):
        return "Check that the alerts stop firing. If the problem continues, reopen the incident."
    if incident.status == "escalated":
        return "In a real incident, a person would take over."
    return "No action is needed."


def _warning(data: IncidentData) -> str:
    incident, count = data.record.incident, count_firing_alerts(data.counts)
    if incident.silenced_until and count:
        firing, they = ("1 alert is", "it is") if count == 1 else (f"{count:,} alerts are", "they are")
        return (
            f"{firing} still firing. If {they} still firing on {format_day_and_time(incident.silenced_until)}, "
            "the incident reopens and people are notified."
        )
    if incident.no_news_since and incident.ended_at is None:
        since = format_day_and_time(incident.no_news_since)
        return f"The alert source has sent nothing since {since}, so this page may be out of date."
    return ""


def _successor(record: IncidentRecord) -> str:
    successor = record.coded_status_reason.successor
    return build_incident_href(successor) if successor else ""
