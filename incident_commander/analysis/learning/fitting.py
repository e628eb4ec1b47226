"""Fits the weights of the evidence rules to incidents with known causes.

The model is a softmax over an incident's candidate causes, as in the ranking. Projected gradient descent
maximises the probability of the correct service and the correct cause, with a Gaussian prior around the starting
weights.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from ...domain.base import ServiceName
from ...domain.findings import FaultKind
from ..root_cause.ranking import Row
from ..weights import Weights

PULL = 0.02
"""The regularisation strength.

This is the penalty, in log loss per example, for changing a weight by 100% of its starting value.
"""
_LEAST_FACTOR, _MOST_FACTOR = 0.25, 3.0
"""By default, a fitted weight stays between these multiples of its starting value."""
_STEPS, _FIRST_STEP = 300, 0.05


@dataclass(frozen=True, slots=True)
class Example:
    """A training example, consisting of the candidate causes of one diagnosis and the true cause.

    Attributes:
        service: The service that caused the incident, or None if nothing was wrong.
        kinds: The kinds of fault that count as correct. If it is empty, any kind is correct.
        weight: The weight of this example relative to the others.
        also_right: Other services that count as correct.
    """

    rows: Sequence[Row]
    service: ServiceName | None
    kinds: Collection[FaultKind] = ()
    weight: float = 1.0
    also_right: Collection[ServiceName] = ()

    def right_rows(self) -> tuple[list[bool], list[bool]]:
        """Return which rows have the correct service, and which rows have the correct service and kind of fault.

        If no row has the correct service, the rows that mean "no cause" count as correct. If no row has the correct
        kind of fault, a row with the fault `unknown` counts as correct. If there is no such row either, any row with
        the correct service counts.
        """
        there = [row.service is not None and row.service in (self.service, *self.also_right) for row in self.rows]
        if not any(there):
            there = [row.service is None for row in self.rows]
        for kinds in (self.kinds, ("unknown",) if self.kinds else ()):
            if any(exact := [right and row.fault in kinds for right, row in zip(there, self.rows, strict=True)]):
                return there, exact
        return there, there


def fit_weights(
    examples: Sequence[Example],
    start: Weights,
    pull: float = PULL,
    rules: Collection[str] | None = None,
    bounds: Mapping[str, tuple[float, float]] | None = None,
) -> dict[str, float]:
    """Return the weights that best fit the examples while staying close to `start`. The result is deterministic.

    Args:
        rules: The rules whose weights may change, or None for all rules.
        bounds: The minimum and maximum weight of each rule. By default, a weight can range from 0.25 to 3 times its
            starting value.
    """
    if not examples:
        return dict(start)
    names = list(start)
    first = np.array([start[name] for name in names])
    limits = np.sort(
        [(bounds or {}).get(name, (_LEAST_FACTOR * start[name], _MOST_FACTOR * start[name])) for name in names]
    )
    # Weights move in units of their own size, but small ones are not held tighter than a weight of 1.
    scale = np.maximum(np.abs(first), 1.0) * [rules is None or name in rules for name in names]
    rows = [row for example in examples for row in example.rows]
    strengths = np.array([[row.strengths.get(name, 0.0) for name in names] for row in rows])
    fixed = np.array([row.fixed for row in rows])
    owner = np.repeat(np.arange(len(examples)), [len(example.rows) for example in examples])
    starts = np.flatnonzero(np.diff(owner, prepend=-1))
    share = np.array([example.weight for example in examples])[owner] / sum(example.weight for example in examples)
    targets = [np.concatenate(each) for each in zip(*(example.right_rows() for example in examples), strict=True)]

    def softmax(scores: np.ndarray) -> np.ndarray:
        odds = np.exp(scores - np.maximum.reduceat(scores, starts)[owner])
        return np.asarray(odds / np.add.reduceat(odds, starts)[owner])

    weights, velocity = first.copy(), np.zeros(len(names))
    for step in range(_STEPS):
        scores = strengths @ weights + fixed
        error = softmax(scores) - np.mean([softmax(np.where(right, scores, -np.inf)) for right in targets], axis=0)
        gradient = scale * (strengths.T @ (share * error)) + 2 * pull * (weights - first) / np.maximum(scale, 1.0)
        velocity = 0.9 * velocity + gradient / (1.0 + 2 * pull)
        moved = weights - _FIRST_STEP * (1.0 - step / _STEPS) * scale * velocity
        weights = np.where(scale > 0, np.clip(moved, limits[:, 0], limits[:, 1]), first)
    return dict(zip(names, weights.tolist(), strict=True))
