"""Asks a model to write a patch or a command for one of the blanks that code has listed."""

import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Annotated, Protocol

from pydantic import BaseModel, Field

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.fixes.written import OfferedBlank, TextEdit, WrittenFix, WrittenFixReview
from incident_commander.core.llm.investigation import (
    FIX_WRITTEN,
    WRITING_QUESTION,
    ConversationStep,
    ModelFix,
    ModelInvestigation,
    SuggestedCause,
)
from incident_commander.core.texts.wording import add_full_stop, describe_plan, format_clause_as_sentence

from ...prompts import load_request_text
from ..citations import Section, Shown, remove_control_characters
from ..conversation import AnswerRejected, ModelQuestion, Participants, ask_model
from ..fix_choice import (
    FACTS,
    AsList,
    Label,
    build_fact_citation,
    format_fact,
    wrap_long_lines,
)
from ..related import ReadRelated, read_related_section
from .advice import ask_for_advice

NO_FIX_WRITTEN = "The model wrote no fix."
_ADVICE_SHARE = 0.07
"""The share of an investigation's tokens and time that the tools leave for the answer and the second request."""

log = logging.getLogger(__name__)


class FixWriting(Protocol):
    """Lists where a model may write a fix, and checks and stores what it writes."""

    @property
    def has_consent(self) -> bool:
        """Whether any system has agreed to run a written fix."""

    async def list_blanks(self, faults: Mapping[int, SuggestedCause]) -> Sequence[OfferedBlank]:
        """Return the blanks for some faults, which are keyed by their position among the suggestions."""

    async def prepare_review(
        self, fix: WrittenFix, fault: FaultKind | None, relieved: tuple[ServiceName, ...]
    ) -> WrittenFixReview:
        """Return the review of a text that has passed all checks and its dry run. Raises FixRefused."""

    async def store_review(self, fix: WrittenFix, review: WrittenFixReview) -> None:
        """Record a text with its review."""


class _EditForm(BaseModel):
    path: str = Field(description="the absolute path of the file")
    before: str = Field(default="", description="whole lines that the file has exactly once; empty to append")
    after: str = Field(default="", description="the lines that replace them; empty to delete them")


class _WritingForm(BaseModel):
    # The text follows its reasons, because a model writes the fields in this order.
    evidence: Annotated[list[Label], AsList] = Field(default=[], description="labels of measured facts, such as F1")
    reason: str = Field(max_length=1200, description="why the fix ends the fault, or why you write none")
    place: Label = Field(description='the label of one place, such as W1, or "none"')
    edits: list[_EditForm] = Field(default=[], description="only for a patch")
    script: str = Field(default="", description="only for a command")


@dataclass(frozen=True, slots=True)
class _Draft:
    """A text that has passed the checks. `step` records it as the model wrote it, with its placeholders."""

    blank: OfferedBlank
    fix: WrittenFix
    review: WrittenFixReview
    step: ConversationStep


async def list_blanks_safely(writing: FixWriting | None, done: ModelInvestigation) -> Sequence[OfferedBlank]:
    """Return the blanks for a conclusion. If they cannot be listed, the model can still choose a listed action."""
    try:
        return await writing.list_blanks(done.confident_faults) if writing and done.confident_faults else ()
    except Exception:
        log.exception("the places for a written fix could not be listed")
        return ()


def describe_blanks(blanks: Sequence[OfferedBlank]) -> Section:
    """Return the section that gives each blank its label."""
    lines = [f"W{number} ({blank.fix.kind}) {blank.description}" for number, blank in enumerate(blanks, 1)]
    return Section("places for a written fix", wrap_long_lines(lines), is_evidence=False)


async def add_written_fix(
    participants: Participants,
    done: ModelInvestigation,
    writing: FixWriting,
    blanks: Sequence[OfferedBlank],
    read_related: ReadRelated | None,
) -> ModelInvestigation:
    """Return an investigation with the fix that the model writes. A copy is stored, but is no fix to propose."""

    async def note_privately(step: ConversationStep) -> None:
        """Record a step that has the text, so that only people who are signed in can read it."""
        await participants.note(step.updated({"may_quote_diffs": True}))

    async def note_while_writing(step: ConversationStep) -> None:
        await (note_privately if step.kind == "rejected" else participants.note)(step)

    allowance = participants.allowance
    try:
        allowance.begin_stage(_ADVICE_SHARE)
        writer = replace(participants, note=note_while_writing)
        draft = await _Writing(writing, blanks).ask(writer, done, await read_related_section(read_related))
        if isinstance(draft, str):
            await participants.note(ConversationStep(kind="answer", title=NO_FIX_WRITTEN, text=draft))
            return done
        await note_privately(draft.step)
        allowance.begin_stage(0)
        advice = await ask_for_advice(replace(participants, note=note_privately), draft.fix, draft.blank)
        await writing.store_review(draft.fix, draft.review.updated({"number": done.number, "advice": advice}))
    except Exception as error:
        log.exception("incident=<%s> | the writing of a fix by a model failed", participants.asked.incident_id)
        failure = f"The writing of a fix failed with {type(error).__name__}. See the server's log."
        await participants.note(ConversationStep(kind="answer", title=NO_FIX_WRITTEN, text=failure))
        return done
    # The model's reason stays in its step, because it could repeat the text wherever a proposal is shown.
    fix = ModelFix(plan=draft.review.plan, evidence=draft.review.evidence)
    return done if draft.fix.kind == "copy" else done.model_copy(update={"fix": fix})


