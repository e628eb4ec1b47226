"""Defines what a model chooses a fix from: the possible actions, and the facts that can justify them."""

from collections.abc import Callable
from typing import Self

from ..base import ServiceName, Value
from .plan import Action, Plan


class MeasuredFact(Value):
    """A metric, the state of an object or a change, which was read from its source.

    Attributes:
        text: The fact as a sentence. It contains names from the telemetry, so it is untrusted.
    """

    service: ServiceName
    text: str


class PossibleFix(Value):
    """An action that can run on a component that a model has blamed.

    Attributes:
        cause: The position of that component's fault in `ModelInvestigation.suggestions`.
        description: What the action does, and what it helps against.
        support: The facts that show the fault in the action's target. A proposal must cite one of them.
    """

    action: Action
    plan: Plan
    cause: int
    description: str
    support: tuple[MeasuredFact, ...] = ()


class PossibleFixes(Value):
    """The actions that are possible for a conclusion, and all facts about their targets.

    An action appears once for each fault that it could belong to.
    """

    fixes: tuple[PossibleFix, ...] = ()
    facts: tuple[MeasuredFact, ...] = ()

    @property
    def actions(self) -> tuple[Action, ...]:
        """The distinct actions, in the order in which they are listed."""
        return tuple({each.action.content_digest(): each.action for each in self.fixes}.values())

    def only(self, is_kept: Callable[[PossibleFix], bool]) -> Self:
        """Return the fixes that meet a condition, with the same facts."""
        return self.model_copy(update={"fixes": tuple(filter(is_kept, self.fixes))})
