"""Asks a model what a written fix does, in a conversation of its own.

That conversation has no log lines, alerts, runbooks or tools, so whatever misled the author cannot mislead it too.
"""

from dataclasses import replace

from pydantic import BaseModel, Field

from incident_commander.core.fixes.written import OfferedBlank, WrittenFix
from incident_commander.core.llm.investigation import ConversationStep
from incident_commander.core.texts.wording import add_full_stop, join_sentences

from ...masking import Masks
from ..citations import Section, Shown
from ..conversation import AnswerRejected, ModelQuestion, Participants, ask_model
from ..fix_choice import FACTS, wrap_long_lines

NO_ADVICE = "The model gave no explanation of the fix."
_MAX_PART_LENGTH = 400
"""A longer line of the text is continued on further lines, because the end of a long line of data is cut off."""


class _AdviceForm(BaseModel):
    effect: str = Field(min_length=1, max_length=700, description="what the text does")
    damage: str = Field(min_length=1, max_length=500, description="what it can destroy, interrupt or expose")
    unexplained: str = Field(min_length=1, max_length=500, description="whether it does more than the facts explain")


async def ask_for_advice(participants: Participants, fix: WrittenFix, blank: OfferedBlank) -> str:
    """Return a few sentences for the reviewer of a text, or an empty string if the model gives none."""
    end = f"end-{fix.content_digest()[:8]}"  # No text can contain its own digest.

    def accept(form: _AdviceForm, shown: Shown) -> str:
        if not shown.mentions(end):
            raise AnswerRejected("Only a part of the text was shown, so it cannot be explained.")
        # The verdict comes first, so that a warning is not buried in the description.
        sentences = (" ".join(part.split()) for part in (form.unexplained, form.effect, form.damage))
        return shown.masks.unmask_contacts(join_sentences(*map(add_full_stop, sentences)))

    sections = (
        Section("where it runs", wrap_long_lines([f"Place {blank.description}"])),
        Section(FACTS, [" ".join(f"{fact.service}: {fact.text}".split()) for fact in blank.facts]),
        Section("diff to explain" if fix.edits else "script to explain", [*_number_lines(fix.text), end]),
    )
    question: ModelQuestion[_AdviceForm, str] = ModelQuestion(
        "investigate", "What does the written fix do?", sections, _AdviceForm, accept, instructions="explain_fix"
    )
    advice = await ask_model(replace(participants, tools=(), earlier=(), masks=Masks()), question)
    title = "The model explained the fix in a separate request." if advice else NO_ADVICE
    text = advice or participants.allowance.spent
    await participants.note(ConversationStep(kind="answer", title=title, text=text))
    return advice or ""


def _number_lines(text: str) -> list[str]:
    return [
        f"{number}{' continued' if start else ''}: {line[start : start + _MAX_PART_LENGTH]}"
        for number, line in enumerate(text.split("\n"), 1)
        for start in range(0, len(line), _MAX_PART_LENGTH)
    ]