class _Writing:
    """One question for a text. The model names its place and its evidence by their labels."""

    def __init__(self, writing: FixWriting, blanks: Sequence[OfferedBlank]) -> None:
        self._writing = writing
        self._blanks = {f"W{number}": blank for number, blank in enumerate(blanks, 1)}
        symptoms = dict.fromkeys(fact for blank in blanks for fact in blank.symptoms)
        self._facts = {f"F{number}": fact for number, fact in enumerate(symptoms, 1)}

    async def ask(self, participants: Participants, done: ModelInvestigation, related: Section) -> _Draft | str:
        """Return the model's text, or why there is none."""
        blanks = [*self._blanks.values()]
        facts = Section(FACTS, [format_fact(label, fact) for label, fact in self._facts.items()])
        sections = (describe_blanks(blanks), facts, _describe_findings(done), related)
        can_run = any(blank.plan.action for blank in blanks)
        title = WRITING_QUESTION if can_run else "Which command could a person run to end the fault?"
        kinds = dict.fromkeys(blank.fix.kind for blank in blanks)
        parts = ("write_fix", *(f"write_{kind}" for kind in kinds), "write_answer")
        request = "\n".join(map(load_request_text, parts))
        question: ModelQuestion[_WritingForm, _Draft | str] = ModelQuestion(
            "investigate", title, sections, _WritingForm, self._accept, request=request, is_verbatim=True
        )
        return await ask_model(participants, question) or participants.allowance.spent

    async def _accept(self, form: _WritingForm, shown: Shown) -> _Draft | str:
        reason = remove_control_characters(form.reason).strip()
        if form.place == "NONE":
            return reason
        if (blank := self._blanks.get(form.place)) is None:
            raise AnswerRejected('`place` is neither the label of a place for a written fix nor "none".')
        labels = [label for label, fact in self._facts.items() if fact in blank.symptoms]
        if not (cited := [self._facts[label] for label in labels if label in form.evidence]):
            raise AnswerRejected(f"For {form.place}, cite at least one of these facts: {', '.join(labels)}.")
        fix = _fill_blank(blank.fix, form, shown.masks.unmask_contacts)
        try:
            review = await self._writing.prepare_review(fix, blank.plan.addresses, blank.relieved)
        except FixRefused as refusal:
            said = format_clause_as_sentence(remove_control_characters(shown.masks.hide(str(refusal))))
            raise AnswerRejected(f'{said} Correct the fix, or choose another place or "none".') from refusal
        text = f"{reason}\nIts place: {blank.description}\nIts text:\n{fix.text}"
        step = ConversationStep(kind="answer", title=FIX_WRITTEN, text=shown.masks.hide(text))
        evidence = tuple(build_fact_citation(fact, shown) for fact in cited)
        return _Draft(blank, fix, review.updated({"evidence": evidence}), step)


def _describe_findings(done: ModelInvestigation) -> Section:
    """Return what the model has found and chosen, because the data of its earlier question may be left out."""
    lines = [f"You quoted: {citation.line}" for cause in done.faults for citation in cause.citations]
    lines += (f"Your steps: {cause.check_next}" for cause in done.faults if cause.check_next)
    if done.fix is not None:
        lines.append(f"Your choice will not run: {add_full_stop(describe_plan(done.fix.plan))} {done.fix.withheld}")
    return Section("your findings", lines, is_evidence=False)


def _fill_blank(blank: WrittenFix, form: _WritingForm, unmask: Callable[[str], str]) -> WrittenFix:
    """Return a blank with its final text, so that the checks and the reviewer see exactly what would run."""

    def split_lines(text: str) -> tuple[str, ...]:
        return tuple(unmask(text).removesuffix("\n").split("\n")) if text else ()

    edits = (
        TextEdit(path=edit.path.strip(), before=split_lines(edit.before), after=split_lines(edit.after))
        for edit in form.edits
    )
    return blank.updated({"edits": tuple(edits), "script": unmask(form.script).strip(" \n")})
