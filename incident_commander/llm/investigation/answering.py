"""Asks a model to answer a person's question, and streams each statement of the answer once it has been checked."""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from pydantic import BaseModel, Field, ValidationError
from pydantic_core import from_json

from incident_commander.core.base import JsonObject
from incident_commander.core.llm.investigation import Citation, ConversationStep
from incident_commander.core.llm.questions import CitableFact, Exchange, Inquiry, ModelReply, Statement
from incident_commander.core.llm.requests import Asked

from ..chat import Chat
from ..masking import Masks
from ..ports import Guard
from .citations import MAX_LINE_LENGTH, Section, Shown, remove_control_characters
from .conversation import Allowance, AnswerRejected, ModelQuestion, Participants, ask_model, explain_missing_answer
from .tools import Tool

MAX_STATEMENTS, MAX_FACTS, MAX_EARLIER_ANSWERS = 8, 100, 4
_FACTS = "stored facts"
_MAX_SCREENED_CHARACTERS = 24_000
"""The maximum number of characters that the guardrail checks.

The limit fits into one guardrail request, and exceeds the length of any text that is sent to a model.
"""


class _StatementForm(BaseModel):
    evidence: list[str] = Field(max_length=5, description="lines or parts of lines, copied exactly")
    text: str = Field(max_length=600)


class _AnswerForm(BaseModel):
    statements: list[_StatementForm] = Field(max_length=MAX_STATEMENTS)


@dataclass(frozen=True, slots=True)
class Answerer:
    """Answers people's questions with a model, which may use runbooks and tools in addition to the stored facts."""

    chat: Chat
    guard: Guard
    runbooks: Sequence[Section] = ()
    tools: Sequence[Tool] = ()

    async def answer(
        self, asked: Asked, inquiry: Inquiry, allowance: Allowance, show: Callable[[ModelReply], None]
    ) -> ModelReply:
        """Return the model's checked statements.

        If there are no statements, the reply's `notes` says why. `show` is called with each partial answer.
        """
        return await _Answering(self, asked, inquiry, show).run(allowance)


