"""Writes the postmortem's action items."""

from collections.abc import Iterator

from incident_commander.core.diagnosis.findings import Defect, Diagnosis, Hypothesis
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.fault_texts import format_cause_label, get_fault_text
from incident_commander.core.texts.stored_reasons import update_stored_wording
from incident_commander.core.texts.titles import format_hypothesis_title
from incident_commander.core.times import compute_incident_times

from ..event_text import parse_closing_event
from .cause import format_missing_signals
from .markdown import escape_markdown, escape_markdown_sentence


def write_follow_up_tasks(record: IncidentRecord) -> str:
    """Return the follow-up tasks as a Markdown list.

    If a task already has an issue in the tracker, its text is left unchanged, because the task's ID is derived from
    that text.
    """
    tasks = [escape_markdown(str(each.payload["text"]), 2000) for each in record.of_kind("action_item.created")]
    return "\n".join(f"- [ ] {task}" for task in dict.fromkeys((*tasks, *_tasks(record)))) or "There are none."


def _tasks(record: IncidentRecord) -> Iterator[str]:
    end = record.latest("incident.status_changed")
    closing = parse_closing_event(end) if end else None
    closure = closing.closure if closing else ""
    if closure == "false_alarm":
        yield "Adjust the alert rule, so that it does not fire when nothing is wrong."
    diagnosis = record.diagnosis
    if diagnosis is None or closure in ("false_alarm", "duplicate"):
        return
    yield from _tasks_for_cause(diagnosis.cause, record.incident)
    if diagnosis.defect:
        yield from _prevention_task(diagnosis.defect)
    else:
        yield from _open_question_task(diagnosis, record)
    if missing := format_missing_signals(diagnosis):
        yield f"Connect {missing}, so that the next diagnosis can use them."


def _tasks_for_cause(cause: Hypothesis | None, incident: Incident) -> Iterator[str]:
    if cause is None:
        yield "Write down the root cause in this postmortem, and decide how to prevent it."
    elif usual_tasks := get_fault_text(cause.fault).follow_ups:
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


def _open_question(cause: Hypothesis) -> str:
    # The ID of a task is derived from its text, so a kind of fault keeps its words whatever the title is.
    return (
        f"why {format_hypothesis_title(cause)}"
        if cause.fault == "unknown"
        else f"what led to the {format_cause_label(cause)}"
    )
