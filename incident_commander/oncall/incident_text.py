"""Writes a notification: what is broken, since when, who is affected, what was done, what is needed, and links."""

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from urllib.parse import quote

from incident_commander.alerts.grouping.titles import is_about
from incident_commander.core.alert import SEVERITIES, URGENT, Alert, Severity
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.event import PAGER, Event
from incident_commander.core.fixes.approval_options import ApprovalOption, list_shown_options
from incident_commander.core.fixes.attempts import list_attempts, list_received_steps
from incident_commander.core.fixes.plan import Ended
from incident_commander.core.incident import Incident
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.oncall.notification import Phase
from incident_commander.core.oncall.responders import ResponderRequest
from incident_commander.core.record import IncidentRecord, find_latest_impact, reopens_incident
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import (
    describe_cause_or_lead,
    describe_failing_service,
    format_evidence_sentence,
    has_finding,
)
from incident_commander.core.texts.fault_texts import get_fault_text
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.model_texts import (
    FIX_DECLINED,
    describe_built_in_result,
    format_opinion_and_agreement,
    format_quoted_opinion,
)
from incident_commander.core.texts.proposal_texts import (
    describe_fix_options,
    describe_hidden_details,
    describe_possible_harm,
)
from incident_commander.core.texts.wording import format_as_one_line, format_rough_duration

from .advice import MAX_SENTENCE_LENGTH, find_failed_cure, has_just_failed, suggest_next_step
from .channels.message import COMMAND, MAX_NOTE_CHARACTERS, NO_COMMAND
from .decisions.history import Condition, FiringEpisode
from .decisions.updates import ENDED, Change, determine_notified_phase

MAX_SERVICES = 6
MAX_APPROVERS = 3
MAX_LISTED_ALERTS = 100
MAX_ALERT_NAME_CHARACTERS = 120
_ALERTS_PER_LINE = 5
MAX_LINK_LENGTH = 1000
MAX_COMMAND_LENGTH = 1000
_WEB_ADDRESS = re.compile(r"https?://[^\s<>\"]+")
_LINKS = (
    ("Runbook", ("runbook_url", "runbook")),
    ("Dashboard", ("dashboard_url", "dashboard")),
    ("Panel", ("panel_url",)),
)
"""The links that a message can include, each with the alert annotations that can supply its URL."""
_STATES: dict[Phase, str] = {
    "investigating": "",
    "needs_person": "needs you",
    "needs_approval": "needs your approval",
    "acting": "being fixed",
    "fixed": "resolved",
    "over": "closed",
}
OtherAlerts = Mapping[str, Sequence[str]]
"""The names of the alerts that a message lists besides its subject, by the heading of their list."""
_CHANGES: dict[Change, str] = {
    "back": "back",
    "worse": "now worse",
    "untaken": "not acknowledged",
    "cause": "new diagnosis",
    "service": "more services affected",
    "model": "the model's conclusion",
    "unreachable": "the people on call cannot be reached",
    "more_alerts": "more alerts",
    "new_alert": "new alert",
    "already_resolved": "new alert, already resolved",
    "holder_unreachable": "new alert",
}
_OUTCOMES: dict[Ended, tuple[str, str]] = {
    "applied": ("Done", ""),
    "refused": ("Tried", ", but it failed"),
    "dry_run": ("Not run", ", dry run only"),
    "half_done": ("Done", ", partly applied"),
    "unknown": ("Done", ", outcome unknown"),
}
"""The words before and after an action, by how it ended."""
WHY_PAGED: dict[Change, str] = {
    "unreachable": (
        "You are paged because nobody on this alert's route can be reached. Check their channels afterwards.\n"
    ),
    "new_alert": "This alert joined an acknowledged, snoozed or silenced incident, so it does not escalate.\n",
    "holder_unreachable": "You are paged because the person who acknowledged this incident cannot be reached.\n",
}
"""The first line of a message to somebody who would not usually be paged for its alert."""


