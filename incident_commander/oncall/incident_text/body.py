"""Writes the body of a notification: the story of the incident, with its evidence, warnings and links."""

from collections.abc import Iterator, Sequence
from datetime import datetime

from incident_commander.core.alert import Alert
from incident_commander.core.event import Event
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.record import IncidentRecord, find_latest_impact
from incident_commander.core.story import Story
from incident_commander.core.story.cited_evidence import describe_cited_evidence
from incident_commander.core.story.obstacles import read_status_reason
from incident_commander.core.story.sentences import (
    describe_cause,
    describe_fix,
    describe_model_words,
    describe_team,
    format_call_line,
    list_evidence_lines,
    list_update_lines,
)
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import get_fault_text
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.model_texts import (
    FIX_DECLINED,
)
from incident_commander.core.texts.proposal_texts import (
    describe_hidden_details,
    describe_possible_harm,
)
from incident_commander.core.texts.wording import format_as_one_line, format_rough_duration
from incident_commander.core.times import compute_incident_times

from ..channels.message import COMMAND, NO_COMMAND
from ..decisions.history import Condition
from ..decisions.updates import ENDED, Change
from .assignment import describe_assignment
from .links import find_alert_text, list_annotation_links, sort_own_alerts_first
from .manual_fix import describe_manual_fix, find_defect_to_fix, fits_a_message
from .other_alerts import OtherAlerts, list_other_alert_lines
from .subject import describe_other_subject, determine_incident_phase

MAX_SERVICES = 6
MAX_APPROVERS = 3
WHY_PAGED: dict[Change, str] = {
    "unreachable": (
        "You are paged because nobody on this alert's route could be reached earlier, and it has not been "
        "acknowledged. Check their channels afterwards.\n"
    ),
    "new_alert": "This alert joined an acknowledged, snoozed or silenced incident, so it does not escalate.\n",
    "forgotten": "You are paged because the acknowledgement has expired, and alerts are still firing.\n",
    "holder_unreachable": "You are paged because the person who acknowledged this incident cannot be reached.\n",
}
"""The first line of a message to somebody who would not usually be paged for its alert."""
_WHY_PAGED_FOR_DECLARATION: dict[Change, str] = WHY_PAGED | {
    "unreachable": WHY_PAGED["unreachable"].replace("this alert's", "this incident's"),
    "new_alert": "This declaration joined an acknowledged, snoozed or silenced incident, so it does not escalate.\n",
    "forgotten": "You are paged because the acknowledgement has expired, and the incident is still open.\n",
}


def explain_unusual_page(change: Change, paged_for: Condition | None) -> str:
    """Return the line that says why somebody is paged, or an empty string if that needs no explanation."""
    return (_WHY_PAGED_FOR_DECLARATION if paged_for and paged_for.is_declared else WHY_PAGED).get(change, "")


def format_incident_body(
    record: IncidentRecord,
    story: Story,
    alerts: Sequence[Alert],
    page: str,
    now: datetime,
    paged_for: Condition | None = None,
    opinion: ModelOpinion | None = None,
    approvers: Sequence[str] = (),
    *,
    reports_model: bool = False,
    for_responder: bool = False,
    other_alerts: OtherAlerts | None = None,
    setback: Event | None = None,
) -> str:
    """Return the whole message, one fact per line.

    Args:
        story: The incident's story, as `build_page_story` returns it.
        page: The URL of the incident's page.
        paged_for: The alert that the recipient is paged for. Its text and its links come first.
        opinion: The model's conclusion, as `prepare_opinion_for_message` returns it.
        approvers: The people who are asked for the approval, if the recipient cannot give it.
        reports_model: Whether the model's conclusion is the news. It then comes first, where a phone shows it.
        for_responder: Whether the recipient was added as a responder, and would only join by acknowledging.
        other_alerts: The names of the urgent alerts that the subject does not mention.
        setback: The setback of a fix that the subject reports. Its reason comes first.
    """
    cause = _list_cause_lines(record, story, opinion, reports_model=reports_model)
    situation = (
        describe_assignment(record),
        *(() if story.is_over else list_update_lines(story)),
        find_alert_text(record, sort_own_alerts_first(alerts, paged_for)),
        _part_of(record, paged_for),
        _since(record, now),
        _silence(record),
        _describe_impact(record),
    )
    news = read_status_reason(setback) if setback else ""
    lines = (
        news,
        *(cause + situation if reports_model else situation + cause),
        *story.fix.earlier,
        describe_fix(story).removesuffix(news).rstrip(),
        *(() if for_responder else _warn_approver(record, story)),
        _answer_line(story) if for_responder else _format_step_line(record, story, setback),
        _approvers_line(approvers),
        *_fix_lines(record, story),
        _withheld_detail(record),
        *(line for heading, names in (other_alerts or {}).items() for line in list_other_alert_lines(heading, names)),
        describe_team(story),
        f"Incident: {page}",
        format_call_line(story),
        *(f"{name}: {link}" for name, link in list_annotation_links(alerts, paged_for)),
    )
    return "\n".join(line for line in lines if line)


