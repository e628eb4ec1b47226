"""Defines the trust levels of classes of actions, and the rules that raise and lower them.

From lowest to highest, the levels are `observe`, `advise`, `approve` and `auto`. Irreversible actions never rise above
`approve`, no matter how often they succeed. A person cannot set a higher level for them either.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Literal, Self, get_args

from pydantic import Field, field_validator, model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.plan import TRUST_LEVEL_WORDS, TRUST_LEVELS, ActionName, TrustLevel

from ..catalogue import Catalogue
from .rules import Decision

TRUST_FILE = Path(__file__).with_name("trust.toml")
Agreement = Literal["approved_and_verified", "reported"]
"""A confirmed success: either a plan was approved unchanged and passed its checks, or a person reported it as right."""
DEFAULT_LEVEL = "This is the default level."
"""The reason that is shown for a trust level that has never changed."""
COUNTS_AT: Mapping[Agreement, tuple[TrustLevel, ...]] = {
    "approved_and_verified": ("approve",),
    "reported": ("observe", "advise"),
}
"""For each kind of agreement (confirmed success), the trust levels at which it counts towards a promotion."""


TRUST_DECISIONS: Mapping[TrustLevel, Decision] = {
    "observe": "deny",
    "advise": "deny",
    "approve": "needs_approval",
    "auto": "allow",
}
"""The decision at each trust level, assuming that the policy allows the plan."""


class TrustError(ValueError):
    """A file of trust levels is not valid. The message names the file and the key."""


class BeyondTrust(ValueError):
    """The trust level is too high for a class of actions."""


class TrustRules(Value):
    """The rules that raise and lower the trust level of a class of actions, for live or for demo incidents.

    Attributes:
        agreements: The number of agreements (confirmed successes) that raise the level by one step.
        counted: The kinds of agreement that count.
        demoted_to: The highest level that a class keeps on a service after a measured failure there.
        start: The initial level of each class. It is `approve` for classes that the file does not list.
    """

    agreements: int = Field(ge=1)
    counted: tuple[Agreement, ...] = Field(min_length=1)
    demoted_to: TrustLevel
    start: dict[ActionName, TrustLevel] = Field(default={}, validate_default=True)

    @field_validator("start")
    @classmethod
    def _of_every_class(cls, start: dict[ActionName, TrustLevel]) -> dict[ActionName, TrustLevel]:
        return {name: start.get(name, "approve") for name in get_args(ActionName)}

    @model_validator(mode="after")
    def _demoting(self) -> Self:
        if self.demoted_to == "auto":
            raise ValueError("demoted_to cannot be 'auto', which is the highest level; choose a lower level")
        return self


class TrustState(Value):
    """The trust level of a class of actions, and the reason for that level.

    It also holds the number of agreements (confirmed successes) that were counted since the level was set.
    """

    level: TrustLevel
    agreements: int = Field(default=0, ge=0)
    reason: str

    @field_validator("reason")
    @classmethod
    def _reworded(cls, reason: str) -> str:
        """Replace the wording that earlier versions stored for the default level."""
        return DEFAULT_LEVEL if reason == "where this class begins" else reason

    @property
    def _word(self) -> str:
        return TRUST_LEVEL_WORDS[self.level]

    def apply_success(self, rules: TrustRules, highest: TrustLevel) -> TrustState:
        """Return the state after one more confirmed success.

        The level rises by one step once there are enough successes.
        """
        counted = self.agreements + 1
        above = TRUST_LEVELS[min(TRUST_LEVELS.index(self.level) + 1, TRUST_LEVELS.index(highest))]
        if counted < rules.agreements or above == self.level:
            return self.model_copy(update={"agreements": min(counted, rules.agreements)})
        return TrustState(
            level=above, reason=(f"The level was raised from {self._word} after {counted} confirmed successes.")
        )

    def apply_backtest(self, agreements: int, rules: TrustRules, highest: TrustLevel, evidence: str) -> TrustState:
        """Return the state after a backtest found `agreements` confirmed successes.

        If the current count is lower than `agreements`, it is raised to that number. The level rises by at most one
        step.
        """
        if agreements <= self.agreements:
            return self
        after = self.model_copy(update={"agreements": agreements - 1}).apply_success(rules, highest)
        if after.level == self.level:
            return after
        return TrustState(level=after.level, reason=f"The level was raised from {self._word} by {evidence}.")

    def reset_successes(self) -> TrustState:
        """Return the state after a person reported an action as wrong, which resets the count."""
        return self.model_copy(update={"agreements": 0})

    def apply_failure(self, rules: TrustRules, why: str) -> TrustState:
        """Return the state after an action made things worse or was undone.

        The level is lowered, and the count of successes is reset.
        """
        return self.lower_to(rules.demoted_to, why)

    def lower_to(self, highest: TrustLevel, why: str) -> TrustState:
        """Return the state with at most a certain level, and without its count of successes."""
        lower = min(self.level, highest, key=TRUST_LEVELS.index)
        if lower == self.level:
            return self.reset_successes()
        return TrustState(level=lower, reason=f"The level was lowered from {self._word}. {why}")


def get_highest_trust_level(action: ActionName, catalogue: Catalogue) -> TrustLevel:
    """Return the highest level that a class of actions can have."""
    return "auto" if catalogue[action].reversible and not catalogue[action].approval_only else "approve"


def explain_trust_cap(action: ActionName, catalogue: Catalogue) -> str:
    """Return why a class of actions cannot have the level `auto`."""
    return "always needs approval" if catalogue[action].approval_only else "cannot be undone"


def load_trust(path: Path, catalogue: Catalogue) -> TrustRules:
    """Read and validate a file of trust levels.

    Raises:
        TrustError: The file is not TOML, a value is invalid, or the level of an irreversible class is too high.
    """
    rules = load_toml(path, TrustRules, TrustError)
    for action, level in rules.start.items():
        highest = get_highest_trust_level(action, catalogue)
        if TRUST_LEVELS.index(level) > TRUST_LEVELS.index(highest):
            why = explain_trust_cap(action, catalogue)
            raise TrustError(f"{path}: start.{action}: it {why}, so its level can be at most {highest!r}")
    return rules
