"""Writes the postmortem's section about the root cause."""

import re
from collections.abc import Iterator

from incident_commander.core.diagnosis.findings import Defect, Diagnosis, Evidence, Hypothesis
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import (
    describe_cause_or_lead,
    describe_changed_metric,
    describe_failing_service,
    format_evidence_sentence,
    has_finding,
)
from incident_commander.core.texts.fault_texts import format_hypothesis_phrase
from incident_commander.core.texts.label_texts import describe_cause_label
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.model_texts import (
    describe_checks_agreement,
    format_safe_opinion,
    format_suggested_cause_phrase,
    list_opinion_notes,
    remove_untrusted_name,
    replace_model_texts,
)
from incident_commander.core.texts.stored_reasons import lacks_source
from incident_commander.core.texts.titles import format_diagnosis_title

from ..event_text.words import describe_label_action
from .markdown import escape_markdown, escape_markdown_sentence

_MAX_EVIDENCE = 3
"""The number of pieces of evidence that the postmortem's two pages have room for."""
_MAX_OTHER_CHANGES = 3
"""The number of other changed metrics that the postmortem's two pages have room for."""
_MAX_COMMAND_CHARACTERS = 600
"""The length of the longest command that the postmortem's two pages have room for."""
_MAX_QUOTED_CHARACTERS = 2500
"""Leaves the quotations and the missing data whole, because they were already shortened around what matters."""


def write_cause_paragraphs(record: IncidentRecord) -> tuple[str, ...]:
    """Return the agents' and the model's paragraphs about the cause, beginning with the incident's answer.

    The model's own text is omitted, because the postmortem is stored, and not every reader is allowed to see that text.
    """
    opinion = record.model_opinion
    investigation = record.standing_investigation
    if opinion is None or investigation is None:
        return write_root_cause_section(record), *_suggestion(record)
    said = escape_markdown(format_safe_opinion(opinion))
    conclusion = text.join_sentences(
        f"**{said}**" if opinion.leads else said,
        *list_opinion_notes(replace_model_texts(opinion)),
        describe_checks_agreement(opinion),
        f"The model was {escape_markdown(investigation.model, 80)}." if investigation.model else "",
        "The model's quotations were checked, but its conclusion was not.",
    )
    if opinion.leads:
        return conclusion, write_root_cause_section(record, "Result of the built-in checks")
    return write_root_cause_section(record), conclusion


def add_model_title(markdown: str, record: IncidentRecord) -> str:
    """Add the model's title wherever a postmortem states its conclusion, for a reader who may see this record."""
    if (opinion := record.model_opinion) is None or not opinion.conclusion.title:
        return markdown
    said, title = (
        escape_markdown(format_safe_opinion(opinion)),
        text.add_full_stop(escape_markdown(opinion.conclusion.title)),
    )
    return markdown.replace(said, f"The model says: {title} It {said.removeprefix('The model ')}")


def write_root_cause_section(record: IncidentRecord, label: str = "Root cause") -> str:
    """Write the section with the cause or failing service, the strongest evidence, and what else changed."""
    diagnosis = record.diagnosis
    if diagnosis is None:
        return f"{describe_stated_cause(record)} No diagnosis was made.".lstrip()
    finding = escape_markdown(describe_cause_or_lead(diagnosis))
    quotations = escape_markdown(format_evidence_sentence(diagnosis), _MAX_QUOTED_CHARACTERS)
    if cause := diagnosis.cause:
        parts = _known_cause(diagnosis, cause, f"{label}: {finding}", quotations)
    elif diagnosis.place:
        place = text.join_sentences(f"**{write_failing_service_note(record)}**", write_missing_data_note(diagnosis))
        parts = [place, text.join_sentences(finding, quotations), *map(_evidence, diagnosis.hypotheses[:1])]
    else:
        no_cause = _no_cause(diagnosis, has_metrics=bool(record.anomalies))
        parts = [
            text.join_sentences(no_cause, write_missing_data_note(diagnosis)),
            text.join_sentences(finding, quotations),
        ]
    if changed := diagnosis.also_changed[:_MAX_OTHER_CHANGES]:
        parts += [
            "What else changed:",
            "\n".join(f"- {escape_markdown(describe_changed_metric(each), 180)}" for each in changed),
        ]
    return "\n\n".join(part for part in (describe_stated_cause(record), *parts) if part)


