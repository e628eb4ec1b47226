"""Writes the postmortem's cause, and its section about the evidence."""

import re
from collections.abc import Iterator

from incident_commander.core.diagnosis.findings import Defect, Diagnosis, Evidence, Hypothesis
from incident_commander.core.earlier_wording.reasons import lacks_source
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story, build_message_story, build_story, select_cause_events
from incident_commander.core.story.sentences import list_evidence_lines
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import (
    describe_changed_metric,
)
from incident_commander.core.texts.missing_data import is_missing_data
from incident_commander.core.texts.model_texts import (
    format_safe_opinion,
    format_suggested_cause_phrase,
    remove_untrusted_name,
)

from .markdown import escape_markdown, escape_markdown_sentence

_MAX_EVIDENCE = 3
"""The number of pieces of evidence that the postmortem's two pages have room for."""
_MAX_OTHER_CHANGES = 3
"""The number of other changed metrics that the postmortem's two pages have room for."""
_MAX_COMMAND_CHARACTERS = 600
"""The length of the longest command that the postmortem's two pages have room for."""
_MAX_QUOTED_CHARACTERS = 2500
"""Leaves the quotations and the missing data whole, because they were already shortened around what matters."""


def write_cause_sentences(story: Story) -> str:
    """State the story's cause in bold, with who found it and any disagreement."""
    others = text.join_sentences(story.cause.basis, story.cause.disagreement)
    return text.join_sentences(f"**{format_cause_headline(story)}**", escape_markdown(others, _MAX_QUOTED_CHARACTERS))


def format_cause_headline(story: Story) -> str:
    """Return the headline of the story's cause as a postmortem has it."""
    return escape_markdown(story.cause.headline, _MAX_QUOTED_CHARACTERS)


def add_model_title(markdown: str, record: IncidentRecord) -> str:
    """Put the model's own title into a postmortem, for a reader who may see this record.

    A stored postmortem has a fixed sentence instead, because not every reader is allowed to see the model's text.
    """
    if (opinion := record.model_opinion) is None:
        return markdown
    stored, shown = build_message_story(record, may_quote=False), build_story(record)
    markdown = markdown.replace(format_cause_headline(stored), format_cause_headline(shown))
    if not opinion.conclusion.title:
        return markdown
    # Postmortems from before version 0.6 state the conclusion in this sentence.
    said = escape_markdown(format_safe_opinion(opinion))
    title = text.add_full_stop(escape_markdown(opinion.conclusion.title))
    return markdown.replace(said, f"The model says: {title} {escape_markdown(format_safe_opinion(opinion, 'It'))}")


def write_root_cause_section(record: IncidentRecord, label: str = "") -> str:
    """Write the cause, followed by its evidence. If there is a label, it introduces the cause."""
    story = build_message_story(record, may_quote=False)
    cause = text.join_sentences(label and f"{label}:", write_cause_sentences(story))
    return f"{cause}\n\n{write_evidence_section(record, story)}"


def write_evidence_section(whole: IncidentRecord, story: Story) -> str:
    """Write the evidence for the story's cause, and what else changed. It does not repeat the cause."""
    record = select_cause_events(whole)
    parts = list(_describe_model_source(record, story))
    if story.cause.found_by == "person":
        reason = record.label.reason if record.label else ""
        parts.append(f"> {escape_markdown(reason, 500)}" if reason else "No reason was given for the stated cause.")
    if record.diagnosis is None:
        return "\n\n".join(parts) or "No diagnosis was made."
    if not story.cause.is_known and _lacked_metrics(record, record.diagnosis):
        parts.append("No metrics were available during the last investigation.")
    parts += (escape_markdown(line, _MAX_QUOTED_CHARACTERS) for line in list_evidence_lines(whole, story))
    if not record.rejects(record.diagnosis):
        parts += _list_findings(record.diagnosis, story)
    return "\n\n".join(filter(None, parts)) or "The built-in checks quoted no evidence."


def _list_findings(diagnosis: Diagnosis, story: Story) -> Iterator[str]:
    """Yield the strongest evidence of the built-in checks if the cause is theirs, and what else changed."""
    if story.cause.found_by in ("checks", "both") and (diagnosis.place or story.cause.is_known):
        yield from map(_evidence, diagnosis.hypotheses[:1])
        if diagnosis.defect and story.fix.state != "fixed":
            yield from _fix(diagnosis.defect)
    if changed := diagnosis.also_changed[:_MAX_OTHER_CHANGES]:
        yield "What else changed:"
        yield "\n".join(f"- {escape_markdown(describe_changed_metric(metric), 180)}" for metric in changed)


def _lacked_metrics(record: IncidentRecord, diagnosis: Diagnosis) -> bool:
    # Any other gap may concern a single query, while the others were answered.
    return not record.anomalies and any(gap.signal == "metrics" and lacks_source(gap) for gap in diagnosis.gaps)


def _describe_model_source(record: IncidentRecord, story: Story) -> Iterator[str]:
    """Yield where the model's evidence is, or else its suggestion if it reached no conclusion."""
    if (investigation := record.standing_investigation) is None:
        return
    name = f" ({escape_markdown(investigation.model, 80)})" if investigation.model else ""
    if story.cause.found_by in ("model", "both"):
        yield f"The reasoning of the model{name} and the evidence that it cited are on the incident's page."
    elif investigation.conclusion is None and investigation.suggestions and not story.cause.is_known:
        cause = format_suggested_cause_phrase(remove_untrusted_name(investigation.suggestions[0]))
        yield f"Suggested by the model{name}: {escape_markdown(cause, 120)}."


def _evidence(suspect: Hypothesis) -> str:
    further = (each for each in suspect.evidence if not _repeats(each, suspect.defect))
    evidence = sorted(further, key=lambda each: -each.weight)[:_MAX_EVIDENCE]
    against = sorted(suspect.against, key=lambda each: each.weight)[:1]
    lines = [f"- {escape_markdown_sentence(each.what, 180)}" for each in evidence]
    for objection in against:
        label = "Missing data" if is_missing_data(objection) else "Evidence against it"
        lines.append(f"- {label}: {escape_markdown_sentence(objection.what, 160)}")
    return "\n".join(lines)


def _repeats(evidence: Evidence, defect: Defect | None) -> bool:
    """Return whether a piece of evidence says only what the description of the defect has said."""
    return defect is not None and (evidence.signal in ("cluster", "account") or evidence.what == defect.what)


def _fix(defect: Defect) -> Iterator[str]:
    """Yield the suggested fix and its command.

    The command is never truncated and cannot break out of its code block.
    """
    yield f"Suggested fix: {escape_markdown_sentence(defect.fix, 300)}"
    if len(defect.command) > _MAX_COMMAND_CHARACTERS:
        yield "The command is on the incident's page."
    elif defect.command:
        fence = "`" + max(["``", *re.findall("`+", defect.command)], key=len)
        yield f"{fence}\n{defect.command}\n{fence}"
