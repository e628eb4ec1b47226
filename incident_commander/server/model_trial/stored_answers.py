"""Reads a model's recorded answers in the form of any released version, without checking their citations."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Annotated, get_args

from pydantic import BaseModel, BeforeValidator, JsonValue, ValidationError, model_validator

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.llm.investigation import Citation, Conclusion, Confidence, Outcome, Role, SuggestedCause
from incident_commander.llm.investigation.briefing.overview import Overview
from incident_commander.web.views.terminal.model_report import REQUESTS_DIFFER

_UNCHECKED = (
    f"{REQUESTS_DIFFER} This is the conclusion that the file stores. Its citations could not be checked against "
    "today's data, and it proposes no fix. The file does not name its cases, so this one was recognised by its alerts "
    "and the quoted words."
)
_INFERRED = "The file does not name the blamed component either, so that was inferred from the model's answers."
_NO_CONCLUSION = f"{REQUESTS_DIFFER} The file stores no conclusion and no cause for a case with these alerts."
_UNNAMED = ServiceName("an unnamed component")
_OWN_WORDS = re.compile(
    r"\b(before|since|then|earlier|times?|summary|fires|alert|rule|value|help|text|failed|median|request|calls|also"
    r"|affects|this|lines|more|were|left)\b"
)
"""The words that released versions put around the data. They say nothing about a case."""
_PLACEHOLDER = re.compile(r"\[[A-Z_]+_\d+\]|&\w+;")


def _choice(said: object) -> object:
    return said.strip().lower().replace(" ", "_") if isinstance(said, str) else said


def _kind(said: object) -> object:
    return _choice(said) if _choice(said) in get_args(FaultKind) else "unknown"


class _Form(BaseModel):
    @model_validator(mode="before")
    @classmethod
    def _without_nulls(cls, given: object) -> object:
        return {name: each for name, each in given.items() if each is not None} if isinstance(given, dict) else given


class _Claim(_Form):
    evidence: Annotated[list[str], BeforeValidator(lambda said: [said] if isinstance(said, str) else said)] = []
    explanation: str
    kind: Annotated[FaultKind, BeforeValidator(_kind)] = "unknown"

    @property
    def citations(self) -> tuple[Citation, ...]:
        return tuple(Citation(quote=each, line=each, source="stored quotation, not checked") for each in self.evidence)


class _Finding(_Claim):
    component: str = ""
    confidence: Annotated[Confidence, BeforeValidator(_choice)]


class _Conclusion(_Form):
    """An answer about a whole incident."""

    findings: list[_Finding]
    outcome: Annotated[Outcome, BeforeValidator(_choice)]
    check_next: str = ""


class _Judgement(_Claim):
    """An answer from the version that asked about one service at a time. Only its request named the service."""

    role: Annotated[Role, BeforeValidator(_choice)]
    check_next: str = ""
    next_service: str = ""


@dataclass(frozen=True, slots=True)
class StoredAnswer:
    """What a model concluded about one case.

    Attributes:
        notice: The sentences that say how far the conclusion can be trusted.
        quotes: The model's quotations, by which its case can be recognised.
    """

    notice: str
    quotes: Sequence[str] = ()
    causes: tuple[SuggestedCause, ...] = ()
    conclusion: Conclusion | None = None


def read_stored_answer(answers: Sequence[JsonValue], overview: Overview) -> StoredAnswer:
    """Return the conclusion in the answers to the questions about one case."""
    if concluded := [each for each in _valid(_Conclusion, answers) if each.findings]:
        return _from_conclusion(concluded[-1], overview)
    judgements = list(_valid(_Judgement, answers))
    # That version listed first the causes to which a victim had pointed.
    blamed = {each.next_service.strip().lower() for each in judgements if each.role == "victim"}
    causes = tuple(sorted(_judged_causes(judgements, overview), key=lambda each: each.service.lower() not in blamed))
    quotes = [quote for each in judgements if each.role == "cause" or not causes for quote in each.evidence]
    return StoredAnswer(f"{_UNCHECKED} {_INFERRED}" if causes else _NO_CONCLUSION, quotes, causes)


def extract_distinctive_words(text: str) -> set[str]:
    """Return the words of a text that can tell one case from another."""
    return set(re.findall(r"[a-z]{4,}", _OWN_WORDS.sub(" ", _PLACEHOLDER.sub(" ", text).lower())))


def _valid[F: BaseModel](form: type[F], answers: Sequence[JsonValue]) -> Iterator[F]:
    for answer in answers:
        with suppress(ValidationError):  # It is the answer to another question, or it was rejected at the time.
            yield form.model_validate(answer)


def _from_conclusion(form: _Conclusion, overview: Overview) -> StoredAnswer:
    first = form.findings[0]
    causes = tuple(
        _cause(each, each.component, overview).updated(
            {"confidence": each.confidence, "check_next": form.check_next if each is first else ""}
        )
        for each in form.findings
        if form.outcome == "cause"
    )
    conclusion = Conclusion(
        outcome=form.outcome,
        confidence=first.confidence,
        explanation=first.explanation,
        citations=first.citations,
        check_next=form.check_next,
    )
    return StoredAnswer(_UNCHECKED, [quote for each in form.findings for quote in each.evidence], causes, conclusion)


def _judged_causes(judgements: Sequence[_Judgement], overview: Overview) -> Iterator[SuggestedCause]:
    """Yield the causes. A judgement is about the service that the one before it asked for, if it asked for one."""
    asked_for = ""
    for each in judgements:
        if each.role == "cause":
            name = asked_for if asked_for in overview.names else _quoted_service(each.evidence, overview)
            yield _cause(each, name, overview).updated({"check_next": each.check_next})
        asked_for = each.next_service.strip().lower()


def _quoted_service(quotes: Sequence[str], overview: Overview) -> str:
    """Return the service whose data has most of the quoted words, or an empty string if there is no single one."""
    words, found = extract_distinctive_words("\n".join(quotes)), dict[str, set[str]]()
    for line in (line for section in overview.sections if section.is_by_service for line in section.lines):
        found.setdefault(line.partition(": ")[0], set()).update(words & extract_distinctive_words(line))
    most = max(map(len, found.values()), default=0)
    best = [name for name, quoted in found.items() if len(quoted) == most and name.lower() in overview.names]
    return best[0] if most and len(best) == 1 else ""


def _cause(claim: _Claim, name: str, overview: Overview) -> SuggestedCause:
    known = overview.names.get(name.strip().lower())
    return SuggestedCause(
        service=known or ServiceName(name.strip()) or _UNNAMED,
        role="cause",
        fault=claim.kind,
        explanation=claim.explanation,
        citations=claim.citations,
        is_monitored=known is not None or not name,
    )
