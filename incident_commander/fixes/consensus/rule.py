"""Loads and validates the quorum rule, which sets the voters' weights and the number of votes that a plan needs."""

from collections.abc import Iterable
from fractions import Fraction
from pathlib import Path
from typing import Self

from pydantic import Field, model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.ballot import QuorumRule, Voter

QUORUM_FILE = Path(__file__).with_name("quorum.toml")


class QuorumError(ValueError):
    """Raised when the quorum file is invalid. The message identifies the file and the key."""


class _QuorumData(Value):
    n: int = Field(ge=1)
    f: int = Field(ge=0)
    weights: dict[Voter, float]

    @model_validator(mode="after")
    def _sound(self) -> Self:
        if self.n < 3 * self.f + 1:
            raise ValueError(f"n = {self.n} voters tolerate {(self.n - 1) // 3} faulty ones, not f = {self.f}")
        if len(self.weights) != self.n:
            raise ValueError(f"n = {self.n}, but {len(self.weights)} weights are given")
        for voter, weight in self.weights.items():
            if not 0 < sum_voter_weights(self.weights, [voter]) < Fraction(1, 3):
                raise ValueError(f"the weight of {voter} is {weight}; each must be above 0 and below 1/3")
        if sum_voter_weights(self.weights, self.weights) != 1:
            raise ValueError(f"the weights add up to {float(sum_voter_weights(self.weights, self.weights))}, not to 1")
        return self


def required_ballots(n: int, f: int) -> int:
    """Return how many of n voters must agree, so that any two quorums have an honest voter in common.

    The result is ceil((n + f + 1) / 2).

    Source: D. Malkhi and M. Reiter, Byzantine quorum systems, Distributed Computing 11 (1998): masking by intersection.
    """
    return (n + f + 2) // 2


def sum_voter_weights(weights: dict[Voter, float], voters: Iterable[Voter]) -> Fraction:
    """Return the combined weight of the given voters as an exact fraction, without floating-point error."""
    return sum((Fraction(repr(weights[voter])) for voter in voters), Fraction(0))


def load_quorum_rule(path: Path = QUORUM_FILE) -> QuorumRule:
    """Read and validate the quorum rule.

    Raises:
        QuorumError: The file is not valid TOML, or its numbers are inconsistent. The message gives the reason.
    """
    data = load_toml(path, _QuorumData, QuorumError)
    return QuorumRule(n=data.n, f=data.f, required=required_ballots(data.n, data.f), weights=data.weights)
