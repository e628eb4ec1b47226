"""Normalises token sequences that differ only in the number of items they list."""

from .scanning import JOINTS, VARIABLE, Form, is_mark
from .words import MESSAGE_KEYS

_MAX_ITEM_TOKENS = 8
"""The maximum length of a repeated item of a list. Each further length costs another pass over the line."""
_SEPARATORS = frozenset((",", '"', "'"))


def condense_tokens(tokens: Form) -> Form:
    """Normalise bracketed lists, repeated groups and adjacent variables, so that lists of any length match."""
    tokens = _lists_as_variables(tokens)
    tokens = _quotes_as_words(tokens)
    tokens = _without_adjacent_variables(tokens)
    return _without_repeats(tokens)


def _lists_as_variables(tokens: Form) -> Form:
    """Replace lists such as `[a, b, c]`, `["a"]` and `[]` with `[<*>]`, and do the same for braces."""
    if "[" not in tokens and "{" not in tokens:
        return tokens
    output: list[str] = []
    opened = -1
    for token in tokens:
        output.append(token)
        if token in ("[", "{"):
            opened = len(output)
        elif token in ("]", "}") and opened >= 0:
            if _is_list(output[opened:-1]):
                output[opened:-1] = [VARIABLE]
            opened = -1
    return tuple(output)


def _is_list(content: list[str]) -> bool:
    """Return whether the content of some brackets is empty, or has separators and no other punctuation."""
    if not content:
        return True
    has_separators = not _SEPARATORS.isdisjoint(content)
    return has_separators and all(token in _SEPARATORS or not is_mark(token) for token in content)


def _quotes_as_words(tokens: Form) -> Form:
    """Join each quoted string into one token, so that strings of any length match. A quoted dash becomes a variable."""
    if '"' not in tokens and "'" not in tokens:
        return tokens
    output: list[str] = []
    opened: dict[str, int] = {}
    for token in tokens:
        if token in opened:
            _join_quoted(output, opened.pop(token), quote=token)
        elif token in ('"', "'"):
            opened[token] = len(output) + 1
        output.append(token)
    return tuple(output)


def _join_quoted(tokens: list[str], start: int, quote: str) -> None:
    """Join the tokens from `start` onwards in place, if they are a quoted value."""
    content = tokens[start:]
    if content == ["-"]:
        tokens[start:] = [VARIABLE]
    elif content and _expects_quoted_value(tokens[: start - 1]):
        may_be_apostrophes = quote == "'" and any(is_mark(token) for token in content)
        if not may_be_apostrophes:
            tokens[start:] = [" ".join(content)]


def _expects_quoted_value(before: list[str]) -> bool:
    """Return whether the quoted text after some tokens is a value, and not the message of a structured log line."""
    key = [token for token in before[-3:] if token != '"']
    is_message = len(key) > 1 and key[-1] in ("=", ":") and key[-2] in MESSAGE_KEYS
    return bool(before) and not is_message


def _without_adjacent_variables(tokens: Form) -> Form:
    """Merge the variables that follow each other directly, or with only a joint between them."""
    output: list[str] = []
    for token in tokens:
        if token == VARIABLE and output:
            if output[-1].endswith(VARIABLE):
                continue
            if len(output) > 1 and output[-2] == VARIABLE and output[-1] in JOINTS:
                output.pop()
                continue
        output.append(token)
    return tuple(output)


def _without_repeats(tokens: Form) -> Form:
    """Remove repetitions of groups of up to eight tokens that contain a variable."""
    output = list(tokens)
    for size in _possible_item_sizes(tokens):
        _remove_repeats(output, size)
    return tuple(output)


def _possible_item_sizes(tokens: Form) -> list[int]:
    """Return the short distances between variables in ascending order. A repeated item has one of these lengths."""
    positions = [i for i, token in enumerate(tokens) if VARIABLE in token]
    distances = {
        later - position
        for n, position in enumerate(positions)
        for later in positions[n + 1 : n + 1 + _MAX_ITEM_TOKENS]
    }
    return sorted(distance for distance in distances if distance <= _MAX_ITEM_TOKENS)


def _remove_repeats(tokens: list[str], size: int) -> None:
    """Remove, in place, each item of `size` tokens that repeats the item before it."""
    at = 0
    while at + 2 * size <= len(tokens):
        if tokens[at] == tokens[at + size]:  # This is much faster than comparing the items, and rules out most.
            item = tokens[at : at + size]
            if tokens[at + size : at + 2 * size] == item and _may_be_item(item):
                del tokens[at + size : at + 2 * size]
                continue
        at += 1


def _may_be_item(group: list[str]) -> bool:
    """Return whether a group of tokens may be a list item.

    It must contain a variable, and any quotes must be balanced.
    """
    if not any(VARIABLE in token for token in group):
        return False
    if '"' not in group and "'" not in group:
        return True
    has_balanced_quotes = group.count('"') % 2 == 0 and group.count("'") % 2 == 0
    return has_balanced_quotes and any(token != VARIABLE and not is_mark(token) for token in group)
