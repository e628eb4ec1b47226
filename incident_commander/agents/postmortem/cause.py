"""Writes the postmortem's section about the root cause."""

import re
from collections.abc import Iterator

from ...domain.findings import Defect, Diagnosis, Hypothesis
from ...domain.record import IncidentRecord
from ...domain.texts import wording as text
from ...domain.texts.diagnosis_texts import changed_text, finding_statement, place_text
from ...domain.texts.fault_texts import hypothesis_phrase
from ...domain.texts.model_texts import opinion_text, suggested_phrase, without_untrusted_name
from ...domain.texts.stored_reasons import lacks_source
from ..event_text.words import label_words
from .markdown import plain, plain_sentence

_MAX_EVIDENCE = 3
"""The number of pieces of evidence that the postmortem's two pages have room for."""
_MAX_OTHER_CHANGES = 3
"""The number of other changed metrics that the postmortem's two pages have room for."""
_MAX_COMMAND_CHARACTERS = 600
"""The length of the longest command that the postmortem's two pages have room for."""


def cause_paragraphs(record: IncidentRecord) -> tuple[str, ...]:
    """Return the agents' and the model's paragraphs about the cause. The model's is first if the agents found none.

    The model's explanation and quotations are omitted, because not every reader is allowed to see them.
    """
    opinion = record.model_opinion
    investigation = record.standing_investigation
    if opinion is None or investigation is None:
        return root_cause(record), *_suggestion(record)
    name = f"The model was {plain(investigation.model, 80)}. " if investigation.model else ""
    conclusion = f"**{plain(opinion_text(opinion))}** {name}Its quotations were checked, but its conclusion was not."
    return (root_cause(record), conclusion) if opinion.disagrees else (conclusion, root_cause(record))


def root_cause(record: IncidentRecord) -> str:
    """Write the section with the cause or failing service, the strongest evidence, and what else changed."""
    diagnosis = record.diagnosis
    if diagnosis is None:
        return f"{stated_cause(record)} No diagnosis was made.".lstrip()
    finding = text.full_stop(plain(finding_statement(diagnosis), 550))
    if diagnosis.cause:
        parts = _known_cause(diagnosis, diagnosis.cause, finding)
    elif diagnosis.place:
        parts = [
            f"**{failing_place(record)}**{_missing_data_note(diagnosis)}",
            finding,
            *map(_evidence, diagnosis.hypotheses[:1]),
        ]
    else:
        parts = [_no_cause(diagnosis, has_metrics=bool(record.anomalies)), finding]
    if changed := diagnosis.also_changed[:_MAX_OTHER_CHANGES]:
        parts += ["What else changed:", "\n".join(f"- {plain(changed_text(each), 180)}" for each in changed)]
    return "\n\n".join(part for part in (stated_cause(record), *parts) if part)


def stated_cause(record: IncidentRecord) -> str:
    """Describe the cause that a person confirmed or corrected, or return an empty string if there is no such cause."""
    if (label := record.label) is None:
        return ""
    verb = "confirmed" if label.confirms else "corrected"
    return f"{plain(label.by, 64)} {verb} the cause: {plain(label_words(label), 200)}."


def failing_place(record: IncidentRecord) -> str:
    """Describe the failing service if the cause is unknown. Otherwise, return an empty string."""
    place = record.diagnosis.place if record.diagnosis else None
    return f"{plain(place_text(place, ended=record.incident.ended_at is not None))}." if place else ""


def plain_cause(cause: Hypothesis) -> str:
    return plain(hypothesis_phrase(cause), 120)


def missing_signals(diagnosis: Diagnosis) -> str:
    signals = {text.signal_word(gap.signal) for gap in diagnosis.gaps} - {"impact", "details"}
    return text.listed(sorted(signals, key=lambda signal: (signal != "metrics", signal)))


def _known_cause(diagnosis: Diagnosis, cause: Hypothesis, finding: str) -> list[str]:
    """Return the paragraphs about a cause: the verdict, the evidence and, for a defect, its description and fix."""
    change = f" It began with the change {plain(cause.change, 60)}." if cause.change else ""
    kind = f": {plain_cause(cause)}" if diagnosis.headline and cause.fault != "unknown" else ""
    verdict = f"**Root cause: {finding}**{change} The diagnosis is {diagnosis.verdict}{kind}."
    if not cause.defect:
        return [verdict, _evidence(cause)]
    description = plain_sentence(cause.defect.what, 500) if diagnosis.headline else ""
    return [verdict, description, _evidence(cause), *_fix(cause.defect)]


def _no_cause(diagnosis: Diagnosis, *, has_metrics: bool) -> str:
    # Any other gap may concern a single query, while the others were answered.
    if not has_metrics and any(gap.signal == "metrics" and lacks_source(gap) for gap in diagnosis.gaps):
        result = f"the agents could not {'confirm' if finding_statement(diagnosis) else 'find'} the root cause"
        return f"No metrics were available during the last investigation, so {result}."
    return f"The agents did not find the root cause.{_missing_data_note(diagnosis, 'They')}"


def _suggestion(record: IncidentRecord) -> Iterator[str]:
    """Yield the first cause that the model suggested, unless the agents confirmed a cause."""
    investigation = record.standing_investigation
    diagnosis = record.diagnosis
    if investigation and investigation.suggestions and not (diagnosis and diagnosis.verdict == "confirmed"):
        cause = without_untrusted_name(investigation.suggestions[0])
        name = f" ({plain(investigation.model, 80)})" if investigation.model else ""
        yield (
            f"Suggested by the model{name}: {plain(suggested_phrase(cause), 120)}. "
            "Code checked only that its quotations exist."
        )


def _evidence(suspect: Hypothesis) -> str:
    further = (each for each in suspect.evidence if suspect.defect is None or each.signal not in ("cluster", "account"))
    evidence = sorted(further, key=lambda each: -each.weight)[:_MAX_EVIDENCE]
    against = sorted(suspect.against, key=lambda each: each.weight)[:1]
    lines = [f"- {plain_sentence(each.what, 180)}" for each in evidence]
    return "\n".join((*lines, *(f"- Evidence against it: {plain_sentence(each.what, 160)}" for each in against)))


def _fix(defect: Defect) -> Iterator[str]:
    """Yield the suggested fix and its command.

    The command is never truncated and cannot break out of its code block.
    """
    yield f"Suggested fix: {plain_sentence(defect.fix, 300)}"
    if len(defect.command) > _MAX_COMMAND_CHARACTERS:
        yield "The command is on the incident's Evidence tab."
    elif defect.command:
        fence = "`" + max(["``", *re.findall("`+", defect.command)], key=len)
        yield f"{fence}\n{defect.command}\n{fence}"


def _missing_data_note(diagnosis: Diagnosis, who: str = "The agents") -> str:
    missing = missing_signals(diagnosis)
    return f" {who} had no data, or only partial data, on {missing}." if missing else ""