def format_incident_line(
    record: IncidentRecord,
    story: Story,
    alerts: Sequence[Alert],
    paged_for: Condition | None = None,
    opinion: ModelOpinion | None = None,
) -> str:
    """Return a one-line form of the message for use in a list. It has the alert's text and the cause."""
    has_cause_line = record.diagnosis is not None or story.cause.certainty is not None
    cause = _list_cause_lines(record, story, opinion) if has_cause_line else ()
    return text.join_sentences(find_alert_text(record, sort_own_alerts_first(alerts, paged_for)), *cause)


def _list_cause_lines(
    record: IncidentRecord, story: Story, opinion: ModelOpinion | None, *, reports_model: bool = False
) -> tuple[str, ...]:
    words = describe_model_words(story, opinion, is_news=reports_model)
    return describe_cause(story), words, describe_cited_evidence(record, story), *list_evidence_lines(record, story)


def _warn_approver(record: IncidentRecord, story: Story) -> Iterator[str]:
    """Yield what an approver must know first: that the model declined the agents' fix, and what a fix can harm."""
    options, opinion = list_shown_options(record), record.disagreement
    is_declined = opinion is not None and opinion.declines_fix and any(option.proposal is None for option in options)
    if is_declined and story.cause.disagreement != FIX_DECLINED:
        yield f"Warning: {FIX_DECLINED}"
    yield from describe_possible_harm(options)


def _format_step_line(record: IncidentRecord, story: Story, setback: Event | None) -> str:
    """Return the line that says who has acknowledged the incident and what the recipient has to do."""
    if setback and story.is_over:
        return "The incident has ended. Check the service, and reopen the incident if the problem is back."
    holder = "" if story.is_over else format_as_one_line(record.incident.taken_by, 60)
    options = list_shown_options(record)
    source = options[0].proposal.origin if len(options) == 1 and options[0].proposal else ""
    sentences = [holder and f"Acknowledged by {holder}.", source, story.next_step.text]
    if story.fix.expires_at is not None:
        clock = ", real time" if record.incident.traits.simulated else ""
        sentences.append(f"The request expires at {story.fix.expires_at:%d %b %H:%M} UTC{clock}.")
    return text.join_sentences(*sentences, describe_hidden_details(options))


def _part_of(record: IncidentRecord, condition: Condition | None) -> str:
    return (
        f"It is part of the incident: {format_as_one_line(record.incident.title, 160)}"
        if describe_other_subject(record, condition)
        else ""
    )


def _since(record: IncidentRecord, now: datetime) -> str:
    """Say since when the alerts fire. A message about the end has no duration, because that is measured afterwards."""
    began = record.began_at
    first = f" (the incident began at {record.incident.began_at:%H:%M} UTC)" if record.reopened else ""
    alerted = f"{_format_time(began, now)}{first}"
    if determine_incident_phase(record) not in ENDED:
        return f"For {format_rough_duration(max(0.0, (now - began).total_seconds()))}, since {alerted}"
    verb = "Merged" if record.coded_status_reason.successor else "Ended"
    if record.incident.silenced_until and not record.coded_status_reason.successor:
        verb = "Resolved" if record.incident.fixed_by_hand else "Closed"  # The problem may not have ended.
    ended_at = compute_incident_times(record).resolved_at or record.incident.ended_at or now
    start = "it was declared" if record.incident.is_only_declared else "the alert"
    return f"{verb} at {_format_time(ended_at, now)}, after {start} at {alerted}"


def _format_time(moment: datetime, now: datetime) -> str:
    return f"{moment:%H:%M} UTC" if moment.date() == now.date() else f"{moment:%d %b %H:%M} UTC"


def _silence(record: IncidentRecord) -> str:
    silent = record.incident.no_news_since
    if silent is None or determine_incident_phase(record) in ENDED:
        return ""
    return f"The alert source has sent nothing since {silent:%H:%M} UTC, so this may be out of date."


def _describe_impact(record: IncidentRecord) -> str:
    diagnosis, felt = record.accepted_diagnosis, find_latest_impact(record.events)
    affected_services = dict.fromkeys((*record.incident.services, *(diagnosis.affected if diagnosis else ())))
    told = format_shortened_list([format_as_one_line(service, 60) for service in affected_services], MAX_SERVICES)
    customers = ""
    if felt is not None and felt.provenance.available:
        customers = f"{felt.failed_share:.1%} of customer requests fail or are too slow"
    return f"Affected: {'; '.join(part for part in (told, customers) if part)}" if told or customers else ""


def _answer_line(story: Story) -> str:
    lead = format_as_one_line(story.team.lead, 60)
    working = f"{lead} is working on the incident. " if lead else ""
    return f"{working}Acknowledge this page to join as a responder. You will not take over the incident."


def _approvers_line(approvers: Sequence[str]) -> str:
    names = format_shortened_list([format_as_one_line(name, 60) for name in approvers], MAX_APPROVERS)
    return f"This needs an approver, so the request was also sent to {names}." if approvers else ""


def _fix_lines(record: IncidentRecord, story: Story) -> Iterator[str]:
    if (defect := find_defect_to_fix(record, story)) is None:
        return
    if fix := describe_manual_fix(defect, story):
        yield f"Manual fix: {fix}"
    if defect.command:
        yield COMMAND + defect.command if fits_a_message(defect.command) else NO_COMMAND


def _withheld_detail(record: IncidentRecord) -> str:
    cause = record.diagnosis.cause if record.diagnosis else None
    return get_fault_text(cause.fault).withheld if cause else ""
