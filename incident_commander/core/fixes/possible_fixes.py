"""Defines what a model chooses a fix from: the possible actions, and the facts that can justify them."""

from collections.abc import Callable, Mapping
from typing import Self

from ..base import Digest, ServiceName, UtcDatetime, Value
from .arguments import ArgumentSpec
from .plan import AMOUNT_ARGUMENTS, MAX_STEPS, Action, ActionName, Argument, Plan

ChosenValues = Mapping[Digest, Mapping[str, Argument]]
"""The values that a model gave the parameters of some fixes, by `PossibleFix.key`."""


class FixRefused(Exception):
    """A fix cannot run as it was chosen. The message says why, so that a model can choose again."""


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
        description: What the action does.
        support: The facts that are evidence for the action. A proposal must cite one of them.
        parameters: What the model chooses. `action` and `plan` are only examples until it has.
        key: Identifies the fix when the fixes are listed again with the chosen values.
        blocked_by: If the configuration keeps the action from running, sentences that name the settings to change.
        undoes_change_at: When the change that the action undoes was made.
        same_as: The general action that makes the same change to the target, if there is one.
    """

    action: Action
    plan: Plan
    cause: int
    description: str
    support: tuple[MeasuredFact, ...] = ()
    parameters: dict[str, ArgumentSpec] = {}
    key: Digest | None = None
    blocked_by: str = ""
    undoes_change_at: UtcDatetime | None = None
    same_as: ActionName | None = None

    @property
    def is_example(self) -> bool:
        """Whether other values of its parameters make it another fix, and not only a larger or a smaller one."""
        # A runbook's parameter may be called `size` too, but it is not one of the action's own arguments.
        return not self.parameters.keys() <= AMOUNT_ARGUMENTS.intersection(self.action.arguments)


class PossibleFixes(Value):
    """The actions that are possible for a conclusion, and all facts about their targets.

    An action appears once for each fault that it could belong to.

    Attributes:
        blocked: The fixes that have evidence too, but that the configuration does not allow. None is ever proposed.
        repeatable: The restarts that were already tried. Each is possible only as a later step of another fix.
        max_steps: How many of the actions one fix may have.
    """

    fixes: tuple[PossibleFix, ...] = ()
    blocked: tuple[PossibleFix, ...] = ()
    facts: tuple[MeasuredFact, ...] = ()
    repeatable: tuple[PossibleFix, ...] = ()
    max_steps: int = MAX_STEPS

    @property
    def actions(self) -> tuple[Action, ...]:
        """The distinct actions, in the order in which they are listed."""
        return tuple({each.action.content_digest(): each.action for each in self.fixes}.values())

    def without_repetitions(self) -> Self:
        """Leave out each fix whose change is also made by a general action that can run."""
        general = {(fix.action.name, fix.action.target) for fix in self.fixes}
        return self.only(lambda fix: (fix.same_as, fix.action.target) not in general)

    def only(self, is_kept: Callable[[PossibleFix], bool]) -> Self:
        """Return the fixes that meet a condition, with the same facts."""
        kept = {"fixes": tuple(filter(is_kept, self.fixes)), "blocked": tuple(filter(is_kept, self.blocked))}
        return self.model_copy(update=kept)