def format_incident_subject(
    change: Change,
    record: IncidentRecord,
    severity: Severity,
    paged_for: Condition | None = None,
    *,
    is_merged: bool = False,
    approvers: Sequence[str] = (),
) -> str:
    """Return the subject, for example `CRITICAL, needs you: HighErrorRatio on checkout`.

    Args:
        paged_for: The alert that the recipient is paged for. If the incident's title is about another alert, the
            subject describes this alert instead.
        is_merged: Whether the incident ended because all its alerts were moved to another one.
        approvers: The people who are asked for the approval, if the recipient cannot give it.
    """
    state = "waiting for an approver" if approvers else _STATES[determine_incident_phase(record)]
    if record.incident.taken_by and determine_incident_phase(record) == "needs_person":
        state = "acknowledged"
    state = "now part of another incident" if is_merged else _state_after(change, record, state)
    told = f"{severity.upper()}, {state}" if state else severity.upper()
    return f"{told}: {format_as_one_line(_other_alert(record, paged_for) or record.incident.title, 160)}"


def _state_after(change: Change, record: IncidentRecord, state: str) -> str:
    """Return the words with which a subject reports a change, given those for the incident's state."""
    if change in ("more_alerts", "new_alert", "holder_unreachable", "already_resolved"):
        asks = state if determine_incident_phase(record) == "needs_approval" else ""
        return ", ".join(filter(None, (_CHANGES[change], asks)))
    if change in ("back", "worse"):
        return ", ".join(filter(None, (_CHANGES[change], state)))
    if change == "needs_person" and has_just_failed(record):
        return "the fix failed, needs you"
    if change in ("handed_over", "assigned") and (event := _last_assignment(record)) is not None:
        return (
            f"{text.format_identifier(change)} to "
            f"{format_as_one_line(str(event.payload.get('to') or event.payload['by']), 60)}"
        )
    if change in ("cause", "service") and determine_incident_phase(record) in ENDED:
        return state
    return _CHANGES.get(change, state)


def name_other_alerts(
    incident: Incident, episodes: Sequence[FiringEpisode], paged_for: Condition | None
) -> OtherAlerts:
    """Return the names of the alerts, except for the one in the subject of the message."""
    firing: dict[str, None] = {}
    resolved: dict[str, None] = {}
    for episode in episodes:
        name, service = episode.identity
        is_subject = is_about(incident.title, name, service)
        if paged_for is not None:
            is_subject = (name, service) == (paged_for.name, paged_for.service)
        if not is_subject:
            names = resolved if episode.resolved_at else firing
            names[format_as_one_line(f"{name} on {service}" if service else name, MAX_ALERT_NAME_CHARACTERS)] = None
    groups = {"Also firing": firing, "Already resolved": resolved}
    return {heading: list(names) for heading, names in groups.items() if names}


def summarise_other_alerts(others: OtherAlerts) -> str:
    """Return sentences with as many of the names as a text or a call has room for. Firing alerts come first."""
    summary = ""
    for heading, names in others.items():
        counts = range(min(len(names), MAX_LISTED_ALERTS), 0, -1)
        longer = (f"{summary} {heading}: {format_shortened_list(names, count)}.".lstrip() for count in counts)
        summary = next((option for option in longer if len(option) <= MAX_NOTE_CHARACTERS), summary)
    return summary


def _list_other_alerts(heading: str, names: Sequence[str]) -> Iterator[str]:
    """Yield the names on several lines, because a message that is too long loses whole lines."""
    last = (min(len(names), MAX_LISTED_ALERTS) - 1) // _ALERTS_PER_LINE * _ALERTS_PER_LINE
    for start in range(0, last + 1, _ALERTS_PER_LINE):
        own = names[start:] if start == last else names[start : start + _ALERTS_PER_LINE]
        yield f"{heading}: {format_shortened_list(own, _ALERTS_PER_LINE)}"


def format_request_subject(request: ResponderRequest, incident: Incident) -> str:
    """Return the subject of a page to a responder."""
    return (
        f"{incident.severity.upper()}, {format_as_one_line(request.by, 60)} asks for help: "
        f"{format_as_one_line(incident.title, 160)}"
    )


def format_request_line(request: ResponderRequest) -> str:
    """Return the first line of a page to a responder, with the message of the person who added them."""
    added = f"{format_as_one_line(request.by, 60)} added {format_as_one_line(request.name, 60)} as a responder"
    return f"{added}: {request.message}" if request.message else f"{added}."


