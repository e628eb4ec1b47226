"""The state and limits of one investigation by a model. Strands runs the turns: see `strands_loop`."""

import time
from collections.abc import Callable, Sequence

from pydantic import Field, JsonValue

from ...domain.base import JsonObject, ServiceName
from ...domain.reasoning import Asked, Situation, Suspicion
from ...domain.usage import AiService, Usage
from ..converse import ANSWER, Converse, Turn, filled_in, inlined
from ..costs.budget import Budget
from ..masking import Masks
from ..model_tasks import about
from ..ports import Telemetry
from ..reasoner import Reasoner, Unusable
from ..suspecting import MOST, Form, SuspicionForm, suspicions_of
from .tools import LOOKS, ToolResult, ToolRuns

SERVICE: AiService = "Strands"
MOST_TURNS = 8
"""The turns after which a model must answer."""
MOST_TOKENS = 100_000
"""The tokens, over all turns, after which a model must answer."""
MOST_SECONDS = 120.0
MOST_FORCED = 2
"""The most turns in which it is forced to answer."""


class _AnswerForm(Form):
    suspicions: tuple[SuspicionForm, ...] = Field(max_length=MOST)
    summary: str = Field(max_length=2000)


class InvestigationState:
    """The state of an investigation.

    Args:
        clock: A monotonic clock, in seconds.

    Attributes:
        prompt: The first message to the model.
        ended: Why it ended; empty while it is running.
        found: The suspected causes, the most likely first, with a summary; None: there was no valid answer.
        unanswered: Whether the models stopped answering.
        used: Every call that was made.
    """

    def __init__(
        self,
        reasoner: Reasoner,
        budget: Budget,
        converse: Converse,
        asked: Asked,
        situation: Situation,
        telemetry: Telemetry,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._reasoner = reasoner
        self._budget = budget
        self._converse = converse
        self._asked = asked
        self._situation = situation
        self._clock = clock
        self._until = clock() + MOST_SECONDS
        self._turns = 0
        self._pressed = False
        self._forced = 0
        self._wrong = ""
        prompt = about("investigate", situation)
        self._system, self._masks, self.prompt = prompt.system, prompt.masks, prompt.text
        masked = tuple(ServiceName(prompt.masks.mask(each)) for each in situation.services)
        self._told = situation.model_copy(update={"services": masked})
        self.looks = ToolRuns(telemetry, situation, prompt.masks)
        self.ended = ""
        self.found: tuple[tuple[Suspicion, ...], str] | None = None
        self.unanswered = False
        self.used: list[Usage] = []

    @property
    def tools(self) -> tuple[JsonObject, ...]:
        """All tools, in the format of Converse."""
        given: dict[str, type[Form]] = {**LOOKS, ANSWER: _AnswerForm}
        told = {name: form.__doc__ or "" for name, form in given.items()} | {
            ANSWER: "Give your answer. Call it exactly once, when you have seen what you need."
        }
        return tuple(
            {"name": name, "description": told[name], "inputSchema": {"json": inlined(form.model_json_schema())}}
            for name, form in given.items()
        )

    async def turn(self, messages: Sequence[JsonObject]) -> Turn:
        """The model's next turn; empty once the investigation has ended."""
        if not self.ended:
            self._bound()
        if self.ended:
            return Turn()
        self._turns += 1
        candidates = await self._converse.turn(
            "investigate",
            self._system,
            messages,
            self.tools,
            await self._budget.left(self._asked.incident_id),
            service=SERVICE,
            seconds=self._until - self._clock(),
            must_use=ANSWER if self._forced else "",
        )

        async def nobody() -> Turn:
            return Turn()

        answered = await self._reasoner.ask("investigate", self._asked, candidates, nobody)
        self.used += answered.used
        if answered.value == Turn():
            self.unanswered = True
            self.ended = f"no model answered: {answered.fell_back}"
        return answered.value

    async def use(self, name: str, arguments: JsonValue) -> ToolResult:
        """The result of a tool call, or an error message for the model."""
        if name != ANSWER:
            return await self.looks.take(name, arguments)
        if self.found is not None:
            return ToolResult("you answered before; that stands", refused=True)
        try:
            # Validated with its placeholders first, because errors are sent back to the model.
            suspicions_of(filled_in(_AnswerForm, arguments, Masks()).suspicions, self._told)
            form = filled_in(_AnswerForm, arguments, self._masks)
            self.found = suspicions_of(form.suspicions, self._situation), form.summary
        except Unusable as error:
            self._wrong = str(error)
            return ToolResult(f"this answer cannot be used: {error}", refused=True)
        self.ended = "it had its answer"
        return ToolResult("thank you")

    def press(self) -> str:
        """Require an answer after the model stopped without one; returns the message to send."""
        self._pressed = True
        return f"Call the tool `{ANSWER}` now."

    def _bound(self) -> None:
        """End the investigation, or force an answer, if a limit is reached."""
        counted = sum((usage.input_tokens or 0) + (usage.output_tokens or 0) for usage in self.used)
        if self._clock() >= self._until:
            self.ended = f"{MOST_SECONDS:.0f} s were over"
        elif self._forced >= MOST_FORCED:
            self.ended = f"it gave no answer that can be used{f': {self._wrong}' if self._wrong else ''}"
        elif self._pressed or self._turns >= MOST_TURNS or counted >= MOST_TOKENS:
            self._forced += 1
