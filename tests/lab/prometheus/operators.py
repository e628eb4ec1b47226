"""PromQL's binary operators, with the matching of vectors."""

from dataclasses import dataclass

import numpy as np

from .vectors import NAME, Labels, QueryError, Vector, identity, only, with_label, without

_ARITHMETIC = {
    "+": np.add,
    "-": np.subtract,
    "*": np.multiply,
    "/": np.divide,
    "%": np.fmod,
    "^": np.power,
    "atan2": np.arctan2,
}
_COMPARISONS = {
    "==": np.equal,
    "!=": np.not_equal,
    ">": np.greater,
    "<": np.less,
    ">=": np.greater_equal,
    "<=": np.less_equal,
}


@dataclass(frozen=True)
class Operation:
    """A binary operator with its modifiers.

    Attributes:
        on: Whether series match on `labels`, rather than on all other labels.
        many: The side that may have several series for each match: `left`, `right`, or empty for neither.
        copied: The labels that are taken from the other side.
    """

    operator: str
    as_bool: bool = False
    on: bool = False
    labels: tuple[str, ...] = ()
    many: str = ""
    copied: tuple[str, ...] = ()

    def apply(self, left: Vector | np.ndarray, right: Vector | np.ndarray) -> Vector | np.ndarray:
        """Combine two vectors or scalars."""
        if isinstance(left, Vector) and isinstance(right, Vector):
            return self._of_sets(left, right) if self.operator in ("and", "or", "unless") else self._paired(left, right)
        result = self._compute(*(side.values if isinstance(side, Vector) else side for side in (left, right)))
        vector = left if isinstance(left, Vector) else right
        if not isinstance(vector, Vector):
            return result
        return vector.where(result == 1) if self._filters else vector.computed(result)

    @property
    def _filters(self) -> bool:
        return self.operator in _COMPARISONS and not self.as_bool

    def _compute(self, left: np.ndarray, right: np.ndarray) -> np.ndarray:
        return (_ARITHMETIC | _COMPARISONS)[self.operator](left, right).astype(float)

    def _key(self, labels: Labels) -> frozenset[tuple[str, str]]:
        return identity(only(labels, *self.labels) if self.on else without(labels, NAME, *self.labels))

    def _of_sets(self, left: Vector, right: Vector) -> Vector:
        if self.operator != "or":
            matched = self._has_match(left, right)
            return left.where(matched if self.operator == "and" else ~matched)
        if not left.labels or not right.labels:
            return left if left.labels else right
        added = right.where(~self._has_match(right, left))
        values, present = np.vstack((left.values, added.values)), np.vstack((left.present, added.present))
        return Vector([*left.labels, *added.labels], values, present).merged()

    def _has_match(self, vector: Vector, other: Vector) -> np.ndarray:
        theirs = other.grouped(self._key)
        matched = np.zeros_like(vector.present)
        for key, rows in vector.grouped(self._key).items():
            if key in theirs:
                matched[rows] = other.present[theirs[key]].any(axis=0)
        return matched

    def _paired(self, left: Vector, right: Vector) -> Vector:
        many, one = (right, left) if self.many == "right" else (left, right)
        partners = one.grouped(self._key)
        for key, rows in partners.items():
            if len(rows) > 1 and ((one.present[rows].sum(axis=0) > 1) & many.present.any(axis=0)).any():
                raise QueryError(
                    f"found duplicate series for the match group {dict(sorted(key))}; "
                    "many-to-many matching not allowed: matching labels must be unique on one side"
                )
        pairs = [(row, other) for row, own in enumerate(many.labels) for other in partners.get(self._key(own), ())]
        many, one = many.rows([pair[0] for pair in pairs]), one.rows([pair[1] for pair in pairs])
        left, right = (one, many) if self.many == "right" else (many, one)
        result, present = self._compute(left.values, right.values), left.present & right.present
        if self._filters:
            result, present = left.values, present & (result == 1)
        if not self.many:
            keys = Vector([dict(self._key(labels)) for labels in many.labels], result, present)
            keys.merged("multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)")
        labels = [self._labels(own, other) for own, other in zip(many.labels, one.labels, strict=True)]
        found = Vector(labels, result, present).where()
        return found.merged("multiple matches for labels: grouping labels must ensure unique matches")

    def _labels(self, own: Labels, other: Labels) -> Labels:
        labels = own if self._filters else without(own, NAME)
        if not self.many:
            return only(labels, *self.labels) if self.on else without(labels, *self.labels)
        for name in self.copied:
            labels = with_label(labels, name, other.get(name, ""))
        return labels
