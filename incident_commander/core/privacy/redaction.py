"""The redactor, which masks the secrets and personal data in a text.

It is applied where text enters the server, and to what earlier versions stored. Masking a text twice changes nothing.
"""

import re
from bisect import bisect_left
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Annotated, NamedTuple

from pydantic import AfterValidator

from ..utilities.grouping import group_pairs
from .resource_names import add_known_names
from .secret_names import find_named_secrets, is_secret_field
from .secret_patterns import CONTACT_SHAPES, HIDDEN, LONG_WORD, SECRET_SHAPES, TOKEN_SHAPES, UNLABELLED_KEY, SecretShape

Substitute = Callable[[str, str], str]
"""Returns the placeholder for a value, given its kind, such as `EMAIL`, and the value."""

PLACEHOLDER = re.compile(r"\[(?:hidden(?:-[0-9a-f]{8})?|[A-Z_]{3,12}_\d{1,6})\]")
"""Matches `[hidden]`, the `[hidden-1a2b3c4d]` of an alert and the `[EMAIL_1]` of a model's conversation."""

MIN_SECRET_TEXT_CHARACTERS = 6
MAX_CACHED_CHARACTERS = 400
MAX_PASSES = 4
"""Masking one value can change how its neighbour is read, so a text is searched again until nothing is found."""

_ESCAPABLE_PLACEHOLDER = re.compile(r"\\?" + PLACEHOLDER.pattern.removesuffix(r"\]") + r"\\?\]")
"""Also matches a placeholder whose brackets were escaped for Markdown."""
_ASCII_LOWER = {code: code + 32 for code in range(ord("A"), ord("Z") + 1)}
_ESCAPED = {"n": "\n", "r": "\r", "t": "\t", '"': '"', "/": "/", "\\": "\\"}
_ESCAPE = re.compile(r'\\[nrt"/\\]')
_COLOUR_CODE = re.compile(r"\x1b(?:\[[\d;]{0,20}m)?")
_HUNK_START = re.compile(r"^(?=@@ )", re.MULTILINE)
_LETTER_OR_DIGIT = re.compile(r"[^\W_]")


class _Found(NamedTuple):
    start: int
    end: int
    kind: str


def _hide(_kind: str, _value: str) -> str:
    return HIDDEN


def redact_text(text: str, substitute: Substitute = _hide) -> str:
    """Return a text with its secrets and personal data masked."""
    return _replace(text, substitute, hides_contacts=True)


def redact_secrets(text: str, substitute: Substitute = _hide) -> str:
    """Mask a text like `redact_text`, but keep email addresses and phone numbers, which identify the responders."""
    return _replace(text, substitute, hides_contacts=False)


def find_contacts(text: str) -> set[str]:
    """Return the email addresses and phone numbers in a text."""
    return {text[found.start : found.end] for found in _find_contacts(text)}


def redact_contacts(text: str, contacts: Container[str]) -> str:
    """Mask only these email addresses and phone numbers."""
    parts: list[str] = []
    position = 0
    for start, end, _kind in sorted(_find_contacts(text)):
        if start >= position and text[start:end] in contacts:
            parts += text[position:start], HIDDEN
            position = end
    return "".join(parts) + text[position:]


def redact_field(name: str, value: str, substitute: Substitute = _hide) -> str:
    """Mask the value of a label, an attribute or a header like `redact_text`, and also judge it by its name."""
    if is_secret_field(name, value) and not PLACEHOLDER.search(value):
        return substitute("SECRET", value)
    if value.isalnum() and is_identifier(name):
        return value
    return redact_text(value, substitute)


def redact_fields(fields: Sequence[tuple[str, str]]) -> tuple[tuple[str, str], ...]:
    """Mask (name, value) pairs with `redact_field`. A field called `value` is judged by the field `name` or `key`."""
    named = next((value for name, value in fields if name in ("name", "key")), "value")
    return tuple((redact_text(name), redact_field(named if name == "value" else name, value)) for name, value in fields)


