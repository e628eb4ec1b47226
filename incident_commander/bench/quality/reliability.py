"""Measures how well stated probabilities match outcomes (Brier score, reliability) and fits a monotone correction."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

import numpy as np

from incident_commander.core.telemetry import FloatArray
from incident_commander.diagnosis.learning.calibration import Band, LogOdds, ProbabilityReliability

_MIN_PROBABILITY = 1e-4
"""The minimum distance of a probability from 0 and 1. Values are clipped so that their log odds are finite."""
_MAX_NEWTON_STEPS = 50
_CONVERGED_STEP = 1e-9
_BANDS = 10


@dataclass(frozen=True, slots=True)
class StatedProbability:
    """A predicted probability, and whether the prediction came true."""

    probability: float
    came_true: bool


def measure_reliability(statements: Sequence[StatedProbability]) -> ProbabilityReliability | None:
    """Compare predicted probabilities with the outcomes. Return None if there are no predictions."""
    if not statements:
        return None
    probabilities, came = _arrays(statements)
    bands = group_into_bands(statements, [edge / _BANDS for edge in range(_BANDS + 1)])
    return ProbabilityReliability(
        count=len(statements),
        true=int(came.sum()),
        brier=float(np.mean((probabilities - came) ** 2)),
        base_brier=float(np.mean((came.mean() - came) ** 2)),
        error=sum(abs(band.stated * band.count - band.true) for band in bands) / len(statements),
        bands=bands,
    )


def group_into_bands(statements: Sequence[StatedProbability], edges: Sequence[float]) -> tuple[Band, ...]:
    """Group the predictions into probability bands, whose edges rise from 0 to 1. Empty bands are left out."""
    probabilities, came = _arrays(statements)
    place = np.digitize(probabilities, edges[1:-1])
    return tuple(
        Band(
            low=low, high=high, count=int(own.sum()), stated=float(probabilities[own].mean()), true=int(came[own].sum())
        )
        for band, (low, high) in enumerate(pairwise(edges))
        if (own := place == band).any()
    )


def fit_log_odds(statements: Sequence[StatedProbability]) -> LogOdds:
    """Fit the calibration that maximises the likelihood of the outcomes (Platt 1999; Lin, Lin and Weng 2007).

    The fit uses Newton's method. A weak prior, worth about one prediction, keeps the calibration close to the identity.
    Without the prior, a small or perfectly separable set of predictions would push the probabilities to 0 or 1.
    """
    if not statements:
        return LogOdds()
    probabilities, came = _arrays(statements)
    held = np.clip(probabilities, _MIN_PROBABILITY, 1.0 - _MIN_PROBABILITY)
    odds = np.log(held / (1.0 - held))
    features = np.column_stack((odds, np.ones_like(odds)))
    unchanged = np.array([1.0, 0.0])
    weights = unchanged.copy()
    for _ in range(_MAX_NEWTON_STEPS):
        predicted = 1.0 / (1.0 + np.exp(-np.clip(features @ weights, -500.0, 500.0)))
        gradient = features.T @ (predicted - came) + (weights - unchanged)
        curvature = features.T @ (features * (predicted * (1.0 - predicted))[:, None]) + np.eye(2)
        step = np.linalg.solve(curvature, gradient)
        # Newton's full step may overshoot if all probabilities are already near 0 or 1.
        weights = weights - step / max(1.0, float(np.abs(step).max()))
        if float(np.abs(step).max()) < _CONVERGED_STEP:
            break
    return LogOdds(slope=float(np.clip(weights[0], 0.05, 10.0)), shift=float(np.clip(weights[1], -10.0, 10.0)))


def calibrate_predictions(statements: Sequence[StatedProbability], calibrate: LogOdds) -> list[StatedProbability]:
    """Return the same predictions with calibrated probabilities."""
    return [StatedProbability(calibrate(each.probability), each.came_true) for each in statements]


def _arrays(statements: Sequence[StatedProbability]) -> tuple[FloatArray, FloatArray]:
    return (
        np.array([each.probability for each in statements], dtype=np.float64),
        np.array([float(each.came_true) for each in statements]),
    )