def format_request_note(request: ResponderRequest) -> str:
    """Return the message to a responder as a text or a call includes it, or an empty string if there is none."""
    return request.message and format_as_one_line(
        f"{format_as_one_line(request.by, 60)} says: {request.message}", MAX_NOTE_CHARACTERS
    )


def format_incident_body(
    record: IncidentRecord,
    alerts: Sequence[Alert],
    page: str,
    now: datetime,
    paged_for: Condition | None = None,
    opinion: ModelOpinion | None = None,
    approvers: Sequence[str] = (),
    *,
    cause_first: bool = False,
    for_responder: bool = False,
    other_alerts: OtherAlerts | None = None,
) -> str:
    """Return the whole message, one fact per line.

    Args:
        page: The URL of the incident's page.
        paged_for: The alert that the recipient is paged for. Its text and its links come first.
        opinion: The model's conclusion, as `prepare_opinion_for_message` returns it.
        approvers: The people who are asked for the approval, if the recipient cannot give it.
        cause_first: Whether to begin with the cause, because it is the news and a phone shows only the first lines.
        for_responder: Whether the recipient was added as a responder, and is asked to answer.
        other_alerts: The names of the urgent alerts that the subject does not mention.
    """
    cause = format_cause_lines(record, opinion)
    situation = (
        describe_assignment(record),
        find_alert_text(record, _own_first(alerts, paged_for)),
        _part_of(record, paged_for),
        _since(record, now),
        _silence(record),
        _describe_impact(record),
    )
    lines = (
        *(cause + situation if cause_first else situation + cause),
        describe_action_taken(record),
        _ending(record),
        *(() if for_responder else _warn_approver(record)),
        _answer_line(record) if for_responder else needed_line(record),
        _approvers_line(approvers),
        *_fix_lines(record),
        _withheld_detail(record),
        *(line for heading, names in (other_alerts or {}).items() for line in _list_other_alerts(heading, names)),
        f"Incident: {page}",
        *(f"{name}: {link}" for name, link in list_alert_links(alerts, paged_for)),
    )
    return "\n".join(line for line in lines if line)


def _warn_approver(record: IncidentRecord) -> Iterator[str]:
    """Yield what an approver must know first: that the model declined the agents' fix, and what a fix can harm."""
    options, opinion = list_shown_options(record), record.disagreement
    if opinion is not None and opinion.declines_fix and any(option.proposal is None for option in options):
        yield f"Warning: {FIX_DECLINED}"
    yield from describe_possible_harm(options)


def format_incident_line(
    record: IncidentRecord,
    alerts: Sequence[Alert],
    paged_for: Condition | None = None,
    opinion: ModelOpinion | None = None,
) -> str:
    """Return a one-line form of the message for use in a list. It has the alert's text and the cause."""
    parts = find_alert_text(record, _own_first(alerts, paged_for)), *format_cause_lines(record, opinion)
    return " ".join(part for part in parts if part)


def determine_incident_phase(record: IncidentRecord) -> Phase:
    """Return an incident's phase, as reported in notifications."""
    last = record.latest("action.requested", "diagnosis.made", "incident.status_changed")
    return determine_notified_phase(record.incident, is_acting=last is not None and last.kind == "action.requested")


def build_incident_url(ops: str, incident_id: str) -> str:
    """Return the URL of an incident's page."""
    return f"{ops}/incidents/{quote(incident_id, safe='')}"


def list_alert_links(alerts: Sequence[Alert], paged_for: Condition | None = None) -> Iterator[tuple[str, str]]:
    """Yield the runbook, dashboard, panel and query named by the alerts, in the order of `_own_first`."""
    alerts = _own_first(alerts, paged_for)
    for name, annotations in _LINKS:
        link = next((link for alert in alerts if (link := _find_annotation_link(alert, annotations))), "")
        if link:
            yield name, link
    query = next((link for alert in alerts if (link := _web_address(alert.generator_url))), "")
    if query:
        yield "Query", query


def _own_first(alerts: Sequence[Alert], paged_for: Condition | None) -> list[Alert]:
    """Sort alerts so that firing ones come first, then those that the reader is paged for, then the most severe."""
    own = (paged_for.name, paged_for.service) if paged_for else None
    return sorted(
        alerts,
        key=lambda alert: (
            alert.status != "firing",
            (alert.name, alert.service or "") != own,
            SEVERITIES.index(alert.severity),
        ),
    )