def redact_mapping(fields: Mapping[str, str], substitute: Substitute = _hide) -> dict[str, str]:
    """Mask the names of an alert's labels or annotations with `redact_text`, and their values with `redact_field`."""
    masked = {}
    for name, value in fields.items():
        if len(name) + len(value) <= MAX_CACHED_CHARACTERS and _is_harmless_field(name, value):
            masked[name] = value
        else:
            masked_name = redact_text(name, substitute)
            masked[masked_name] = redact_field(name, value, substitute)
    return masked


def keep_names_readable(names: Iterable[str]) -> None:
    """Stop masking these names of resources for looking random, wherever they occur.

    A name that has a secret of a known format in it is not recorded, so that nothing stores the secret.
    """
    if add_known_names(filter(_may_be_recorded, names)):
        _find_cached.cache_clear()


def restore_redacted_values(text: str, originals: Mapping[str, str]) -> str:
    """Replace the placeholders in a text with their values. Unknown placeholders stay."""
    return PLACEHOLDER.sub(lambda placeholder: originals.get(placeholder[0], placeholder[0]), text)


def restore_fields(fields: Mapping[str, str], originals: Mapping[str, str]) -> dict[str, str]:
    return {
        restore_redacted_values(name, originals): restore_redacted_values(text, originals)
        for name, text in fields.items()
    }


def redact_diff(diff: str) -> str:
    """Mask a unified diff like `redact_text`, but keep each line and its `+` or `-`, so that no change disappears."""
    return "".join(redact_text(hunk, _hide_lines) for hunk in _HUNK_START.split(diff))


def redact_lines_in_place(lines: Sequence[str]) -> list[str]:
    """Mask lines like `redact_text`, but keep their number, even if a secret spans several of them."""
    text = redact_text("\n".join(lines), lambda _, value: "\n".join(HIDDEN for _ in value.split("\n")))
    return text.split("\n") if lines else []


MaskedText = Annotated[str, AfterValidator(redact_text)]
MaskedDiff = Annotated[str, AfterValidator(redact_diff)]
TextWithoutSecrets = Annotated[str, AfterValidator(redact_secrets)]
"""Types for the fields of a model. They mask a text when it is received, and again when it is read from storage."""


def _hide_lines(_kind: str, value: str) -> str:
    markers = [line[:1] if line[:1] in "+- " else "" for line in value.split("\n")[1:]]
    is_line_end = value.endswith("\n")
    lines = (HIDDEN, *(marker + HIDDEN for marker in markers[: -1 if is_line_end else None]))
    return "\n".join(lines) + ("\n" if is_line_end else "")


@lru_cache(maxsize=1024)
def is_identifier(name: str) -> bool:
    """Return whether a field holds an ID, which may look as random as a key."""
    return name == "id" or name.lower().endswith(("_id", ".id", "-id")) or name.endswith(("Id", "ID"))


@lru_cache(maxsize=8192)
def _is_harmless_field(name: str, value: str) -> bool:
    """The result is cached, because alerts share most labels, and an alert is masked again whenever it is read."""
    return redact_text(name) == name and redact_field(name, value) == value


@lru_cache(maxsize=8192)
def _may_be_recorded(name: str) -> bool:
    return all(found.kind == UNLABELLED_KEY for found in _find_candidates(name, hides_contacts=True))


def _replace(text: str, substitute: Substitute, *, hides_contacts: bool) -> str:
    if len(text) < MIN_SECRET_TEXT_CHARACTERS:
        return text
    if "\x1b" in text and (plain := _COLOUR_CODE.sub("", text)) != text:  # it may separate a name from its value
        masked = _replace(plain, substitute, hides_contacts=hides_contacts)
        return text if masked == plain else masked
    find = _find_cached if len(text) <= MAX_CACHED_CHARACTERS else _find
    passes = 0
    while passes < MAX_PASSES and (secrets := find(text, hides_contacts)):
        passes += 1
        parts: list[str] = []
        position = 0
        for start, end, kind in secrets:
            parts += text[position:start], substitute(kind, text[start:end])
            position = end
        text = "".join(parts) + text[position:]
    return text


