"""Translates Python's regular expressions into those of matchers, which match a whole value in linear time."""

import re
import warnings
from itertools import accumulate

from ...conditions import escape_re2_literal

_FLAGS = re.compile(r"\(\?([ims]+)\)")
_TOKEN = re.compile(
    r"""\\x[0-9a-fA-F]{2} | \\u[0-9a-fA-F]{4} | \\.
    | \[\^?+\]?+(?:\\.|[^\]\\])*+\]
    | \(\?(?:P<\w+>|[ims]*(?:-[ims]+)?:|<?[=!]|) | (?:[*+?]|\{(?:\d+,?\d*|,\d*)\})[?+]? | .""",
    re.VERBOSE | re.DOTALL,
)
_MEMBER = re.compile(r"\\x[0-9a-fA-F]{2}|\\u[0-9a-fA-F]{4}|\\.|.", re.DOTALL)
_REPETITION = re.compile(r"([*+?]|\{[\d,]+\})([?+]?)")
_SAME_ESCAPES = "dDsSwWbBAafnrtvxu"
_WITHOUT = re.compile(r"\^\((?:\?:)?\(\?!(?P<excluded>[^()]*)\)\.\)\*\$")
"""The usual way to say that a text does not contain something: `^((?!word).)*$`."""
_WITH_ALL = re.compile(r"(?:\(\?=\.\*(?:[^()|\\\[]|\\.|\([^()\\\[]*\))*+\))++(?:\.\*)?")
"""The usual way to say that a text contains several things: `(?=.*one)(?=.*other)`."""


def convert_python_pattern(pattern: str, *, from_start: bool, is_json: bool) -> list[tuple[str, bool]]:
    """Return expressions for a whole text, each with whether it must match, that together mean what a search does.

    Args:
        from_start: Whether the pattern must match at the start of the text, as for `re.match`.
        is_json: Whether the text is JSON, which has no line breaks.

    Raises:
        ValueError: The pattern is invalid, or needs backtracking.
    """
    _require_valid(pattern)
    flags = ""
    while leading := _FLAGS.match(pattern):
        flags, pattern = flags + leading[1], pattern[leading.end() :]
    if is_json and (without := _WITHOUT.fullmatch(pattern)) and not re.fullmatch(without["excluded"], ""):
        pattern = f"^(?!.*(?:{without['excluded']}))"
    if is_json and _WITH_ALL.fullmatch(pattern):
        from_start = True
    tokens = _TOKEN.findall(pattern)
    lookaheads, rest = _split_lookaheads(tokens, from_start=from_start, is_one_line=is_json or "m" not in flags)
    if not lookaheads:
        return [(_translate(tokens, flags, from_start=from_start, is_json=is_json), True)]
    parts = lookaheads if "".join(rest) in ("", ".*") else [*lookaheads, (rest, True)]
    return [(_translate(part, flags, from_start=True, is_json=is_json), holds) for part, holds in parts]


def _require_valid(pattern: str) -> None:
    # A warning means that `re` and `regex`, which Grafana OnCall both uses, may read a character class differently.
    with warnings.catch_warnings(action="error"):
        try:
            re.compile(pattern)
        except (re.error, Warning, OverflowError) as error:
            raise ValueError(str(error)) from None
    if re.search(r"\[:\^?[a-z]+:\]|\{[\d<=]*[deis][<=\d}]", pattern):
        raise ValueError("named classes and fuzzy matching differ between engines")


def _split_lookaheads(
    tokens: list[str], *, from_start: bool, is_one_line: bool
) -> tuple[list[tuple[list[str], bool]], list[str]]:
    """Return the lookaheads at the start of the text, each with whether it must match, and the remaining tokens."""
    is_anchored = from_start or (tokens[:1] == ["^"] and is_one_line)
    rest = tokens[1:] if tokens[:1] == ["^"] else tokens
    lookaheads: list[tuple[list[str], bool]] = []
    while is_anchored and rest[:1] in (["(?="], ["(?!"]):
        end = _measure_depths(rest).index(0)
        lookaheads.append((rest[1:end], rest[0] == "(?="))
        rest = rest[end + 1 :]
    if _has_alternatives(rest) or (rest and _REPETITION.fullmatch(rest[0])):
        return [], tokens
    return lookaheads, rest


def _measure_depths(tokens: list[str]) -> list[int]:
    """Return the number of groups that are open after each token."""
    return list(accumulate(token.startswith("(") - (token == ")") for token in tokens))


def _has_alternatives(tokens: list[str]) -> bool:
    return ("|", 0) in zip(tokens, _measure_depths(tokens), strict=True)


def _translate(tokens: list[str], flags: str, *, from_start: bool, is_json: bool) -> str:
    if tokens[:1] == ["^"] and "m" not in flags and not _has_alternatives(tokens):
        return _translate(tokens[1:], flags, from_start=True, is_json=is_json)
    body = "".join(map(_translate_token, tokens))
    if "$" in tokens and not is_json and "m" not in flags:
        body = "".join(_translate_in_lines(tokens, place) for place in range(len(tokens)))
    modes = "".join(sorted(set(flags) - {"s"}))
    if "." in tokens and not is_json and "s" not in flags:
        modes += "-s"  # A matcher's dot also matches a line break.
    if modes or _has_alternatives(tokens):
        body = f"(?{modes}:{body})"
    before = "" if from_start or body.startswith(".*") else ".*"
    return f"{before}{body}{'' if tokens[-2:] == ['.', '*'] and body.endswith('.*') else '.*'}"


def _translate_in_lines(tokens: list[str], place: int) -> str:
    """Translate a token for a text that may end with a line break, before which Python's `$` matches too."""
    if tokens[place] != "$":
        return _translate_token(tokens[place])
    following = next((token for token in tokens[place + 1 :] if token != ")"), "|")
    if following != "|":
        raise ValueError("something follows the end of the text")
    return r"\n?$"


def _translate_token(token: str) -> str:
    if repetition := _REPETITION.fullmatch(token):
        if repetition[2] == "+":
            raise ValueError("a possessive repetition needs backtracking")
        return repetition[1].replace("{,", "{0,")
    if token.startswith("(?P<"):
        return "("
    if token.startswith("(?") and not token.endswith(":"):
        raise ValueError("this kind of group needs backtracking")
    if token.startswith("["):
        return _translate_class(token)
    if token.startswith("(") or token in (")", "|", ".", "^", "$"):
        return token
    return r"\z" if token == r"\Z" else _translate_character(token)


def _translate_class(token: str) -> str:
    start = "[^" if token.startswith("[^") else "["
    members = _MEMBER.findall(token[len(start) : -1])
    written = []
    for place, member in enumerate(members):
        if member == "-" and 0 < place < len(members) - 1:
            written.append(member)
        elif member.removeprefix("\\") in ("-", "&", "~"):
            written.append("\\" + member[-1])
        else:
            written.append(_translate_character(member))
    return f"{start}{''.join(written)}]"


def _translate_character(token: str) -> str:
    if len(token) > 1 and token[1].isascii() and token[1].isalnum():
        if token[1] not in _SAME_ESCAPES:
            raise ValueError(f"matchers have no {token}")
        return token
    return escape_re2_literal(token[-1]) if token[-1].isprintable() else f"\\x{{{ord(token[-1]):x}}}"
