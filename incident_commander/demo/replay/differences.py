"""Compares two recordings of the same run: their findings, actions and answers, but not their durations."""

from collections.abc import Iterator, Sequence

from incident_commander.core.base import Value
from incident_commander.core.llm.investigation import ModelInvestigation, SuggestedCause
from incident_commander.core.llm.requests import AiAnswers, Knowledge, Passage, Suspicion
from incident_commander.core.llm.usage import ReasoningTask, Usage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text

from .recording import Recording

NOTHING = "nothing"


class RecordingDifference(Value):
    """One difference between two recordings, with a description of each version."""

    what: str
    before: str
    after: str


def compare_recordings(before: Recording, after: Recording) -> tuple[RecordingDifference, ...]:
    """Return the differences between two recordings, in the order of the response's stages."""
    then, now = dict(_said(before)), dict(_said(after))
    return tuple(
        RecordingDifference(what=what, before=then.get(what, NOTHING), after=now.get(what, NOTHING))
        for what in dict.fromkeys((*then, *now))
        if then.get(what, NOTHING) != now.get(what, NOTHING)
    )


def _said(recording: Recording) -> Iterator[tuple[str, str]]:
    record = recording.record
    yield "status", recording.report.status
    if record is None:
        return
    yield "reason for the status", record.status_reason
    found = record.diagnosis
    if found is not None:
        yield "verdict", found.verdict
        for place, each in enumerate(found.hypotheses, 1):
            yield (
                f"cause {place}",
                f"{text.format_identifier(each.fault)} of {each.service}, {text.format_probability(each.probability)}",
            )
            for number, evidence in enumerate((*each.evidence, *each.against), 1):
                yield f"cause {place}, evidence {number}", evidence.what
        yield "next step", found.next_question
    yield "plan", text.describe_plan(record.chosen) if record.chosen else NOTHING
    yield from _votes(record)
    yield from _answers(record.ai_answers)
    for investigation in record.model_investigations:
        yield from _list_model_conclusions(investigation)


def _votes(record: IncidentRecord) -> Iterator[tuple[str, str]]:
    for signed in record.all_ballots:
        ballot = signed.ballot
        plan = record.plan(ballot.judgement.choice) if ballot.judgement.choice else None
        yield f"vote of {ballot.voter}, round {ballot.round}", text.describe_plan(plan) if plan else "abstained"


def _answers(ai_answers: AiAnswers) -> Iterator[tuple[str, str]]:
    """Yield the answer to each AI request, and the service that gave it."""
    told: tuple[tuple[str, ReasoningTask, str, str], ...] = (
        ("severity", "classify", "detection", ai_answers.severity.severity if ai_answers.severity else ""),
        ("kind of trouble", "match", "prediction", (ai_answers.pattern.category or "") if ai_answers.pattern else ""),
        ("suspected", "analyse", "diagnosis", _causes(ai_answers.analysis.suspicions) if ai_answers.analysis else ""),
        (
            "investigated",
            "investigate",
            "diagnosis",
            _causes(ai_answers.investigation.suspicions) if ai_answers.investigation else "",
        ),
        ("known", "ask", "diagnosis", _known(ai_answers.knowledge)),
        ("similar", "retrieve", "diagnosis", _passages(ai_answers.similar)),
        ("guidance", "ask", "resolution", _known(ai_answers.guidance)),
        ("draft", "draft", "communication", ai_answers.draft.text if ai_answers.draft else ""),
    )
    for what, task, agent, said in told:
        by = ai_answers.by(task, agent)
        if by is not None:
            yield f"{what}, answered by", _who(by)
            yield what, said or NOTHING


def _list_model_conclusions(investigation: ModelInvestigation) -> Iterator[tuple[str, str]]:
    """Yield a model's judgements and suggestions. Their wording is omitted, because it differs between runs."""
    name = f"investigation {investigation.number}"
    if answered := [each for each in investigation.usage if not each.error]:
        yield f"{name}, answered by", _who(answered[-1])
    for step in investigation.steps:
        if step.judgement is not None:
            yield f"{name}, role of {step.judgement.service}", step.judgement.role
    yield (
        f"{name}, outcome",
        text.format_identifier(investigation.conclusion.outcome) if investigation.conclusion else NOTHING,
    )
    yield f"{name}, rejected claims", str(len(investigation.rejected))
    yield f"{name}, suggested by the model", _causes(investigation.suggestions) or NOTHING


def _who(usage: Usage) -> str:
    if usage.service is None:
        return "local"
    return f"{usage.service} {usage.model} ({usage.provenance.source})"


def _causes(suspicions: Sequence[Suspicion | SuggestedCause]) -> str:
    return "; ".join(f"{text.format_identifier(each.fault)} of {each.service}" for each in suspicions)


def _known(knowledge: Knowledge | None) -> str:
    if knowledge is None:
        return ""
    return " | ".join(part for part in (knowledge.text, _passages(knowledge.passages)) if part)


def _passages(passages: Sequence[Passage]) -> str:
    return "; ".join(each.title for each in passages)