def _find(text: str, hides_contacts: bool) -> tuple[_Found, ...]:
    """Return the secrets in a text, in order. Overlapping ones are joined, and placeholders are left out."""
    joined: list[_Found] = []
    candidates = [*_find_candidates(text, hides_contacts), *_find_in_escaped(text, hides_contacts)]
    if not candidates:
        return ()
    for found in sorted(candidates, key=lambda found: (found.start, -found.end)):
        if joined and found.start < joined[-1].end:
            joined[-1] = joined[-1]._replace(end=max(joined[-1].end, found.end))
        else:
            joined.append(found)
    return tuple(_outside_placeholders(text, joined) if joined and "[" in text else joined)


_find_cached = lru_cache(maxsize=16_384)(_find)
"""Most labels, attributes and messages are repeated many times."""


def _find_in_escaped(text: str, hides_contacts: bool) -> Iterator[_Found]:
    """Yield the secrets that a text shows once its escapes are read, as in a JSON string inside a log line."""
    if "\\" not in text:
        return
    escapes = [escape.start() - number for number, escape in enumerate(_ESCAPE.finditer(text))]
    unescaped = _ESCAPE.sub(lambda escape: _ESCAPED[escape[0][1]], text)
    for start, end, kind in _find_candidates(unescaped, hides_contacts) if escapes else ():
        yield _Found(start + bisect_left(escapes, start), end + bisect_left(escapes, end), kind)


def _find_candidates(text: str, hides_contacts: bool) -> Iterator[_Found]:
    # `lower` can change the length of other text, and the positions must agree.
    lower = text.lower() if text.isascii() else text.translate(_ASCII_LOWER)
    for word in LONG_WORD.finditer(text):
        for shape in TOKEN_SHAPES:
            yield from _find_shape(shape, text, *word.span())
    hints = _HINTS[hides_contacts]
    hinted = {index for hint in filter(lower.__contains__, hints) for index in hints[hint]}
    for index in sorted(hinted):
        if _SHAPES[index].pattern.search(text):  # This is faster than listing no matches.
            yield from _find_shape(_SHAPES[index], text, 0, len(text))
    for start, end in find_named_secrets(text, lower):
        yield _Found(start, end, "SECRET")


def _index_by_hint(shapes: Sequence[SecretShape]) -> dict[str, list[int]]:
    return group_pairs((hint, index) for index, shape in enumerate(shapes) for hint in shape.hints)


_SHAPES = (*SECRET_SHAPES, *CONTACT_SHAPES)
_HINTS = {False: _index_by_hint(SECRET_SHAPES), True: _index_by_hint(_SHAPES)}


def _find_contacts(text: str) -> Iterator[_Found]:
    for shape in CONTACT_SHAPES:
        if any(hint in text for hint in shape.hints):
            yield from _find_shape(shape, text, 0, len(text))


def _find_shape(shape: SecretShape, text: str, start: int, end: int) -> list[_Found]:
    return [
        _Found(*match.span("secret" if "secret" in shape.pattern.groupindex else 0), shape.kind)
        for match in shape.pattern.finditer(text, start, end)
        if shape.confirm is None or shape.confirm(match)
    ]


def _outside_placeholders(text: str, secrets: Iterable[_Found]) -> Iterator[_Found]:
    """Yield the parts of the secrets that have not been masked before."""
    placeholders = _ESCAPABLE_PLACEHOLDER.finditer(text)
    placeholder = next(placeholders, None)
    for start, end, kind in secrets:
        pieces, position = [], start
        while placeholder and placeholder.start() < end:
            if placeholder.end() > start:
                pieces.append((position, placeholder.start()))
                position = placeholder.end()
            if placeholder.end() > end:
                break
            placeholder = next(placeholders, None)
        pieces.append((position, end))
        yield from (_Found(*piece, kind) for piece in pieces if _LETTER_OR_DIGIT.search(text, *piece))
