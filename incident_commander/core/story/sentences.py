"""Joins the sentences of a story for messages and reports, and adds the evidence. The results are not escaped."""

from ..diagnosis.findings import Diagnosis
from ..llm.opinion import ModelOpinion
from ..oncall.notification import CALL_PREFIX
from ..record import IncidentRecord
from ..texts.diagnosis_texts import format_evidence_sentence
from ..texts.messages import format_shortened_list
from ..texts.missing_data import describe_missing_data
from ..texts.model_texts import format_opinion_phrase, list_opinion_notes
from ..texts.wording import add_full_stop, format_as_one_line, join_sentences
from .cause import select_cause_events
from .model import Story

MAX_NAMED_RESPONDERS = 8
MAX_UPDATE_CHARACTERS = 500


def describe_cause(story: Story) -> str:
    """State the cause with its certainty, who found it, and any disagreement."""
    return join_sentences(story.cause.headline, story.cause.basis, story.cause.disagreement)


def describe_fix(story: Story) -> str:
    """State how far the fix is, and why it is blocked or did not work."""
    return join_sentences(story.fix.summary, story.fix.reason)


def describe_model_words(story: Story, opinion: ModelOpinion | None, *, is_news: bool = False) -> str:
    """Return what a model says beyond the story, labelled as its words.

    Args:
        opinion: The model's conclusion, as `prepare_opinion_for_message` returns it.
        is_news: Whether the message reports this conclusion, so that it is stated even if the story tells another.
    """
    if opinion is None:
        return ""
    said = opinion.conclusion
    if story.cause.found_by in ("model", "both"):
        if story.cause.title != (said.title or format_opinion_phrase(opinion)).removesuffix("."):
            return ""  # The story tells an earlier conclusion, which a fix has confirmed.
        summary = said.summary and f"In the model's words: {add_full_stop(said.summary)}"
        return join_sentences(summary, *list_opinion_notes(opinion))
    if not is_news:
        return ""
    if said.title:
        return join_sentences(f"In the model's words: {add_full_stop(said.title)}", add_full_stop(said.summary))
    is_told = story.cause.disagreement and (opinion.disputes_cause or not opinion.faults) and not opinion.declines_fix
    return "" if is_told else f"The model's conclusion: {format_opinion_phrase(opinion)}."


def list_evidence_lines(record: IncidentRecord, story: Story) -> tuple[str, ...]:
    """Return what the built-in checks quote, and what they could not read if the cause is still uncertain."""
    diagnosis, cause = find_cause_diagnosis(record, story), story.cause
    if diagnosis is None or cause.found_by == "person":
        return ()
    if cause.found_by != "model":
        evidence = format_evidence_sentence(diagnosis)
    else:
        evidence = format_evidence_sentence(diagnosis, "Evidence from the built-in checks") if diagnosis.cause else ""
    return tuple(filter(None, (evidence, "" if cause.is_known else describe_missing_data(diagnosis))))


def find_cause_diagnosis(record: IncidentRecord, story: Story) -> Diagnosis | None:
    """Return the diagnosis that belongs to the story's cause. After a fix has worked, it is the one before the fix."""
    return (select_cause_events(record) if story.fix.state == "fixed" else record).accepted_diagnosis


def describe_team(story: Story) -> str:
    """Say who leads and who else responds. The result is empty for an incident that one person handles."""
    team = story.team
    if not (team.responders or team.next_lead or team.call or story.updates):
        return ""
    lead = f"Lead: {team.lead or 'nobody'}" + (f", handing over to {team.next_lead}" if team.next_lead else "")
    members = [f"{member.name} ({member.role})" if member.role else member.name for member in team.responders]
    return f"{lead}. Responders: {format_shortened_list(members, MAX_NAMED_RESPONDERS)}." if members else f"{lead}."


def format_call_line(story: Story) -> str:
    """Return a message's line with the link to the call, or nothing if there is none or the incident has ended."""
    return CALL_PREFIX + story.team.call if story.team.call and not story.is_over else ""


def list_update_lines(story: Story) -> list[str]:
    """Return a line for the latest internal update and one for the latest public update."""
    lines = []
    for update in story.updates:
        posted = f"{'Public update' if update.public else 'Update'} by {update.by} at {update.at:%H:%M} UTC"
        corrected = f", corrected at {update.corrected_at:%H:%M} UTC" if update.corrected_at else ""
        lines.append(f"{posted}{corrected}: {format_as_one_line(update.text, MAX_UPDATE_CHARACTERS)}")
    return lines
