"""PromQL's aggregation operators, which combine the series of each group."""

from collections.abc import Callable, Iterator

import numpy as np

from .vectors import Labels, Vector, identity, number_text, with_label

Grouping = Callable[[Labels], Labels]
"""Returns the labels of the group that a series belongs to."""


def aggregate(operator: str, vector: Vector, grouping: Grouping, parameter: np.ndarray | str | None) -> Vector:
    """Apply one of `OPERATORS`."""
    if operator == "count_values":
        return _count_values(vector, grouping, str(parameter))

    def results() -> Iterator[tuple[Labels, np.ndarray, np.ndarray]]:
        for rows in vector.grouped(lambda labels: identity(grouping(labels))).values():
            values, present = vector.values[rows].T, vector.present[rows].T
            if operator in ("topk", "bottomk"):
                order = np.lexsort((-values if operator == "topk" else values, ~present))
                kept = present & (order.argsort() < np.trunc(parameter)[:, None])
                yield from zip((vector.labels[row] for row in rows), values.T, kept.T, strict=True)
            else:
                reduce, given = (quantile, (parameter,)) if operator == "quantile" else (REDUCTIONS[operator], ())
                yield grouping(vector.labels[rows[0]]), reduce(values, present, *given), present.any(axis=-1)

    return Vector.of(results(), vector.times)


def quantile(values: np.ndarray, present: np.ndarray, share: np.ndarray) -> np.ndarray:
    """Return the interpolated quantile along the last axis. As in Prometheus, NaN is the smallest value."""
    order = np.lexsort((np.where(np.isnan(values), -np.inf, values), ~present))
    ordered, highest = np.take_along_axis(values, order, axis=-1), np.maximum(present.sum(axis=-1) - 1, 0)
    rank = np.clip(np.nan_to_num(share), 0, 1) * highest
    below = rank.astype(int)
    low, high = (
        np.take_along_axis(ordered, place[..., None], axis=-1)[..., 0]
        for place in (below, np.minimum(below + 1, highest))
    )
    found = low * (1 - (rank - below)) + high * (rank - below)
    return np.select([np.isnan(share), share < 0, share > 1], [np.nan, -np.inf, np.inf], found)


def _count_values(vector: Vector, grouping: Grouping, label: str) -> Vector:
    counts: dict[frozenset[tuple[str, str]], np.ndarray] = {}
    for labels, values, present in zip(vector.labels, vector.values, vector.present, strict=True):
        for time in np.flatnonzero(present):
            group = with_label(grouping(labels), label, number_text(values[time]))
            counts.setdefault(identity(group), np.zeros(vector.times))[time] += 1
    return Vector.of(((dict(group), count, count > 0) for group, count in counts.items()), vector.times)


def _sum(values: np.ndarray, present: np.ndarray) -> np.ndarray:
    return np.where(present, values, 0).sum(axis=-1)


def _mean(values: np.ndarray, present: np.ndarray) -> np.ndarray:
    return _sum(values, present) / present.sum(axis=-1)


def _variance(values: np.ndarray, present: np.ndarray) -> np.ndarray:
    return _mean((values - _mean(values, present)[..., None]) ** 2, present)


REDUCTIONS: dict[str, Callable[[np.ndarray, np.ndarray], np.ndarray]] = {
    "sum": _sum,
    "avg": _mean,
    "count": lambda values, present: present.sum(axis=-1),
    "group": lambda values, present: present.any(axis=-1),
    "min": lambda values, present: np.fmin.reduce(np.where(present, values, np.nan), axis=-1),
    "max": lambda values, present: np.fmax.reduce(np.where(present, values, np.nan), axis=-1),
    "stdvar": _variance,
    "stddev": lambda values, present: np.sqrt(_variance(values, present)),
}
"""Functions that reduce the present values along the last axis."""
OPERATORS = (*REDUCTIONS, "quantile", "topk", "bottomk", "count_values")
