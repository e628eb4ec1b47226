"""A model's conclusion and its place in the incident's answer, for the API, MCP and `diagnose --with-model`."""

from typing import Self

from incident_commander.core.base import Value
from incident_commander.core.llm.investigation import Confidence, Outcome
from incident_commander.core.llm.opinion import Agreement, ModelOpinion
from incident_commander.core.texts.model_texts import (
    format_answer_line,
    format_opinion_title,
    format_suggested_cause_phrase,
)


class OpinionView(Value):
    """A language model's conclusion. Its citations were checked, but the conclusion was not.

    Attributes:
        leads: Whether the conclusion is the incident's answer. It is not part of the verdict even then.
        title, summary: The model's own words, which are untrusted. If it gave no title, or the reader may not see its
            text, `title` is a fixed sentence.
        faults: The cause as a phrase, or several phrases if there are simultaneous faults.
        built_in_checks: Whether the built-in checks agree.
        continues: The number of the earlier investigation that this conclusion continues.
        text: The incident's answer in one line, followed by the other opinion.
    """

    leads: bool
    outcome: Outcome
    confidence: Confidence
    title: str
    summary: str
    faults: tuple[str, ...]
    built_in_checks: Agreement
    continues: int | None
    text: str

    @classmethod
    def of(cls, opinion: ModelOpinion) -> Self:
        """Describe an opinion from which the text that the reader may not see has been removed."""
        return cls(
            leads=opinion.leads,
            outcome=opinion.conclusion.outcome,
            confidence=opinion.conclusion.confidence,
            title=format_opinion_title(opinion),
            summary=opinion.conclusion.summary,
            faults=tuple(map(format_suggested_cause_phrase, opinion.faults)),
            built_in_checks=opinion.agreement,
            continues=opinion.continues,
            text=format_answer_line(opinion),
        )
