"""Runs a model's investigation of a live incident, a recorded case or a benchmark case."""

import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace

from incident_commander.core.alert import Alert
from incident_commander.core.base import get_utc_now
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.llm.investigation import TOOL_UNAVAILABLE, ConversationStep, ModelInvestigation
from incident_commander.core.llm.proposals import find_proposal
from incident_commander.core.llm.requests import Asked
from incident_commander.core.llm.usage import Usage
from incident_commander.core.texts.model_texts import describe_model_conclusion

from ..chat import Chat
from .allowance import CHOICE_SHARE, WRITING_SHARE
from .briefing.overview import Overview
from .citations import Section
from .conclusion import ask_for_conclusion
from .conversation import Allowance, Participants, explain_missing_answer
from .fix_choice import CheckFix, ListFixes, add_fix_choice, recall_conclusion
from .related import ReadRelated, read_related_section
from .team_knowledge import TeamKnowledge
from .tools import Tool
from .transcript import AnsweredQuestion
from .writing.question import FixWriting, add_written_fix, describe_blanks, list_blanks_safely

MAX_INVESTIGATION_TOKENS, MAX_INVESTIGATION_SECONDS = 300_000, 300.0
"""The default limits of one investigation. Each turn counts the whole conversation, and cached tokens by their cost."""

log = logging.getLogger(__name__)


async def _ignore_step(step: ConversationStep) -> None:
    """Ignore a step of the investigation. The result lists all steps anyway."""


@dataclass(frozen=True, slots=True)
class Investigator:
    """Investigates incidents with a model and the team's runbooks and tools, within limits on tokens and time.

    Attributes:
        earlier: The questions that the model has already answered, if its conversation goes on.
        happened: What has happened in the incident that those answers do not account for, such as a failed fix.
        read_related: A function that describes the fixes so far and the related incidents, as they are now.
        writing: Where the model may write a fix if it chooses no listed one. Without it, the model writes none.
        number: The position of the investigation among those of its incident.
    """

    chat: Chat
    knowledge: TeamKnowledge = field(default_factory=TeamKnowledge)
    max_tokens: int = MAX_INVESTIGATION_TOKENS
    max_seconds: float = MAX_INVESTIGATION_SECONDS
    clock: Callable[[], float] = time.monotonic
    earlier: Sequence[AnsweredQuestion] = ()
    happened: Sequence[str] = ()
    read_related: ReadRelated | None = None
    writing: FixWriting | None = None
    number: int = 1

    async def investigate(
        self,
        asked: Asked,
        overview: Overview,
        tools: Sequence[Tool],
        alerts: Sequence[Alert] = (),
        on_step: Callable[[ConversationStep], Awaitable[str | None]] = _ignore_step,
        list_fixes: ListFixes | None = None,
        check_fix: CheckFix | None = None,
    ) -> ModelInvestigation:
        """Have the model investigate an incident. If that fails, the result's `ended` says why.

        Args:
            alerts: The incident's alerts, which are used to find the runbooks.
            on_step: A callback that receives each step as it happens. It ends the investigation by returning a reason.
            list_fixes: A function that lists the possible fixes for a conclusion. Without it, the model chooses none.
            check_fix: A function that says why the chosen fix would be refused, so that the model can choose again.
        """
        steps: list[ConversationStep] = []
        searches: Sequence[Usage] = ()
        noted_searches = 0
        began, answer = get_utc_now(), None

        async def note(step: ConversationStep) -> None:
            nonlocal noted_searches
            if used := tuple(searches[noted_searches:]):
                noted_searches = len(searches)
                await note(ConversationStep(kind="call", title="The knowledge base was searched", usage=used))
            steps.append(step)
            allowance.spent = await on_step(step) or allowance.spent

        try:
            async with self.knowledge.about(asked, alerts) as known:
                searches, allowance = known.used, Allowance(self.max_tokens, self.max_seconds, self.clock)
                allowance.begin_stage(0 if list_fixes is None else self._share_for_fixes)
                for problem in known.problems:
                    await note(ConversationStep(kind="tool", title=TOOL_UNAVAILABLE, text=problem))
                every_tool = (*tools, *known.tools)
                participants = Participants(self.chat, asked, every_tool, allowance, note, earlier=self.earlier)
                happened = Section("what happened since", self.happened, is_evidence=False)
                related = await read_related_section(self.read_related)
                sections = (happened, *overview.sections, related, *known.runbooks)
                answer = await ask_for_conclusion(participants, replace(overview, sections=sections))
                if answer is not None:
                    await note(ConversationStep(kind="answer", title=describe_model_conclusion(*answer)))
                ended = (
                    "The model reached a conclusion." if answer else allowance.spent or explain_missing_answer(steps)
                )
        except Exception as error:
            log.exception("incident=<%s> | the investigation by a model failed", asked.incident_id)
            ended = f"The investigation failed with {type(error).__name__}. See the server's log."
        conclusion, causes = answer or (None, ())
        done = ModelInvestigation(
            number=self.number,
            started_at=began,
            steps=tuple(steps),
            suggestions=causes,
            conclusion=conclusion,
            ended=ended,
        )
        if answer is not None and list_fixes is not None:
            # The connections of the team's own tools are closed by now.
            fixing = replace(participants, tools=tools, earlier=recall_conclusion(participants, done))
            done = await self._add_fix(replace(fixing, is_choosing_fix=True), done, list_fixes, check_fix)
        return done.model_copy(update={"steps": tuple(steps)})

    @property
    def _share_for_fixes(self) -> float:
        return WRITING_SHARE if self.writing is not None and self.writing.has_consent else CHOICE_SHARE

    async def _add_fix(
        self, participants: Participants, done: ModelInvestigation, list_fixes: ListFixes, check_fix: CheckFix | None
    ) -> ModelInvestigation:
        """Have the model choose a listed action or, if none will be proposed, write a fix."""
        participants.allowance.begin_stage(0)
        blanks = await list_blanks_safely(self.writing, done)
        offered = describe_blanks(blanks) if blanks else None
        done = await add_fix_choice(participants, done, list_fixes, check_fix, self.read_related, offered)
        if self.writing is None or not blanks or find_proposal(done) or participants.allowance.spent:
            return done
        return await add_written_fix(participants, done, self.writing, blanks, self.read_related)


def mark_shared_causes(done: ModelInvestigation, found: Diagnosis) -> ModelInvestigation:
    """Mark the model's causes that the built-in checks have found too."""
    own = found.cause and (found.cause.service, found.cause.fault)
    marked = (each.updated({"agrees": (each.service, each.fault) == own}) for each in done.suggestions)
    return done.updated({"suggestions": tuple(marked)})
