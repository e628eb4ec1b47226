"""Removes a model's input and its own words from an event. Its conclusion stays, as a service and a fault."""

from collections.abc import Sequence

from ..base import JsonObject
from ..event import Event
from ..marks import read_from_mark
from ..privacy.log_access import may_read_logs_of
from ..texts.model_texts import remove_untrusted_name
from .investigation import (
    CALL_SEPARATOR,
    TOOL_UNAVAILABLE,
    Citation,
    Conclusion,
    ConversationStep,
    ModelInvestigation,
    ServiceJudgement,
)

MODEL_TEXT_HIDDEN = "The model's output is hidden, because it can quote the logs and files of any service."
STEP_TITLES = {
    "question": "The model was asked a question.",
    "call": "A call was made.",
    "tool": "A tool was called.",
    "answer": "The model answered.",
    "rejected": "A claim was rejected.",
}
_AI_ANSWERS = ("pattern", "analysis", "investigation", "knowledge", "guidance", "draft")
"""The fields of `AiAnswers` that a model writes."""


def conceal_model_text(event: Event) -> JsonObject:
    """Return an event's payload without a model's text. Citations of the reader's own services are kept."""
    payload = event.payload
    match event.kind:
        case "model.step":
            return {
                **payload,
                "step": _conceal_step(ConversationStep.model_validate(payload["step"])).model_dump(mode="json"),
            }
        case "model.started" | "model.finished":
            return _conceal_investigation(ModelInvestigation.model_validate(payload)).model_dump(mode="json")
        case "fix.written":
            return {}
        case "fix.reviewed":
            return {**payload, "evidence": [], "borrowed": [], "warnings": [], "advice": "", "history": []}
        case "counsel.given":
            return {**payload, **dict.fromkeys(_AI_ANSWERS), "similar": [], "trace": []}
        case "update.published" if after_draft := read_from_mark(str(payload.get("body")), "draft"):
            return {**payload, "body": after_draft.lstrip().partition("\n")[2]}  # The facts begin on the next line.
        case _:
            return payload


def _conceal_step(step: ConversationStep) -> ConversationStep:
    title = step.title if step.title == TOOL_UNAVAILABLE else STEP_TITLES[step.kind]
    judgement = step.judgement and _conceal_statement(step.judgement)
    return step.updated({"title": title, "text": "", "invented": (), "judgement": judgement})


def _conceal_investigation(whole: ModelInvestigation) -> ModelInvestigation:
    conclusion, fix = whole.conclusion, whole.fix
    return whole.updated(
        {
            "steps": tuple(map(_conceal_step, whole.steps)),
            "suggestions": tuple(_conceal_statement(remove_untrusted_name(cause)) for cause in whole.suggestions),
            "conclusion": conclusion and _conceal_statement(conclusion).updated({"title": "", "summary": ""}),
            "fix": fix and fix.updated({"reason": "", "evidence": _keep_own_citations(fix.evidence)}),
        }
    )


def _conceal_statement[Statement: (ServiceJudgement, Conclusion)](statement: Statement) -> Statement:
    citations = _keep_own_citations(statement.citations)
    return statement.updated({"explanation": MODEL_TEXT_HIDDEN, "citations": citations, "check_next": ""})


def _keep_own_citations(citations: Sequence[Citation]) -> tuple[Citation, ...]:
    # A source ends with the tool's arguments, which the model wrote.
    return tuple(
        cited.updated({"quote": cited.line, "source": cited.source.partition(CALL_SEPARATOR)[0]})
        for cited in citations
        if may_read_logs_of(cited.service)
    )