def describe_stated_cause(record: IncidentRecord) -> str:
    """Describe the cause that a person confirmed or corrected, or return an empty string if there is no such cause."""
    if (label := record.label) is None:
        return ""
    diagnosis = record.diagnosis
    words = describe_cause_label(label)
    if label.confirms and diagnosis and diagnosis.cause and diagnosis.cause.service == label.service:
        words = format_diagnosis_title(diagnosis)
    return f"{escape_markdown(label.by, 64)} {describe_label_action(label)}: {escape_markdown(words, 200)}."


def write_failing_service_note(record: IncidentRecord) -> str:
    """Describe the failing service if the cause is unknown. Otherwise, return an empty string."""
    place = record.diagnosis.place if record.diagnosis else None
    return (
        f"{escape_markdown(describe_failing_service(place, ended=record.incident.ended_at is not None))}."
        if place
        else ""
    )


def write_missing_data_note(diagnosis: Diagnosis) -> str:
    """Say what could not be read, or return an empty string if the cause is known or nothing is missing."""
    return escape_markdown(describe_missing_data(diagnosis), _MAX_QUOTED_CHARACTERS)


def format_missing_signals(diagnosis: Diagnosis) -> str:
    signals = {text.format_signal_name(gap.signal) for gap in diagnosis.gaps} - {"impact", "details"}
    return text.join_with_and(sorted(signals, key=lambda signal: (signal != "metrics", signal)))


def _known_cause(diagnosis: Diagnosis, cause: Hypothesis, finding: str, quotations: str) -> list[str]:
    """Return the paragraphs about a cause: the verdict, the quotations, the evidence and, for a defect, its fix."""
    change = f" It began with the change {escape_markdown(cause.change, 60)}." if cause.change else ""
    kind = (
        f": {escape_markdown(format_hypothesis_phrase(cause), 120)}"
        if diagnosis.headline and cause.fault != "unknown"
        else ""
    )
    verdict = f"**{finding}**{change} The diagnosis is {diagnosis.verdict}{kind}."
    return [verdict, quotations, _evidence(cause), *(_fix(cause.defect) if cause.defect else ())]


def _no_cause(diagnosis: Diagnosis, *, has_metrics: bool) -> str:
    # Any other gap may concern a single query, while the others were answered.
    if not has_metrics and any(gap.signal == "metrics" and lacks_source(gap) for gap in diagnosis.gaps):
        result = f"the built-in checks could not {'confirm' if has_finding(diagnosis) else 'find'} the root cause"
        return f"No metrics were available during the last investigation, so {result}."
    return "The built-in checks did not find the root cause."


def _suggestion(record: IncidentRecord) -> Iterator[str]:
    """Yield the first cause that the model suggested, unless the agents confirmed a cause."""
    investigation = record.standing_investigation
    diagnosis = record.diagnosis
    if investigation and investigation.suggestions and not (diagnosis and diagnosis.verdict == "confirmed"):
        cause = remove_untrusted_name(investigation.suggestions[0])
        name = f" ({escape_markdown(investigation.model, 80)})" if investigation.model else ""
        yield (
            f"Suggested by the model{name}: {escape_markdown(format_suggested_cause_phrase(cause), 120)}. "
            "Code checked only that its quotations exist."
        )


def _evidence(suspect: Hypothesis) -> str:
    further = (each for each in suspect.evidence if not _repeats(each, suspect.defect))
    evidence = sorted(further, key=lambda each: -each.weight)[:_MAX_EVIDENCE]
    against = sorted(suspect.against, key=lambda each: each.weight)[:1]
    lines = [f"- {escape_markdown_sentence(each.what, 180)}" for each in evidence]
    return "\n".join(
        (*lines, *(f"- Evidence against it: {escape_markdown_sentence(each.what, 160)}" for each in against))
    )


def _repeats(evidence: Evidence, defect: Defect | None) -> bool:
    """Return whether a piece of evidence says only what the description of the defect has said."""
    return defect is not None and (evidence.signal in ("cluster", "account") or evidence.what == defect.what)


def _fix(defect: Defect) -> Iterator[str]:
    """Yield the suggested fix and its command.

    The command is never truncated and cannot break out of its code block.
    """
    yield f"Suggested fix: {escape_markdown_sentence(defect.fix, 300)}"
    if len(defect.command) > _MAX_COMMAND_CHARACTERS:
        yield "The command is on the incident's Evidence tab."
    elif defect.command:
        fence = "`" + max(["``", *re.findall("`+", defect.command)], key=len)
        yield f"{fence}\n{defect.command}\n{fence}"
