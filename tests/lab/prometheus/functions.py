"""The PromQL functions of instant vectors and scalars. A scalar is an array with one value for each time."""

import re
from collections.abc import Callable
from datetime import UTC, datetime

import numpy as np

from .vectors import NAME, Labels, QueryError, Vector, identity, regex, with_label, without

_LABEL_NAME = re.compile(r"[a-zA-Z_]\w*", re.ASCII)
_REFERENCE = re.compile(r"\$(?:(\$)|(\w+)|\{(\w+)\})", re.ASCII)
_MATH = {
    "abs": np.abs,
    "ceil": np.ceil,
    "floor": np.floor,
    "exp": np.exp,
    "ln": np.log,
    "log2": np.log2,
    "log10": np.log10,
    "sqrt": np.sqrt,
    "sgn": np.sign,
}
DATE_PARTS: dict[str, Callable[[datetime], int]] = {
    "minute": lambda moment: moment.minute,
    "hour": lambda moment: moment.hour,
    "day_of_week": lambda moment: moment.isoweekday() % 7,
    "day_of_month": lambda moment: moment.day,
    "month": lambda moment: moment.month,
    "year": lambda moment: moment.year,
}


def as_vector(scalar: np.ndarray) -> Vector:
    return Vector([{}], scalar[None, :], np.ones((1, len(scalar)), dtype=bool))


def _as_scalar(vector: Vector) -> np.ndarray:
    return np.where(vector.present.sum(axis=0) == 1, np.where(vector.present, vector.values, 0).sum(axis=0), np.nan)


def _date_part(part: Callable[[datetime], int], vector: Vector) -> Vector:
    of_seconds = np.vectorize(lambda seconds: part(datetime.fromtimestamp(seconds, UTC)), otypes=[float])
    return vector.computed(of_seconds(np.where(vector.present, vector.values, 0)))


def _relabelled(vector: Vector, target: str, change: Callable[[Labels], Labels]) -> Vector:
    if not _LABEL_NAME.fullmatch(target):
        raise QueryError(f"invalid destination label name: {target}")
    return Vector([change(labels) for labels in vector.labels], vector.values, vector.present).merged()


def _label_replace(vector: Vector, target: str, replacement: str, source: str, pattern: str) -> Vector:
    compiled = regex(pattern)

    def change(labels: Labels) -> Labels:
        if not (found := compiled.fullmatch(labels.get(source, ""))):
            return labels
        groups = {str(number): text for number, text in enumerate((found[0], *found.groups()))} | found.groupdict()
        value = _REFERENCE.sub(lambda used: used[1] or groups.get(used[2] or used[3]) or "", replacement)
        return with_label(labels, target, value)

    return _relabelled(vector, target, change)


def _label_join(vector: Vector, target: str, separator: str, *sources: str) -> Vector:
    def change(labels: Labels) -> Labels:
        return with_label(labels, target, separator.join(labels.get(source, "") for source in sources))

    return _relabelled(vector, target, change)


def _sorted(vector: Vector, sign: int) -> Vector:
    return vector.rows(np.argsort(sign * vector.values[:, 0], kind="stable"))


def _histogram_quantile(share: np.ndarray, vector: Vector) -> Vector:
    vector = vector.rows([row for row, labels in enumerate(vector.labels) if _bound(labels) is not None])
    results = []
    for rows in vector.grouped(lambda labels: identity(without(labels, "le"))).values():
        buckets = vector.rows(rows)
        bounds, values = np.array([_bound(labels) for labels in buckets.labels]), np.full(vector.times, np.nan)
        times_by_buckets: dict[bytes, list[int]] = {}
        for time in np.flatnonzero(buckets.present.any(axis=0)):
            times_by_buckets.setdefault(buckets.present[:, time].tobytes(), []).append(time)
        for times in times_by_buckets.values():
            held = buckets.present[:, times[0]]
            values[times] = _within_buckets(share[times], bounds[held], buckets.values[held][:, times])
        results.append((without(buckets.labels[0], "le", NAME), values, buckets.present.any(axis=0)))
    return Vector.of(results, vector.times).merged()


def _bound(labels: Labels) -> float | None:
    try:
        return float(labels.get("le", ""))
    except ValueError:
        return None


def _within_buckets(share: np.ndarray, bounds: np.ndarray, counts: np.ndarray) -> np.ndarray:
    """Interpolate a quantile at each time. `counts` has one row for each of the upper `bounds`."""
    edges, places = np.unique(bounds, return_inverse=True)
    found = np.full(len(share), np.nan)
    if len(edges) > 1 and edges[-1] == np.inf:
        totals = np.zeros((len(edges), len(share)))
        np.add.at(totals, places, counts)
        totals = np.maximum.accumulate(totals)
        rank, times = share * totals[-1], np.arange(len(share))
        bucket = (totals[:-1] < rank).sum(axis=0)
        start, before = np.where(bucket, edges[bucket - 1], 0), np.where(bucket, totals[bucket - 1, times], 0)
        inside = start + (edges[bucket] - start) * (rank - before) / (totals[bucket, times] - before)
        special = [~(totals[-1] > 0), bucket == len(edges) - 1, (bucket == 0) & (edges[0] <= 0)]
        found = np.select(special, [np.nan, edges[-2], edges[0]], inside)
    return np.select([share < 0, share > 1], [-np.inf, np.inf], found)


FUNCTIONS: dict[str, Callable[..., Vector | np.ndarray]] = {
    **{name: lambda vector, of=of: vector.computed(of(vector.values)) for name, of in _MATH.items()},
    **{name: lambda vector, part=part: _date_part(part, vector) for name, part in DATE_PARTS.items()},
    "round": lambda vector, unit=1.0: vector.computed(np.floor(vector.values * (1 / unit) + 0.5) / (1 / unit)),
    "clamp": lambda vector, low, high: vector.computed(np.clip(vector.values, low, high)).where(~(high < low)),
    "clamp_min": lambda vector, low: vector.computed(np.maximum(vector.values, low)),
    "clamp_max": lambda vector, high: vector.computed(np.minimum(vector.values, high)),
    "vector": as_vector,
    "scalar": _as_scalar,
    "label_replace": _label_replace,
    "label_join": _label_join,
    "sort": lambda vector: _sorted(vector, 1),
    "sort_desc": lambda vector: _sorted(vector, -1),
    "histogram_quantile": _histogram_quantile,
}
