"""Rebuilds the earlier part of a conversation with a model from its stored steps, so that the conversation can go on.

The steps are in the ledger, so any worker can continue the conversation, also after a restart. The earlier tool calls
are sent as plain text. Their reasoning blocks are not stored, and some APIs refuse a tool call without them.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import takewhile

from incident_commander.core.base import JsonObject
from incident_commander.core.llm.investigation import TOOL_UNAVAILABLE, ModelInvestigation, SuggestedCause
from incident_commander.core.marks import has_kind
from incident_commander.core.texts.wording import describe_plan

_LEFT_OUT = "[The data of this question was left out, to save space.]"


@dataclass(frozen=True, slots=True)
class AnsweredQuestion:
    """A question that a model has answered. All texts are masked.

    Attributes:
        opening: The first message of the question, exactly as it was sent.
        results: The results of the model's tool calls.
    """

    opening: str
    results: tuple[str, ...]
    answer: str

    @property
    def data(self) -> str:
        """Everything that the model read before it answered."""
        return "\n".join((self.opening, *self.results))


def build_answered_question(done: ModelInvestigation) -> AnsweredQuestion:
    """Return what the model read in an investigation, and what it concluded."""
    steps = [*takewhile(lambda step: step.kind != "answer", done.steps)]
    openings = [step.text for step in steps if step.kind == "question"]
    results = (step.text for step in steps if step.kind == "tool" and step.title != TOOL_UNAVAILABLE)
    return AnsweredQuestion(openings[-1] if openings else _LEFT_OUT, tuple(results), _answer_text(done))


def shorten_transcript(earlier: Sequence[AnsweredQuestion], max_bytes: int) -> list[AnsweredQuestion]:
    """Leave out data until the questions fit: first the tool results, then the openings, and then whole questions.

    The oldest question always loses its data first.
    """
    kept = list(earlier)
    for index in range(len(kept)):
        if _size(kept) > max_bytes:
            kept[index] = replace(kept[index], results=())
    for index in range(len(kept)):
        if _size(kept) > max_bytes:
            kept[index] = replace(kept[index], opening=_LEFT_OUT)
    while kept and _size(kept) > max_bytes:
        del kept[0]
    return kept


def build_transcript_messages(earlier: Sequence[AnsweredQuestion]) -> list[JsonObject]:
    """Return two messages for each question, in the format of Bedrock's Converse API."""
    messages: list[JsonObject] = []
    for question in earlier:
        messages.append({"role": "user", "content": [{"text": question.data}]})
        messages.append({"role": "assistant", "content": [{"text": question.answer}]})
    return messages


def _size(questions: Sequence[AnsweredQuestion]) -> int:
    return sum(len(each.data.encode()) + len(each.answer.encode()) for each in questions)


def _answer_text(done: ModelInvestigation) -> str:
    lines = [_cause_text(cause, is_first=index == 0) for index, cause in enumerate(done.suggestions)]
    if not lines and done.conclusion is not None:
        lines.append(f"My conclusion is {done.conclusion.outcome}. {done.conclusion.explanation}")
    if done.fix is not None:
        lines.append(f"I chose this fix: {describe_plan(done.fix.plan)}.")
    answers = (step for step in done.steps if step.kind == "answer")
    lines += (f"I wrote a fix. {step.text}" for step in answers if has_kind(step.title, "fix_written"))
    return "\n".join(lines) or "I reached no conclusion."


def _cause_text(cause: SuggestedCause, *, is_first: bool) -> str:
    place = f"the link between {cause.service} and {cause.link_to}" if cause.link_to else cause.service
    if is_first:
        role = "The cause is"
    elif cause.is_simultaneous:
        role = "A second fault at the same time is"
    else:
        role = "A less likely cause is"
    return f"{role} in {place} ({cause.fault}, {cause.confidence} confidence). {cause.explanation}"
