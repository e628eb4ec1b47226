"""Merges log templates that differ only in words that take many values.

A form is the sequence of tokens in a log line. Forms with the same length and punctuation are compared, as in Brain (Yu
et al., IEEE TSC 2023). Distinct forms are counted rather than lines, so that one frequent value cannot hide the others.
A word is variable if many other words, or an obvious variable such as a number, appear in the same context. If a word
has only a few alternatives, as states, verbs and methods do, each alternative keeps its own template.
"""

import re
from collections import Counter
from collections.abc import Iterable

from incident_commander.core.utilities.grouping import group_pairs

from .condensing import condense_tokens
from .covering import TemplateIndex
from .scanning import VARIABLE, Form, is_mark
from .spans import merge_spans
from .words import MIN_VALUES, count_meaningful_words, expects_value, is_resource_name

_MIN_VALUES_IN_PROSE = 6
"""The number of distinct plain words that make a position in a sentence a variable."""
_MIN_VALUES_WITHOUT_CONTEXT = 8
"""The same number for the first word, or for a line that has only one other meaningful word."""
_MIN_STATES = 10
"""The same number for status words in capital letters and for inflected verbs, such as `started`."""
_MAX_ROUNDS = 6
"""How often merging is repeated. One merge can make another possible, and the limit bounds the run time."""
_STATE = re.compile(r"[A-Z][A-Z_]+(?: .*)?|[A-Za-z]+(?:ed|ing)")
_FUNCTION_NAME = re.compile(r"[A-Za-z][a-z]+(?:[A-Z][a-z]*)+")


def unify_templates(forms: Iterable[Form], constants: frozenset[str] = frozenset()) -> dict[Form, Form]:
    """Map each token sequence to its template, which has `<*>` in place of each variable word.

    Words in `constants` are never treated as variables.
    """
    general = {form: condense_tokens(form) for form in forms}
    for _ in range(_MAX_ROUNDS):
        merges: dict[Form, Form] = {}
        for group in _groups_of_same_shape(set(general.values()), constants):
            merges |= _merge_similar_forms(group)
        merges = merges or merge_spans(set(general.values()), constants)
        if not merges:
            break
        general = {
            form: condense_tokens(_final_form(current, merges)) if current in merges else current
            for form, current in general.items()
        }
    return general


def _final_form(form: Form, merges: dict[Form, Form]) -> Form:
    while form in merges:
        form = merges[form]
    return form


def _groups_of_same_shape(forms: set[Form], constants: frozenset[str]) -> list[list[Form]]:
    """Group forms by length, punctuation and constants, in a deterministic order. Single-form groups are omitted."""
    classes: dict[Form, list[Form]] = {}
    for form in forms:
        shape = tuple(token if token in constants or is_mark(token) else "" for token in form)
        classes.setdefault(shape, []).append(form)
    return [sorted(members) for members in classes.values() if len(members) > 1]


def _merge_similar_forms(forms: list[Form]) -> dict[Form, Form]:
    """Merge similar forms, and map each form that changed to its merged form."""
    templates = {form: form for form in forms}
    for _ in range(_MAX_ROUNDS):
        remaining = sorted(set(templates.values()))
        merges = _by_one_word(remaining) or _by_anchors(remaining) or _by_names(remaining)
        if not merges:
            break
        new_templates = TemplateIndex(merges.values())
        for form in remaining:
            general = merges.get(form) or new_templates.of(form)
            if general is not None:
                merges[form] = general
        templates = {form: merges.get(current, current) for form, current in templates.items()}
    return {form: general for form, general in templates.items() if form != general}


def _differing_positions(forms: list[Form]) -> list[int]:
    return [i for i in range(len(forms[0])) if any(form[i] != forms[0][i] for form in forms)]


def _by_one_word(forms: list[Form]) -> dict[Form, Form]:
    """Merge forms that differ in one word, starting with the word that has the most values."""
    candidates: list[tuple[int, int, Form, list[Form]]] = []
    for i in _differing_positions(forms):
        groups = group_pairs((form[:i] + form[i + 1 :], form) for form in forms)
        candidates += [(-len(group), i, rest, group) for rest, group in groups.items() if len(group) > 1]
    candidates.sort()
    merges: dict[Form, Form] = {}
    for _, i, rest, group in candidates:
        remaining = [form for form in group if form not in merges]
        if len(remaining) > 1 and _varies([form[i] for form in remaining], i, rest):
            merges |= dict.fromkeys(remaining, (*rest[:i], VARIABLE, *rest[i:]))
    return merges


