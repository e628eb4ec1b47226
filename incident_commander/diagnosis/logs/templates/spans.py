"""Finds the values that are not exactly one token long, such as lists, titles, payloads and empty values."""

from collections.abc import Iterator

from .scanning import VARIABLE, Form, is_mark
from .words import MESSAGE_KEYS, MIN_VALUES, count_meaningful_words, expects_value

_CLOSING = {"(": ")", "[": "]", "{": "}", "“": "”"}
_LIST_JOINTS = frozenset(",:@")
_MIN_CONTEXT_WORDS = 2
"""The minimum number of meaningful words that a template must keep."""


def merge_spans(forms: set[Form], constants: frozenset[str]) -> dict[Form, Form]:
    """Replace multi-token and empty values with `<*>`, and map each affected token sequence to its new form.

    A run of tokens counts as a value if the rest of the line also occurs with a variable in that position, or with many
    other runs of tokens.
    """
    protected = constants | MESSAGE_KEYS
    instances: dict[Form, set[Form]] = {}
    for form in forms:
        for template, instance in _generalisations(form, forms, protected):
            instances.setdefault(template, set()).add(instance)

    supported = [template for template, group in instances.items() if template in forms or len(group) >= MIN_VALUES]
    supported.sort(key=lambda template: (-len(instances[template]), template))
    merges: dict[Form, Form] = {}
    for template in supported:
        if template not in merges and count_meaningful_words(template) >= _MIN_CONTEXT_WORDS:
            for form in instances[template]:
                merges.setdefault(form, template)
    return merges


def _generalisations(form: Form, forms: set[Form], protected: frozenset[str]) -> Iterator[tuple[Form, Form]]:
    """Yield the pairs of a possible template and its instance, in which `form` is one or the other."""
    for start, end in (*_find_bracketed_ranges(form), *_lists(form), *_titles(form)):
        span = form[start:end]
        if span != (VARIABLE,) and protected.isdisjoint(span):
            yield (*form[:start], VARIABLE, *form[end:]), form
    for template in _without_a_host(form, protected):
        if template in forms:
            yield template, form
    for instance in _with_an_empty_value(form):
        if instance in forms:
            yield form, instance


def _find_bracketed_ranges(form: Form) -> Iterator[tuple[int, int]]:
    """Yield the token ranges inside braces and curly quotes, and of printed objects such as `view=Panel{...}`."""
    opened: list[int] = []
    for i, token in enumerate(form):
        if token in _CLOSING:
            opened.append(i)
        elif opened and token == _CLOSING[form[opened[-1]]]:
            start = opened.pop()
            if token in "}”":
                yield start + 1, i
            if start > 1 and form[start - 2] == "=":
                yield start - 1, i + 1


def _lists(form: Form) -> Iterator[tuple[int, int]]:
    """Yield the token ranges of joined words, such as `a, b, c`, `cart:items:open` or `ada@<*>`."""
    for joint in _LIST_JOINTS.intersection(form):
        yield from _lists_joined_by(joint, form)


def _lists_joined_by(joint: str, form: Form) -> Iterator[tuple[int, int]]:
    length = len(form)
    start = 0
    while start < length:
        end = start + 1
        while end + 1 < length and form[end] == joint and not is_mark(form[end + 1]):
            end += 2
        if end > start + 1:
            first = _first_item(form, start, joint)
            if _is_list(form[first:end], joint):
                yield first, end
        start = end


def _first_item(form: Form, start: int, joint: str) -> int:
    """Return where the items of some joined tokens begin. A key before a colon belongs to the message."""
    is_key = joint == ":" and not expects_value(form[:start])
    return start + 2 if is_key or is_mark(form[start]) else start


def _is_list(tokens: Form, joint: str) -> bool:
    """Return whether some joined tokens are one value.

    Only two items may also be a value and a statement, as in `<*>: denied` or `<*>, retrying`.
    """
    items = tokens[::2]
    if len(items) != 2:
        return len(items) > 2
    return joint == "@" or (joint == "," and VARIABLE in items[-1])


def _titles(form: Form) -> Iterator[tuple[int, int]]:
    """Yield the token ranges of capitalised phrases within a sentence.

    A phrase after a colon is skipped, because it is usually a reason such as `Bad Gateway`.
    """
    start = 1
    for i, token in enumerate((*form[1:], ""), start=1):
        if not (token.istitle() and token.isalpha()):
            if i > start + 1 and form[start - 1].isalpha() and form[start - 1].islower():
                yield start, i
            start = i + 1


def _without_a_host(form: Form, protected: frozenset[str]) -> Iterator[Form]:
    """Yield variants of a token sequence in which a pair such as `localhost:<*>` is replaced by one variable.

    A pair at the end of a line is usually a key and its value, so it is replaced only if a value is expected at that
    position.
    """
    for i in range(len(form) - 2):
        is_pair = form[i + 1] == ":" and form[i + 2] == VARIABLE and form[i] not in protected
        if is_pair and (i + 3 < len(form) or expects_value(form[:i])):
            yield form[:i] + form[i + 2 :]


def _with_an_empty_value(form: Form) -> Iterator[Form]:
    """Yield the variants of a form in which one value is empty or a dash."""
    for i, token in enumerate(form):
        if token == VARIABLE:
            yield (*form[:i], "-", *form[i + 1 :])
            if expects_value(form[:i]):
                yield form[:i] + form[i + 1 :]
