"""Writes the postmortem's action items."""

from collections.abc import Iterator

from incident_commander.core.diagnosis.findings import Defect, Diagnosis
from incident_commander.core.earlier_wording.reasons import update_stored_wording
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story, StoryCause, build_message_story, select_cause_events
from incident_commander.core.texts.fault_texts import get_fault_text
from incident_commander.core.texts.label_texts import describe_service_fault
from incident_commander.core.times import compute_incident_times

from ..event_text import parse_closing_event
from .action_items import format_task_line, list_saved_items
from .markdown import escape_markdown, escape_markdown_sentence


def write_follow_up_tasks(record: IncidentRecord, story: Story | None = None) -> str:
    """Return the follow-up tasks as a Markdown list.

    If a task already has an issue in the tracker, its text is left unchanged, because the task's ID is derived from
    that text.
    """
    cause = (story or build_message_story(record, may_quote=False)).cause
    texts = [item.text for item in list_saved_items(record).values()]
    texts += (str(event.payload["text"]) for event in record.of_kind("action_item.created"))
    # Tasks that were generated for a merged incident would stay open if the merge were undone.
    generated = () if record.coded_status_reason.successor else _tasks(record, cause)
    lines = (*map(format_task_line, texts), *(f"- [ ] {task}" for task in generated))
    return "\n".join(dict.fromkeys(lines)) or "There are none."


def _tasks(record: IncidentRecord, cause: StoryCause) -> Iterator[str]:
    end = record.latest("incident.status_changed")
    closing = parse_closing_event(end) if end else None
    closure = closing.closure if closing else ""
    was_nothing_wrong = closure == "false_alarm" or (cause.is_known and cause.service is None)
    if was_nothing_wrong:
        yield "Adjust the alert rule, so that it does not fire when nothing is wrong."
    diagnosis = select_cause_events(record).diagnosis
    if was_nothing_wrong or closure == "duplicate" or (diagnosis is None and not cause.is_known):
        return
    yield from _tasks_for_cause(cause, record.incident)
    if diagnosis is None or record.rejects(diagnosis):
        return
    is_checks_cause = diagnosis.cause is not None and cause.found_by in ("checks", "both")
    if is_checks_cause and diagnosis.defect:
        yield from _prevention_task(diagnosis.defect)
    elif is_checks_cause or not cause.is_known:
        yield from _open_question_task(diagnosis, record)


def _tasks_for_cause(cause: StoryCause, incident: Incident) -> Iterator[str]:
    if cause.certainty == "likely" and incident.status == "resolved":
        # This is a task of its own, so that the others keep their text, and thus their IDs, once it is done.
        yield "Confirm or correct the cause first. It is likely, but the fix did not prove it."
    if not cause.is_known:
        yield "Write down the root cause in this postmortem, and decide how to prevent it."
    elif usual_tasks := get_fault_text(cause.fault or "unknown").follow_ups:
        yield from usual_tasks
    elif incident.status == "resolved":
        yield f"Find out {escape_markdown(_open_question(cause), 160)}, and fix it permanently."


def _prevention_task(defect: Defect) -> Iterator[str]:
    if prevention := get_fault_text(defect.fault).prevention:
        yield escape_markdown(prevention.replace("SERVICE", defect.service))


def _open_question_task(diagnosis: Diagnosis, record: IncidentRecord) -> Iterator[str]:
    question = update_stored_wording(diagnosis.next_question)
    if question and (diagnosis.cause is not None or compute_incident_times(record).handed_over_at):
        yield (
            f"Answer: {escape_markdown(question, 200)}"
            if question.endswith("?")
            else escape_markdown_sentence(question, 200)
        )


def _open_question(cause: StoryCause) -> str:
    # The ID of a task is derived from its text, so a kind of fault keeps its words whatever the title is.
    if cause.service and cause.fault and cause.fault != "unknown":
        return f"what led to the {describe_service_fault(cause.fault, cause.service)}"
    return f"why {cause.title}" if cause.found_by == "checks" else f"what led to the problem in {cause.service}"