def _other_alert(record: IncidentRecord, condition: Condition | None) -> str:
    """Describe the alert that the reader is paged for, or return an empty string if the title already covers it."""
    if condition is None or is_about(record.incident.title, condition.name, condition.service):
        return ""
    return f"{condition.name} on {condition.service}" if condition.service else condition.name


def _part_of(record: IncidentRecord, condition: Condition | None) -> str:
    return (
        f"It is part of the incident: {format_as_one_line(record.incident.title, 160)}"
        if _other_alert(record, condition)
        else ""
    )


def find_alert_text(record: IncidentRecord, alerts: Sequence[Alert]) -> str:
    """Return the first alert's own text, unless the title already contains it."""
    alike = (alert for alert in alerts if (alert.name, alert.service) == (alerts[0].name, alerts[0].service))
    texts = (alert.annotations.get(name, "") for alert in alike for name in ("summary", "description"))
    said = next((format_as_one_line(written, 300) for written in texts if written.strip()), "")
    return "" if said.rstrip(".") in record.incident.title else said


def _since(record: IncidentRecord, now: datetime) -> str:
    began, is_over = record.began_at, determine_incident_phase(record) in ENDED
    until = (record.incident.ended_at if is_over else None) or now
    day = "" if began.date() == now.date() else f"{began:%d %b} "
    first = f" (first at {record.incident.began_at:%H:%M} UTC)" if record.reopened else ""
    lasted = format_rough_duration(max(0.0, (until - began).total_seconds()))
    alerted = f"{day}{began:%H:%M} UTC{first}"
    return f"Ended {lasted} after the alert at {alerted}" if is_over else f"For {lasted}, since {alerted}"


def _silence(record: IncidentRecord) -> str:
    silent = record.incident.no_news_since
    if silent is None or determine_incident_phase(record) in ENDED:
        return ""
    return f"The alert source has sent nothing since {silent:%H:%M} UTC, so this may be out of date."


def _describe_impact(record: IncidentRecord) -> str:
    diagnosis, felt = record.diagnosis, find_latest_impact(record.events)
    affected_services = dict.fromkeys((*record.incident.services, *(diagnosis.affected if diagnosis else ())))
    told = format_shortened_list([format_as_one_line(service, 60) for service in affected_services], MAX_SERVICES)
    customers = ""
    if felt is not None and felt.provenance.available:
        customers = f"{felt.failed_share:.1%} of customer requests fail or are too slow"
    return f"Affected: {'; '.join(part for part in (told, customers) if part)}" if told or customers else ""


def format_cause_lines(record: IncidentRecord, opinion: ModelOpinion | None) -> tuple[str, ...]:
    """Return the lines with the incident's answer, the other opinion, and any missing data."""
    if opinion is not None and opinion.leads:
        evidence = format_evidence_sentence(record.diagnosis) if record.diagnosis and opinion.found else ""
        checks = text.join_sentences(describe_checks_opinion(record, opinion), evidence)
        lines = format_quoted_opinion(opinion), checks, describe_missing_data(record.diagnosis)
    else:
        found = cause_line(record)
        lines = (
            found,
            format_opinion_and_agreement(opinion) if opinion else "",
            found and describe_missing_data(record.diagnosis),
        )
    return tuple(filter(None, lines))


def describe_checks_opinion(record: IncidentRecord, opinion: ModelOpinion) -> str:
    """Say whether the built-in checks agree with a model, and state their cause or else the failing service."""
    place = record.diagnosis.place if record.diagnosis and not opinion.found else None
    if place is None:
        return describe_built_in_result(opinion, in_full=True)
    return (
        "The built-in checks found only that "
        f"{describe_failing_service(place, ended=record.incident.ended_at is not None)}."
    )


def cause_line(record: IncidentRecord) -> str:
    """Return the title of the diagnosis, followed by its quotations."""
    return (
        text.join_sentences(summarise_cause(record), format_evidence_sentence(record.diagnosis))
        if record.diagnosis
        else ""
    )


