"""Tracks the tokens and the time that are left for a model's work."""

import time
from collections.abc import Callable
from dataclasses import dataclass, field


@dataclass(slots=True)
class Allowance:
    """The remaining tokens and time for an investigation, or of an answer to a person.

    Attributes:
        spent: A sentence that explains why the allowance is used up. It is empty while some allowance remains.
    """

    tokens: int
    seconds: float
    clock: Callable[[], float] = time.monotonic
    spent: str = ""
    used_tokens: int = 0
    _began: float = field(init=False)

    def __post_init__(self) -> None:
        self._began = self.clock()

    @property
    def seconds_left(self) -> float:
        """The seconds until the time limit is reached."""
        return self._began + self.seconds - self.clock()

    def allows(self, tokens: int) -> bool:
        """Return whether the remaining allowance permits a call that uses up to this many tokens."""
        if not self.spent and self.seconds_left <= 0:
            self.spent = f"The time limit of {self.seconds:g} seconds was reached."
        elif not self.spent and self.used_tokens + tokens > self.tokens:
            self.spent = f"The limit of {self.tokens:,} tokens was reached."
        return not self.spent
