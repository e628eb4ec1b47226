"""Merges log templates that differ only in words that take many values.

A form is the sequence of tokens in a log line. Forms with the same length and punctuation are compared, as in Brain (Yu
et al., IEEE TSC 2023). Distinct forms are counted rather than lines, so that one frequent value cannot hide the others.
A word is variable if many other words, or an obvious variable such as a number, appear in the same context. If a word
has only a few alternatives, as states, verbs and methods do, each alternative keeps its own template.
"""

import re
from collections.abc import Iterable

from .condensing import condensed
from .covering import Cover
from .scanning import VARIABLE, Form, is_mark
from .spans import merge_spans
from .words import MANY, expects_value, is_resource_name, meaningful_words

_MANY_IN_PROSE = 6
"""The number of distinct plain words that make a position in a sentence a variable."""
_LITTLE_CONTEXT = 8
"""The same number for the first word, or for a line that has only one other meaningful word."""
_VERY_MANY = 10
"""The same number for status words in capital letters and for inflected verbs, such as `started`."""
_MOST_ROUNDS = 6
_STATE = re.compile(r"[A-Z][A-Z_]+(?: .*)?|[A-Za-z]+(?:ed|ing)")
_FUNCTION_NAME = re.compile(r"[A-Za-z][a-z]+(?:[A-Z][a-z]*)+")


def unify(forms: Iterable[Form], constants: frozenset[str] = frozenset()) -> dict[Form, Form]:
    """Map each token sequence to its template, which has `<*>` in place of each variable word.

    Words in `constants` are never treated as variables.
    """
    general = {form: condensed(form) for form in forms}
    for _ in range(_MOST_ROUNDS):
        found: dict[Form, Form] = {}
        for alike in _alike(set(general.values()), constants):
            found |= _unified(alike)
        found = found or merge_spans(set(general.values()), constants)
        if not found:
            break
        general = {form: condensed(_last(now, found)) if now in found else now for form, now in general.items()}
    return general


def _last(form: Form, found: dict[Form, Form]) -> Form:
    while form in found:
        form = found[form]
    return form


def _alike(forms: set[Form], constants: frozenset[str]) -> list[list[Form]]:
    """Group forms by length, punctuation and constants, in a deterministic order. Single-form groups are omitted."""
    classes: dict[Form, list[Form]] = {}
    for form in forms:
        shape = tuple(token if token in constants or is_mark(token) else "" for token in form)
        classes.setdefault(shape, []).append(form)
    return [sorted(members) for members in classes.values() if len(members) > 1]


def _unified(forms: list[Form]) -> dict[Form, Form]:
    """Merge similar forms, and map each form that changed to its merged form."""
    now = {form: form for form in forms}
    for _ in range(_MOST_ROUNDS):
        left = sorted(set(now.values()))
        found = _by_one_word(left) or _by_anchors(left) or _by_names(left)
        if not found:
            break
        made = Cover(found.values())
        for form in left:
            general = found.get(form) or made.of(form)
            if general is not None:
                found[form] = general
        now = {form: found.get(current, current) for form, current in now.items()}
    return {form: general for form, general in now.items() if form != general}


def _columns(forms: list[Form]) -> list[int]:
    return [i for i in range(len(forms[0])) if any(form[i] != forms[0][i] for form in forms)]


def _by_one_word(forms: list[Form]) -> dict[Form, Form]:
    """Merge forms that differ in one word, starting with the word that has the most values."""
    candidates: list[tuple[int, int, Form, list[Form]]] = []
    for i in _columns(forms):
        same: dict[Form, list[Form]] = {}
        for form in forms:
            same.setdefault(form[:i] + form[i + 1 :], []).append(form)
        candidates += [(-len(group), i, rest, group) for rest, group in same.items() if len(group) > 1]
    candidates.sort()
    found: dict[Form, Form] = {}
    for _, i, rest, group in candidates:
        left = [form for form in group if form not in found]
        if len(left) > 1 and _varies([form[i] for form in left], i, rest):
            found |= dict.fromkeys(left, (*rest[:i], VARIABLE, *rest[i:]))
    return found


def _by_anchors(forms: list[Form]) -> dict[Form, Form]:
    """Merge forms that have the same frequent words and differ only in rare ones."""
    if len(forms) < MANY:
        return {}
    columns = _columns(forms)
    support: dict[tuple[int, str], int] = {}
    for form in forms:
        for i in columns:
            support[i, form[i]] = support.get((i, form[i]), 0) + 1
    anchored: dict[Form, list[Form]] = {}
    for form in forms:
        kept = list(form)
        for i in columns:
            if support[i, form[i]] < MANY:
                kept[i] = VARIABLE
        anchored.setdefault(tuple(kept), []).append(form)
    found: dict[Form, Form] = {}
    for kept_form, group in anchored.items():
        holes = [i for i in columns if kept_form[i] == VARIABLE and any(form[i] != VARIABLE for form in group)]
        rest = tuple(token for i, token in enumerate(kept_form) if i not in holes)
        values = {i: sorted({form[i] for form in group}) for i in holes}
        varying = all(len(values[i]) >= MANY and _varies(values[i], i, kept_form) for i in holes)
        if holes and varying and meaningful_words(rest) > len(holes):
            found |= dict.fromkeys(group, kept_form)
    return found


def _by_names(forms: list[Form]) -> dict[Form, Form]:
    """Merge token sequences that differ only in the names of hosts, files or packages.

    A name at the start of a line is kept, because it is the line's source or subject.
    """
    groups: dict[Form, list[Form]] = {}
    for form in forms:
        masked = (form[0], *(VARIABLE if is_resource_name(token) else token for token in form[1:]))
        groups.setdefault(masked, []).append(form)
    found: dict[Form, Form] = {}
    for masked, group in groups.items():
        if len(group) > 1 and meaningful_words(masked) > 0:
            holes = _columns(group)
            found |= dict.fromkeys(group, tuple(VARIABLE if i in holes else t for i, t in enumerate(group[0])))
    return found


def _varies(values: list[str], i: int, rest: Form) -> bool:
    """Return whether the word at position `i` is a variable, given its distinct values and the rest of its form."""
    context = meaningful_words(rest)
    if context == 0:
        return False
    if VARIABLE in values and (context > 1 or i > 0):
        return True
    expected = expects_value(rest[:i])
    if not expected and _mostly(values, _FUNCTION_NAME) and (i == 0 or rest[i - 1] == ":" or min(values)[0].islower()):
        return False
    if _mostly(values, _STATE):
        return len(values) >= _VERY_MANY
    if i > 0 and rest[i - 1].lower() in ("user", "username"):
        return True
    names = sum(value.endswith(VARIABLE) or is_resource_name(value) for value in values)
    if expected and context > 1 and 0 < names < len(values):
        return True  # The alternatives of one message look alike; `web<*>` and `search` are two hosts.
    if context == 1 or i == 0:
        return len(values) >= _LITTLE_CONTEXT
    return len(values) >= (MANY if expected or not all(map(str.isalpha, values)) else _MANY_IN_PROSE)


def _mostly(values: list[str], pattern: re.Pattern[str]) -> bool:
    return sum(pattern.fullmatch(value) is not None for value in values) * 2 >= len(values)
