"""Decides what the card says about an incident. A reader who has only the link sees what the messages say."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from incident_commander.alerts.grouping.titles import MAX_TITLE_LENGTH
from incident_commander.core.alert import SEVERITIES, Alert
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.fixes.setbacks import find_current_setback, get_setback_title
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.story.obstacles import read_status_reason
from incident_commander.core.story.sentences import describe_fix, find_cause_diagnosis
from incident_commander.core.telemetry import Snapshot
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import list_quotations_beyond_alert
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.proposal_texts import describe_hidden_details
from incident_commander.incidents.collecting.snapshots import load_snapshot
from incident_commander.incidents.fixing.verification import add_missing_check_data
from incident_commander.oncall.incident_text import (
    build_page_story,
    describe_assignment,
    find_alert_text,
    find_pending_assignee,
)
from incident_commander.oncall.predictions.upcoming import UpcomingPage

from ..charts import ChartView
from ..pages.incident.plots import draw_incident_plots
from .trimming import remove_raw_labels, remove_repeated_sentences

MAX_NAMES = 3


@dataclass(frozen=True, slots=True)
class CardSummary:
    """The facts about an incident that the card shows.

    Attributes:
        symptom: The most severe alert's own summary, unless the title already says it.
        handover: Who has handed the incident over to whom and why, until it is acknowledged.
        cause: The headline of the story's cause.
        basis: Who found the cause, and any disagreement.
        fix: How far the fix is, and what blocks it.
        setback: How the fix has gone wrong and why, until somebody has acknowledged that.
        evidence: The log lines and measurements that the built-in checks quote.
        missing: What could not be read, if the cause is not known.
        needs_investigation: Whether the incident is open and neither the checks nor a model have found its cause.
        next_step: The one thing that a person should do. It is empty once nothing is left to do.
        escalation: The start of the sentence about the next page, whose time is `escalates_at`.
        approval_refusal: Whom to ask if the reader cannot approve the plan.
    """

    severity: str
    title: str
    began_at: datetime
    symptom: str
    cause: str
    handover: str
    next_step: str
    needs_approval: bool
    plot: ChartView | None
    escalation: str = ""
    escalates_at: datetime | None = None
    approval_refusal: str = ""
    basis: str = ""
    fix: str = ""
    setback: str = ""
    is_merged: bool = False
    evidence: tuple[str, ...] = ()
    missing: str = ""
    needs_investigation: bool = False


async def build_card_summary(
    database: Database,
    incident: Incident,
    upcoming: UpcomingPage | None,
    *,
    may_read: bool,
    may_quote_model: bool = False,
) -> CardSummary:
    """Return the card's facts. The plot and the names of those paged next need the right to read the incident.

    Args:
        may_quote_model: Whether the card may show a model's own title instead of a fixed sentence.
    """
    async with database.read(urgent=True) as unit:
        record = IncidentRecord(incident, await unit.ledger.of_incident(incident.id))
        firing = [each for each in await unit.alerts.of_incident(incident.id) if each.status == "firing"]
        snapshot = await load_snapshot(unit, incident.id) if may_read else Snapshot()
    summary = summary_of_record(record, firing, snapshot, may_quote_model=may_quote_model)
    if upcoming is None:
        return summary
    escalation = f"Escalates to {format_shortened_list(upcoming.names, MAX_NAMES)}" if may_read else "Escalates"
    return replace(summary, escalation=escalation, escalates_at=upcoming.at)


def summary_of_record(
    record: IncidentRecord, firing: Sequence[Alert], snapshot: Snapshot, *, may_quote_model: bool = False
) -> CardSummary:
    """Return the card's facts, except for the next escalation."""
    incident, options = record.incident, list_shown_options(record)
    story = add_missing_check_data(build_page_story(record, may_quote=may_quote_model), record)
    cause, diagnosis = story.cause, find_cause_diagnosis(record, story)
    worst_first = sorted(firing, key=lambda alert: SEVERITIES.index(alert.severity))
    title = text.format_as_one_line(incident.title, MAX_TITLE_LENGTH)
    step = "" if story.next_step.kind == "none" else story.next_step.text
    _, symptom, new_step = remove_repeated_sentences(
        (title, remove_raw_labels(find_alert_text(record, worst_first)), step)
    )
    has_own_evidence = cause.found_by not in ("model", "person")
    setback = find_current_setback(record)
    reason = read_status_reason(setback) if setback else ""
    opening = f"{get_setback_title(setback).capitalize()}." if setback else ""
    fix = describe_fix(story).removesuffix(reason).rstrip()
    return CardSummary(
        severity=incident.severity,
        title=title,
        began_at=record.began_at,
        symptom=symptom,
        cause=cause.headline,
        basis=text.join_sentences(cause.basis, cause.disagreement),
        evidence=list_quotations_beyond_alert(diagnosis) if has_own_evidence else (),
        missing="" if cause.is_known else describe_missing_data(diagnosis),
        handover=describe_assignment(record) if find_pending_assignee(record) else "",
        setback=text.join_sentences(opening, reason.removeprefix(opening).lstrip()),
        fix=text.join_sentences(fix, describe_hidden_details(options)),
        next_step=new_step or step,
        needs_approval=bool(options),
        is_merged=story.fix.state == "merged",
        needs_investigation=not story.is_over and not cause.is_known,
        plot=next(iter(draw_incident_plots(record, snapshot)), None),
    )
