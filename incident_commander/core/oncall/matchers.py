"""Reads label matchers in Alertmanager's syntax, such as `team="data"` or `instance=~"db-.*"`."""

import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import lru_cache
from typing import Annotated, NamedTuple

from pydantic import AfterValidator, BeforeValidator
from pydantic_core import SchemaError, SchemaValidator, core_schema

MAX_MATCHERS = 20
"""The maximum number of matchers in one route or silence."""
MAX_MATCHER_LENGTH = 2000
"""The maximum length of a matcher, in characters."""

_QUOTED = r""""(?:[^"\\]|\\.)*+"|'[^']*+'"""
_MATCHER = re.compile(
    rf"""\s*+({_QUOTED}|[^\s=!~,"'{{}}]++)\s*+(=~|!~|!=|=)\s*+({_QUOTED}|(?![=~])(?:[^,"'{{]|\{{[\d,]*\}})*+)\s*+(?:,|$)"""
)
_RE2_TOKEN = re.compile(
    r"""\\Q(?P<quoted>.*?)(?:\\E|\Z)
    | (?P<kept>\\[pPx]\{[^{}]*+\} | \\. | \{\d++(?:,\d*+)?\})
    | \[(?P<members>\^?+\]?+(?:\[:\^?[a-z]++:\] | \\. | [^\]])*+)\]
    | [{}]""",
    re.VERBOSE | re.DOTALL,
)
"""Matches quoted text, an escape or a repetition, a character class, or a brace that stands for itself."""
_CLASS_MEMBER = re.compile(r"(\[:\^?[a-z]+:\]|\\.)|\[", re.DOTALL)
_ESCAPED_BRACKET = r"\["
_TYPOGRAPHIC_QUOTES = str.maketrans("\u201c\u201d\u2018\u2019", "\"\"''")


class LabelMatcher(NamedTuple):
    """A condition on one label. `operator` is `=`, `!=`, `=~` or `!~`."""

    label: str
    operator: str
    value: str

    def __str__(self) -> str:
        label = self.label if re.fullmatch(r"[\w./:-]+", self.label) else _quote_value(self.label)
        return f"{label}{self.operator}{_quote_value(self.value)}"

    @property
    def is_positive(self) -> bool:
        """Whether the matcher requires the label to have a value, so that it cannot match all other alerts too."""
        return (
            bool(self.value)
            if self.operator == "="
            else self.operator == "=~" and not compile_full_match(self.value)("")
        )


def parse_matchers(written: Iterable[str]) -> tuple[LabelMatcher, ...]:
    """Parse matchers. Each text holds one matcher, or several that are separated by commas.

    Raises:
        ValueError: A text is not a matcher. The message says how to write it.
    """
    return tuple(matcher for text in written for matcher in _parse_matcher_text(text))


@lru_cache(maxsize=1024)
def compile_full_match(pattern: str, *, ignores_case: bool = True) -> Callable[[str], bool]:
    """Return a function that tests whether a whole text matches a regular expression.

    The test takes linear time, because it uses Rust's engine, whose syntax is almost that of Alertmanager's RE2.

    Raises:
        ValueError: The expression is invalid.
    """
    flags = "is" if ignores_case else "s"
    with suppress(SchemaError):
        return _compile_pattern(pattern, flags)
    try:
        return _compile_pattern(_RE2_TOKEN.sub(_for_rust, pattern), flags)
    except SchemaError as error:
        reason = str(error).splitlines()[-1].strip().removeprefix("SchemaError: ").removeprefix("error: ").rstrip(".")
        advice = "; use .* to match any text" if pattern.startswith("*") else ""
        raise ValueError(f"{pattern[:80]!r} is not a valid regular expression ({reason}){advice}") from None


def _compile_pattern(pattern: str, flags: str) -> Callable[[str], bool]:
    # It must also be valid alone, or an unbalanced expression such as `a)|(b` could escape the anchors.
    for text in (pattern, f"(?{flags})^(?:{pattern})$"):
        validator = SchemaValidator(core_schema.str_schema(pattern=text, regex_engine="rust-regex"))
    return validator.isinstance_python


def _for_rust(token: re.Match[str]) -> str:
    """Escape the text that RE2 reads literally, and that Rust's engine refuses."""
    if token["quoted"] is not None:
        return "".join(f"\\x{{{ord(each):x}}}" for each in token["quoted"])
    if token["members"] is not None:
        return f"[{_CLASS_MEMBER.sub(lambda member: member[1] or _ESCAPED_BRACKET, token['members'])}]"
    return token["kept"] or "\\" + token[0]


@lru_cache(maxsize=4096)
def _parse_matcher_text(written: str) -> tuple[LabelMatcher, ...]:
    if len(written) > MAX_MATCHER_LENGTH:
        raise ValueError(f"a matcher has {len(written):,} characters, and the limit is {MAX_MATCHER_LENGTH:,}")
    text = (written if '"' in written else written.translate(_TYPOGRAPHIC_QUOTES)).strip()
    text = text[1:-1].strip() if text.startswith("{") and text.endswith("}") else text
    found: list[LabelMatcher] = []
    while text:
        if (parts := _MATCHER.match(text)) is None:
            raise ValueError(
                f'{text[:80]!r} is not a matcher; write it as team="data", or with one of the operators !=, =~ and !~, '
                "and put a comma between matchers"
            )
        matcher = LabelMatcher(_unquote_value(parts[1]), parts[2], _unquote_value(parts[3]))
        if parts[3][:1] not in "\"'" and re.search(r"\s\S+\s*(=|!~)", matcher.value):
            raise ValueError(f"{text[:80]!r} looks like several matchers; put a comma between them")
        if matcher.operator.endswith("~"):
            compile_full_match(matcher.value)
        found.append(matcher)
        text = text[parts.end() :].strip()
    return tuple(found)


def _quote_value(text: str) -> str:
    return '"' + re.sub(r'\\(?=[\\"]|$)|"', r"\\\g<0>", text) + '"'


def _unquote_value(text: str) -> str:
    if text.startswith('"'):
        return re.sub(r'\\([\\"])', r"\1", text[1:-1])
    return text[1:-1] if text.startswith("'") else text.strip()


def _one_per_text(written: tuple[str, ...]) -> tuple[str, ...]:
    matchers = parse_matchers(written)
    if len(matchers) > MAX_MATCHERS:
        raise ValueError(f"there are {len(matchers)} matchers, and the limit is {MAX_MATCHERS}")
    normalised = tuple(map(str, matchers))
    parse_matchers(normalised)  # the added quotes count towards the length limit
    return normalised


Matchers = Annotated[
    tuple[str, ...],
    BeforeValidator(lambda value: (value,) if isinstance(value, str) else value),
    AfterValidator(_one_per_text),
]
"""A field type that validates a text, or a list of texts, and stores one normalised text for each matcher."""