def summarise_cause(record: IncidentRecord, *, under_heading: bool = False) -> str:
    """State the title of the diagnosis and how certain it is, without quotations.

    The result is empty if there is no diagnosis, or if the incident has ended and nothing was found.

    Args:
        under_heading: Whether to omit the words "root cause", because a heading already says them.
    """
    diagnosis = record.diagnosis
    if diagnosis is None:
        return ""
    found, is_over = describe_cause_or_lead(diagnosis), determine_incident_phase(record) in ENDED
    if diagnosis.cause:
        return found if under_heading else f"Root cause: {found}"
    if diagnosis.place:
        return text.join_sentences(f"{describe_failing_service(diagnosis.place, ended=is_over)}.", found)
    if is_over:
        return f"No cause was found. {found}" if has_finding(diagnosis) else ""
    return text.join_sentences("Not known yet." if under_heading else "The root cause is not known yet.", found)


def describe_action_taken(record: IncidentRecord) -> str:
    """Describe the action that was taken, and whether it worked."""
    phase, plan, receipt = determine_incident_phase(record), record.chosen, record.receipt
    if phase == "acting" and plan is not None:
        return f"Now running: {text.describe_plan(plan)}"
    if receipt is None:
        unknown = record.latest("action.unknown") is not None
        return "It is not known whether an action was carried out." if unknown else ""
    label, outcome = _OUTCOMES[receipt.ended]
    acted, reopened = record.of_kind("action.received")[-1], record.reopened
    failure = _describe_failure(record, acted) if receipt.applied else ""
    before = " before it came back" if reopened and acted.sequence < reopened.sequence else ""
    return f"{label}{before}: {text.describe_actions(list_received_steps(record))}{outcome}{failure}"


def _describe_failure(record: IncidentRecord, acted: Event) -> str:
    """Return a clause if the fix whose last step is `acted` has failed. An earlier fix's rollback does not count."""
    attempt = list_attempts(record)[-1]
    rollbacks = [event for event in record.of_kind("rollback.received") if event.sequence > acted.sequence]
    undone = sum(bool(event.payload["applied"]) for event in rollbacks)
    if undone == len(attempt.steps):
        return "; it did not work and was rolled back"
    if undone:
        return "; it did not work and was partly rolled back"
    return "; it did not pass its checks" if attempt.unmet else ""


def _ending(record: IncidentRecord) -> str:
    """Describe why an incident ended, for incidents that the agents did not fix."""
    return (
        f"Closed: {format_as_one_line(record.status_reason, 300)}" if determine_incident_phase(record) == "over" else ""
    )


def describe_assignment(record: IncidentRecord) -> str:
    """Describe a handover that is not acknowledged yet, or an acknowledgement for one team or in another's name."""
    if (event := _last_assignment(record)) is None:
        return ""
    actor, person = (
        format_as_one_line(str(name), 60) for name in (event.actor, event.payload.get("to") or event.payload["by"])
    )
    reason = (
        f" Reason: {text.add_full_stop(format_as_one_line(str(event.payload['reason'])))}"
        if event.payload.get("reason")
        else ""
    )
    if event.kind == "incident.handed_over":
        return f"{actor} handed this incident over to {person}, who has not acknowledged it yet.{reason}"
    is_for_team = "scope" in event.payload and not record.incident.taken_by
    if event.payload.get("assigned") and is_for_team:
        return f"{actor} has acknowledged for one team on behalf of {person}, but another team is still being paged."
    if event.payload.get("assigned") and record.incident.taken_by:
        return f"{actor} acknowledged this incident on behalf of {person}, so it will not page {person} again.{reason}"
    if is_for_team:
        return f"{person} has acknowledged for their own team, but another team is still being paged."
    return ""


def find_pending_assignee(record: IncidentRecord) -> str:
    """Return the person to whom the incident was handed over, or an empty string unless they have yet to accept it."""
    event = _last_assignment(record)
    return format_as_one_line(str(event.payload["to"]), 60) if event and event.kind == "incident.handed_over" else ""


def _last_assignment(record: IncidentRecord) -> Event | None:
    """Return the last acknowledgement, release or handover by a person since the incident was last opened."""
    since = max((each.sequence for each in record.events if reopens_incident(each)), default=0)
    events = record.of_kind("incident.taken", "incident.released", "incident.handed_over")
    own = [each for each in events if each.actor != PAGER and each.sequence > since]
    return own[-1] if own and record.incident.ended_at is None else None


