"""Says how a person can fix a defect by hand."""

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.marks import has_kind
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story
from incident_commander.core.story.next_step import is_lead_under_investigation
from incident_commander.core.story.obstacles import was_overtaken
from incident_commander.core.texts.wording import format_as_one_line

from .subject import determine_incident_phase

MAX_SENTENCE_LENGTH = 500
"""The characters of a piece of advice that a message has room for."""
MAX_COMMAND_LENGTH = 1000


def find_defect_to_fix(record: IncidentRecord, story: Story) -> Defect | None:
    """Return the defect that a person could fix by hand.

    There is none while a fix is under way, after a fix has failed, if the story tells another cause, if a person
    denied the fix for it, if a tool may undo it at once, if the system has changed since the diagnosis, or while a
    model investigates a mere lead.
    """
    is_idle = not story.is_over and determine_incident_phase(record) != "acting"
    is_waiting = is_idle and story.fix.state in ("investigating", "blocked", "approve")
    diagnosis = record.accepted_diagnosis if is_waiting and not was_overtaken(record, "diagnosis.made") else None
    if diagnosis is None or (defect := diagnosis.defect) is None or is_lead_under_investigation(record, story.cause):
        return None
    is_replaced = story.cause.found_by == "person" or (story.cause.found_by == "model" and story.cause.disagreement)
    may_be_undone = has_kind(story.fix.reason if story.fix.plan else diagnosis.next_question, "drift")
    return (
        None if is_replaced or may_be_undone or (story.fix.is_rejected and _was_fix_denied(record, defect)) else defect
    )


def describe_manual_fix(defect: Defect, story: Story) -> str:
    """Return what a person should do about a defect, or an empty string if the story's next step already says it."""
    fix = format_as_one_line(defect.fix, MAX_SENTENCE_LENGTH)
    return "" if fix.removesuffix("\N{HORIZONTAL ELLIPSIS}") in story.next_step.text else fix


def fits_a_message(command: str) -> bool:
    """Return whether a command fits in a message as a single, complete line of code."""
    return len(command) <= MAX_COMMAND_LENGTH and command.isprintable() and "`" not in command


def _was_fix_denied(record: IncidentRecord, defect: Defect) -> bool:
    denied = (record.plan(answer.plan) for answer in record.approvals if answer.answer == "denied" and answer.plan)
    return any(action.target == defect.service for plan in denied if plan for action in plan.actions)
