"""Combines conditions on a payload's fields into alternatives, and keeps them as few and as short as it can."""

from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from itertools import permutations, product
from typing import NamedTuple

from incident_commander.core.oncall.matchers import compile_full_match
from incident_commander.oncall.payload_fields import PayloadField

from ...conditions import escape_re2_literal

MAX_TERMS = 64
"""How many alternatives a part of a template may have. Their number can double with each operator."""


class FieldCheck(NamedTuple):
    """The condition that a field's value is a text or matches a pattern, or that it does not if `holds` is false."""

    field: PayloadField
    value: str
    is_pattern: bool = False
    holds: bool = True

    @property
    def opposite(self) -> FieldCheck:
        return self._replace(holds=not self.holds)

    def passes(self, payload: object) -> bool:
        value = self.field.read(payload)
        if self.is_pattern:
            return compile_full_match(self.value, ignores_case=False)(value) == self.holds
        return (value == self.value) == self.holds


UNKNOWN = FieldCheck(PayloadField(filters=(("unknown", ""),)), "")
"""Stands for any condition that was not understood, and also for its opposite."""

Term = tuple[FieldCheck, ...]
"""Checks that must all pass."""
Formula = tuple[Term, ...]
"""Terms of which one must hold."""
ALWAYS: Formula = ((),)
NEVER: Formula = ()


def require_check(check: FieldCheck) -> Formula:
    """Return the formula that holds if a check passes."""
    return ((check,),)


def join_all(*formulas: Formula) -> Formula:
    """Return the formula that holds if all of these do. Raises ValueError if it has too many terms."""
    joined = ALWAYS
    for formula in formulas:
        joined = _simplify(first + second for first, second in product(joined, formula))
    return joined


def join_any(*formulas: Formula) -> Formula:
    """Return the formula that holds if any of these does. Raises ValueError if it has too many terms."""
    return _simplify(term for formula in formulas for term in formula)


def combine_values(formula: Formula) -> Formula:
    """Return a formula in which the terms that differ only in the value of their last check are one term."""
    groups: dict[object, list[Term]] = {}
    for term in formula:
        is_equality = bool(term) and term[-1].holds and not term[-1].is_pattern
        groups.setdefault((term[:-1], term[-1].field) if is_equality else term, []).append(term)
    combined = []
    for first, *others in groups.values():
        if others:
            pattern = "|".join(escape_re2_literal(term[-1].value) for term in (first, *others))
            combined.append((*first[:-1], FieldCheck(first[-1].field, pattern, is_pattern=True)))
        else:
            combined.append(first)
    return tuple(combined)


def _simplify(terms: Iterable[Term]) -> Formula:
    kept = [term for term in dict.fromkeys(map(_simplify_term, terms)) if term is not None]
    if len(kept) > MAX_TERMS:
        raise ValueError("there are too many alternatives")
    while _shorten_one_term(kept):
        pass
    return tuple(kept)


def _shorten_one_term(terms: list[Term]) -> bool:
    """Remove a term or a check that another term makes unnecessary, and return whether there was one."""
    for (_, term), (place, other) in permutations(enumerate(terms), 2):
        unmet = [check for check in term if not _follows_from(check, other)]
        if not unmet:
            del terms[place]
            return True
        if len(unmet) == 1 and unmet[0].opposite in other:
            shorter = tuple(check for check in other if check != unmet[0].opposite)
            if all(_follows_from(check, shorter) for check in term if check != unmet[0]):
                terms[place] = shorter
                return True
    return False


def _simplify_term(term: Term) -> Term | None:
    """Return a term without the checks that follow from its others, or None if it can never hold."""
    kept = list(dict.fromkeys(term))
    if any(_follows_from(check.opposite, kept) for check in kept):
        return None
    for check in tuple(kept):
        if _follows_from(check, [other for other in kept if other != check]):
            kept.remove(check)
    return tuple(kept)


def _follows_from(check: FieldCheck, term: Iterable[FieldCheck]) -> bool:
    return any(_implies(known, check) for known in term)


@lru_cache(maxsize=4096)
def _implies(known: FieldCheck, check: FieldCheck) -> bool:
    """Return True only if every payload that passes `known` passes `check`."""
    if known == check or UNKNOWN.field in (known.field, check.field):
        return known == check
    path = check.field.path
    if path and known == FieldCheck(PayloadField(path).then("type"), ""):  # The field is missing.
        return check.passes({})
    if known.holds and not known.is_pattern:
        if known.field == check.field:
            return check._replace(field=PayloadField()).passes(known.value)
        if known.field == PayloadField(path) and is_plain_text(known.value):
            return check._replace(field=PayloadField((), check.field.filters)).passes(known.value)
    if check.field != PayloadField(path).then("type") or known.field.path[: len(path)] != path or known.passes({}):
        return False
    # `known` needs its field to exist, and so everything that contains the field.
    below = known.field.path[len(path) :]
    if below and not below[0].lstrip("-").isdecimal():
        return check._replace(field=PayloadField()).passes("object")
    return check == FieldCheck(check.field, "", holds=False)


def is_plain_text(text: str) -> bool:
    """Return whether a field that reads as this text must be a string, and not a number, a list or missing."""
    with suppress(ValueError):
        float(text)
        return False
    return text not in ("", "true", "false", "null") and not text.startswith(("[", "{"))