class _Answering:
    def __init__(self, answerer: Answerer, asked: Asked, inquiry: Inquiry, show: Callable[[ModelReply], None]) -> None:
        self._with, self._guard = answerer, answerer.guard
        self._asked, self._inquiry, self._show = asked, inquiry, show
        self._masks = Masks()
        self._reply = ModelReply()
        self._steps: list[ConversationStep] = []
        self._arrived: list[_StatementForm] = []
        self._checked: list[Statement] = []
        self._has_checked = asyncio.Event()
        self._dropped: set[str] = set()
        self._screened: dict[Statement, Statement | None] = {}
        self._screening = asyncio.Lock()

    async def run(self, allowance: Allowance) -> ModelReply:
        sections = self._sections()
        given = "\n".join(line[: MAX_LINE_LENGTH * 20] for section in reversed(sections) for line in section.lines)
        if (
            await self._guard.check(self._asked, Masks().mask(given)[:_MAX_SCREENED_CHARACTERS], "input")
        ).value.blocked:
            return ModelReply(notes=("The guardrail blocked the question or the evidence, so no model was asked.",))
        tools = [self._announced(each) for each in self._with.tools]
        participants = Participants(self._with.chat, self._asked, tools, allowance, self._note, self._masks)
        question = ModelQuestion(
            "answer", "A person's question", sections, _AnswerForm, self._accept, on_answer=self._hear
        )
        streaming = asyncio.create_task(self._stream())
        try:
            accepted = await ask_model(participants, question)
            statements = await self._screen(accepted or [])
        finally:
            streaming.cancel()
            await asyncio.wait([streaming])
        notes = []
        if len(statements) < len(accepted or []):
            notes.append(
                "The guardrail blocked a part of the model's answer."
                if statements
                else "The guardrail blocked the model's answer."
            )
        elif accepted == []:
            notes.append("The model found nothing in the evidence that answers this question.")
        elif accepted is None:
            notes.append(allowance.spent or explain_missing_answer(self._steps))
        dropped = self._dropped - {each.text for each in accepted or []}
        return self._reply.updated({"statements": statements, "dropped": len(dropped), "notes": tuple(notes)})

    def _sections(self) -> list[Section]:
        inquiry = self._inquiry
        earlier = [line for each in reversed(inquiry.earlier[-MAX_EARLIER_ANSWERS:]) for line in _lines_of(each)]
        return [
            Section(_FACTS, [" ".join(each.text.split()) for each in inquiry.facts[:MAX_FACTS]]),
            *self._with.runbooks,
            Section(
                "services that the tools know",
                [", ".join(inquiry.services)] if self._with.tools else [],
                is_citable=False,
            ),
            Section("earlier conversation, newest first", earlier, is_citable=False),
            Section("question", [inquiry.question], is_citable=False),
        ]

    def _announced(self, tool: Tool) -> Tool:
        """Wrap a tool so that each call is reported.

        The model's arguments are untrusted, so they are left out of the report. The only exception is the name of a
        known service.
        """

        async def run(arguments: JsonObject) -> Section:
            of = next((f" ({each})" for each in self._inquiry.services if each == arguments.get("component")), "")
            self._update(tools=(*self._reply.tools, tool.summary(arguments) or tool.name + of))
            return await tool.run(arguments)

        return replace(tool, run=run)

    async def _note(self, step: ConversationStep) -> None:
        for each in step.usage:
            if each.service is not None and not each.error:
                label = " (loopback)" if each.provenance.source == "loopback" else ""
                self._reply = self._reply.updated({"model": each.model + label})
        self._steps.append(step)

    def _hear(self, partial_json: str, shown: Shown) -> None:
        if (arrived := _complete_statements(partial_json)) != self._arrived:
            self._arrived, self._checked = arrived, self._check(arrived, shown)
            self._has_checked.set()

    def _accept(self, form: _AnswerForm, shown: Shown) -> list[Statement]:
        statements = self._check(form.statements, shown)
        if form.statements and not statements:
            raise AnswerRejected("No statement has evidence that is in the data, or each has a number that is not.")
        return statements

    def _check(self, forms: Sequence[_StatementForm], shown: Shown) -> list[Statement]:
        statements: dict[str, Statement] = {}
        for form in forms:
            said = " ".join(remove_control_characters(form.text).split())
            checked = shown.check(form.evidence, said)
            if said and checked.citations and not checked.invented:
                facts = tuple(dict.fromkeys(self._fact(each) for each in checked.citations))
                statements[said] = Statement(text=said, facts=facts)
            else:
                self._dropped.add(said)
        return list(statements.values())

    def _fact(self, cited: Citation) -> CitableFact:
        """Return the stored fact that a citation quotes.

        If the citation is not from a stored fact, return the line as the model read it.
        """
        begins = self._masks.unmask(cited.line.removesuffix("..."))
        stored = self._inquiry.facts if cited.source == _FACTS else ()
        found = (each for each in stored if " ".join(each.text.split()).startswith(begins))
        # A tool's arguments are the model's own text. They are shown only where the result means nothing without them.
        source = cited.source if "query_metrics {" in cited.source else cited.source.partition(" {")[0]
        return next(found, CitableFact(text=cited.line, source=source))

    async def _stream(self) -> None:
        while await self._has_checked.wait():
            self._has_checked.clear()
            self._update(statements=await self._screen(self._checked))

    async def _screen(self, statements: Sequence[Statement]) -> tuple[Statement, ...]:
        """Return the statements that pass the guardrail. The guardrail is called once per statement."""
        async with self._screening:
            for each in statements:
                if each not in self._screened:
                    grounds = "\n".join(fact.text for fact in each.facts)
                    found = await self._guard.check(self._asked, each.text, "output", grounds, self._inquiry.question)
                    text = self._unmasked(found.value.text, each.facts)
                    self._screened[each] = None if found.value.blocked else each.updated({"text": text})
        return tuple(passed for each in statements if (passed := self._screened[each]))

    def _unmasked(self, text: str, cited: Sequence[CitableFact]) -> str:
        """Unmask only the values that appear in the cited facts. A secret in a log line stays masked."""
        for placeholder, value in self._masks.undone.items():
            if any(value in each.text for each in cited):
                text = text.replace(placeholder, value)
        return text

    def _update(self, **changes: object) -> None:
        self._reply = self._reply.updated(changes)
        self._show(self._reply)


def _complete_statements(partial_json: str) -> list[_StatementForm]:
    """Return the complete statements from the JSON text of a partial answer.

    An incomplete statement is left out, because the rest of its text could change its meaning.
    """
    for ending in ("", "}", "]}"):
        with contextlib.suppress(ValidationError):
            return _AnswerForm.model_validate_json(partial_json.rstrip(", \n\r\t") + ending).statements
    try:
        return _AnswerForm(statements=from_json(partial_json, allow_partial=True)["statements"][:-1]).statements
    except ValueError, LookupError, TypeError:
        return []


def _lines_of(exchange: Exchange) -> list[str]:
    stored = [exchange.stored.text] if exchange.stored.text else [each.text for each in exchange.stored.facts[:2]]
    answers = [each.text for each in exchange.statements] or stored
    return [f"Question: {exchange.question}", *(f"Answer: {each}" for each in answers)]
