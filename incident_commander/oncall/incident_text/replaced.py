"""Texts that the pages print until they print the story."""

from collections.abc import Sequence

from incident_commander.core.alert import URGENT
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.event import Event
from incident_commander.core.fixes.approval_options import ApprovalOption, list_shown_options
from incident_commander.core.fixes.attempts import list_attempts, list_received_steps
from incident_commander.core.fixes.plan import Ended
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import (
    describe_cause_or_lead,
    describe_failing_service,
    format_evidence_sentence,
    has_finding,
)
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.model_texts import (
    describe_built_in_result,
    format_opinion_and_agreement,
    format_quoted_opinion,
)
from incident_commander.core.texts.proposal_texts import (
    describe_fix_options,
    describe_hidden_details,
)
from incident_commander.core.texts.wording import format_as_one_line

from ..advice import MAX_SENTENCE_LENGTH, find_failed_cure, suggest_next_step
from ..decisions.updates import ENDED
from .subject import determine_incident_phase

_OUTCOMES: dict[Ended, tuple[str, str]] = {
    "applied": ("Done", ""),
    "refused": ("Tried", ", but it failed"),
    "dry_run": ("Not run", ", dry run only"),
    "half_done": ("Done", ", partly applied"),
    "unknown": ("Done", ", outcome unknown"),
}
"""The words before and after an action, by how it ended."""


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


def needed_line(record: IncidentRecord) -> str:
    """Return the line that says who has acknowledged the incident and what the recipient has to do."""
    taken_by = "" if determine_incident_phase(record) in ("fixed", "over") else record.incident.taken_by
    return (f"Acknowledged by {format_as_one_line(taken_by, 60)}. " if taken_by else "") + describe_next_step(record)
