"""Tracks the tokens and the time that are left for a model's work."""

import time
from collections.abc import Callable
from dataclasses import dataclass, field

CHOICE_SHARE = 0.2
"""The share of the tokens and of the time that is kept for choosing a fix. By default, it pays for three attempts."""
WRITING_SHARE = 0.45
"""The share that is kept if a written fix could run. It also pays for a few tool calls, and for the second request."""


@dataclass(slots=True)
class Allowance:
    """The remaining tokens and time for an investigation, or of an answer to a person.

    Attributes:
        spent: A sentence that explains why the allowance is used up. It is empty while some allowance remains.
        used_tokens: The tokens so far. A token from the prompt cache counts in proportion to its price.
        reserved_share: The share that is kept for later questions. Tool calls never use it. An answer may use it,
            because the later questions depend on that answer.
    """

    tokens: int
    seconds: float
    clock: Callable[[], float] = time.monotonic
    spent: str = ""
    used_tokens: int = 0
    reserved_share: float = 0.0
    _began: float = field(init=False)
    _stage_began: float = field(init=False)

    def __post_init__(self) -> None:
        self._began = self._stage_began = self.clock()

    def begin_stage(self, reserved_share: float) -> None:
        """Begin another question, which must leave a share of the whole allowance to those after it."""
        self.reserved_share = reserved_share
        self._stage_began = self.clock()

    @property
    def seconds_left(self) -> float:
        """The seconds until the time limit is reached."""
        return self._began + self.seconds - self.clock()

    @property
    def tokens_left(self) -> int:
        """The tokens until the token limit is reached."""
        return self.tokens - self.used_tokens

    @property
    def unreserved_tokens(self) -> int:
        """The tokens until only the reserve is left."""
        return self.tokens_left - int(self.reserved_share * self.tokens)

    def find_near_limit(self, turns: int, turn_tokens: int) -> str:
        """Return the name of the limit that leaves room for only one more turn, or an empty string if none does.

        Args:
            turns: The turns of this stage so far, from which the duration of a turn is estimated.
        """
        turn_seconds = (self.clock() - self._stage_began) / max(1, turns)
        if self.seconds_left - self.reserved_share * self.seconds < 2 * turn_seconds:
            return "time"
        return "allowance of tokens" if self.unreserved_tokens < 2 * turn_tokens else ""

    def allows(self, tokens: int) -> bool:
        """Return whether the remaining allowance permits a call that uses up to this many tokens."""
        if not self.spent and self.seconds_left <= 0:
            self.spent = f"The time limit of {self.seconds:g} seconds was reached."
        elif not self.spent and tokens > self.tokens_left:
            self.spent = f"The limit of {self.tokens:,} tokens was reached."
        return not self.spent
