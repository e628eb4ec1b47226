"""A conversation of many turns through the real Strands loop, and the rules by which Claude caches and signs."""

import json
from dataclasses import dataclass, field

from incident_commander.llm.chat import ANSWER, ChatTurn, TurnRequest, compute_cache_key
from incident_commander.llm.investigation.strands_loop import run_conversation
from incident_commander.llm.investigation.turns import ToolResult

from .endpoints import ASKED, TOOLS

BYTES_PER_TOKEN, OUTPUT_TOKENS = 4, 400
NO_TEMPERATURE = "`temperature` is deprecated for this model."
NO_FORCING = 'tool_choice: type "tool" and "any" are not supported for this model.'
WRONG_SIGNATURE = (
    "messages.1.content.0: Invalid `signature` in `thinking` block. The block is bound to a different conversation. "
    "The `tools` list differs from the one this block was created with."
)


@dataclass
class LongConversation:
    """Starts with 10,000 tokens and grows by at least 1,200 a turn. The last `forced` turns must answer."""

    chat: object
    turns: int
    forced: int = 1
    specifications = TOOLS
    used: list = field(default_factory=list)
    is_over: bool = False

    async def run(self):
        await run_conversation(self, "word" * 10_000)
        return self.used

    async def turn(self, messages):
        self.turns -= 1
        if self.turns < 0:
            self.is_over = True
            return ChatTurn()
        must_use = ANSWER if self.turns < self.forced else ""
        answered = await self.chat.turn(
            ASKED, TurnRequest("investigate", "Judge.", messages, TOOLS, 4000, 300, must_use)
        )
        self.used += answered.used
        return answered.value

    async def use(self, name, arguments):
        return ToolResult("line" * 1_200)


@dataclass
class PromptCache:
    """Counts tokens as Claude does. A change of the tool choice invalidates the cached messages."""

    prefixes: set = field(default_factory=set)

    def count(self, head, blocks, marked):
        """Return the uncached, read and written tokens. `marked` is the number of blocks before the cache point."""

        def tokens(count):
            return len(json.dumps([head, blocks[:count]], default=str)) // BYTES_PER_TOKEN if count else 0

        read = max(
            (count for count in range(marked + 1) if signature(head, blocks[:count]) in self.prefixes), default=0
        )
        if marked:
            self.prefixes.add(signature(head, blocks[:marked]))
        return tokens(len(blocks)) - tokens(marked), tokens(read), tokens(marked) - tokens(read)


def signature(*prefix):
    return compute_cache_key(json.dumps(prefix, sort_keys=True, default=str))