def needed_line(record: IncidentRecord) -> str:
    """Return the line that says who has acknowledged the incident and what the recipient has to do."""
    taken_by = "" if determine_incident_phase(record) in ("fixed", "over") else record.incident.taken_by
    return (f"Acknowledged by {format_as_one_line(taken_by, 60)}. " if taken_by else "") + describe_next_step(record)


def _answer_line(record: IncidentRecord) -> str:
    holder = format_as_one_line(record.incident.taken_by, 60)
    working = f"{holder} is working on the incident. " if holder else ""
    return f"{working}Acknowledge this page to join as a responder. You will not take over the incident."


def _approvers_line(approvers: Sequence[str]) -> str:
    names = format_shortened_list([format_as_one_line(name, 60) for name in approvers], MAX_APPROVERS)
    return f"This needs an approver, so the request was also sent to {names}." if approvers else ""


def describe_next_step(record: IncidentRecord) -> str:
    """Return the next step for the recipient of the message."""
    phase, incident = determine_incident_phase(record), record.incident
    if phase in ("fixed", "over"):
        return "Nothing is needed from you."
    if options := list_shown_options(record):
        request, unseen = _ask_for_approval(options, incident.traits.simulated), describe_hidden_details(options)
        return f"{request.removesuffix('.')}. {unseen}" if unseen else request
    if phase != "needs_person":
        has_begun = incident.stage is not None or record.diagnosis is not None
        state = "The agents are working on it." if has_begun else "The investigation has not started yet."
        if incident.severity in URGENT and not incident.taken_by and incident.traits.staffed:
            return f"{state} Acknowledge the incident so that it is not escalated further."
        return f"{state} Nothing is needed from you yet." if has_begun else state
    return suggest_next_step(record)


def _ask_for_approval(options: Sequence[ApprovalOption], is_simulated: bool) -> str:
    expires_at = min(option.request.expires_at for option in options)
    until = f"{expires_at:%d %b %H:%M} UTC" + (", real time" if is_simulated else "")
    if len(options) > 1:
        return f"Approve one of two fixes, or deny them, by {until}. {describe_fix_options(options)}"
    return f"Approve or deny: {describe_fix_options(options)} (until {until})"


def find_defect_to_fix(record: IncidentRecord) -> Defect | None:
    """Return the defect that a person could fix, or None while an action is running or after the incident has ended."""
    is_waiting = determine_incident_phase(record) not in ("acting", *ENDED) and record.incident.ended_at is None
    return record.diagnosis.defect if record.diagnosis and is_waiting and not find_failed_cure(record) else None


def describe_manual_fix(record: IncidentRecord) -> str:
    """Return the fix for `find_defect_to_fix`, or an empty string if the next step already includes that fix."""
    fix = format_as_one_line(defect.fix, MAX_SENTENCE_LENGTH) if (defect := find_defect_to_fix(record)) else ""
    return "" if fix in describe_next_step(record) else fix


def fits_a_message(command: str) -> bool:
    """Return whether a command fits in a message as a single, complete line of code."""
    return len(command) <= MAX_COMMAND_LENGTH and command.isprintable() and "`" not in command


def _fix_lines(record: IncidentRecord) -> Iterator[str]:
    if fix := describe_manual_fix(record):
        yield f"Manual fix: {fix}"
    if (defect := find_defect_to_fix(record)) and defect.command:
        yield COMMAND + defect.command if fits_a_message(defect.command) else NO_COMMAND


def _withheld_detail(record: IncidentRecord) -> str:
    cause = record.diagnosis.cause if record.diagnosis else None
    return get_fault_text(cause.fault).withheld if cause else ""


def _find_annotation_link(alert: Alert, names: Sequence[str]) -> str:
    return next((link for name in names if (link := _web_address(alert.annotations.get(name, "")))), "")


def _web_address(written: str) -> str:
    """Return the text if it consists of a single URL, or else an empty string."""
    written = written.strip()
    return written if len(written) <= MAX_LINK_LENGTH and _WEB_ADDRESS.fullmatch(written) else ""