def _by_anchors(forms: list[Form]) -> dict[Form, Form]:
    """Merge forms that have the same frequent words and differ only in rare ones."""
    if len(forms) < MIN_VALUES:
        return {}
    positions = _differing_positions(forms)
    merges: dict[Form, Form] = {}
    for template, group in _without_rare_words(forms, positions).items():
        if _rare_words_vary(template, group, positions):
            merges |= dict.fromkeys(group, template)
    return merges


def _without_rare_words(forms: list[Form], positions: list[int]) -> dict[Form, list[Form]]:
    """Group forms by what remains when the words that are rare at their position are replaced with `<*>`."""
    counts = {i: Counter([form[i] for form in forms]) for i in positions}
    groups: dict[Form, list[Form]] = {}
    for form in forms:
        template = list(form)
        for i in positions:
            if counts[i][form[i]] < MIN_VALUES:
                template[i] = VARIABLE
        groups.setdefault(tuple(template), []).append(form)
    return groups


def _rare_words_vary(template: Form, group: list[Form], positions: list[int]) -> bool:
    """Return whether each word that a template replaces is a variable, and enough other words remain."""
    if len(group) < MIN_VALUES:
        return False
    holes = [i for i in positions if template[i] == VARIABLE and any(form[i] != VARIABLE for form in group)]
    for i in holes:
        values = sorted({form[i] for form in group})
        if len(values) < MIN_VALUES or not _varies(values, i, template):
            return False
    return 0 < len(holes) < count_meaningful_words(template)


def _by_names(forms: list[Form]) -> dict[Form, Form]:
    """Merge token sequences that differ only in the names of hosts, files or packages.

    A name at the start of a line is kept, because it is the line's source or subject.
    """
    groups: dict[Form, list[Form]] = {}
    for form in forms:
        masked = (form[0], *(VARIABLE if is_resource_name(token) else token for token in form[1:]))
        groups.setdefault(masked, []).append(form)
    merges: dict[Form, Form] = {}
    for masked, group in groups.items():
        if len(group) > 1 and count_meaningful_words(masked) > 0:
            holes = _differing_positions(group)
            merges |= dict.fromkeys(group, tuple(VARIABLE if i in holes else t for i, t in enumerate(group[0])))
    return merges


def _varies(values: list[str], i: int, rest: Form) -> bool:
    """Return whether the word at position `i` is a variable, given its distinct values and the rest of its form."""
    context_words = count_meaningful_words(rest)
    if context_words == 0:
        return False
    if VARIABLE in values and (context_words > 1 or i > 0):
        return True
    is_value_expected = expects_value(rest[:i])
    if not is_value_expected and _are_function_names(values, i, rest):
        return False
    if _mostly(values, _STATE):
        return len(values) >= _MIN_STATES
    if i > 0 and rest[i - 1].lower() in ("user", "username"):
        return True
    if context_words == 1 or i == 0:
        return len(values) >= _MIN_VALUES_WITHOUT_CONTEXT
    if is_value_expected:
        return len(values) >= MIN_VALUES or _mix_names_and_words(values)
    are_plain_words = all(value.isalpha() for value in values)
    return len(values) >= (_MIN_VALUES_IN_PROSE if are_plain_words else MIN_VALUES)


def _are_function_names(values: list[str], i: int, rest: Form) -> bool:
    """Return whether some words name the code that logs the line, in which case each is a separate event."""
    if not _mostly(values, _FUNCTION_NAME):
        return False
    return i == 0 or rest[i - 1] == ":" or min(values)[0].islower()


def _mix_names_and_words(values: list[str]) -> bool:
    """Return whether only some values look like names, as the hosts `web<*>` and `search` do.

    The fixed alternatives of one message would all look alike.
    """
    name_count = sum(value.endswith(VARIABLE) or is_resource_name(value) for value in values)
    return 0 < name_count < len(values)


def _mostly(values: list[str], pattern: re.Pattern[str]) -> bool:
    return sum(pattern.fullmatch(value) is not None for value in values) * 2 >= len(values)
