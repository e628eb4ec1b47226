"""Reads `.env` files, tolerating the encodings and quotation marks that different editors and shells produce."""

import re
from io import StringIO
from pathlib import Path

from dotenv import dotenv_values
from dotenv.parser import parse_stream

from .text import decode_and_clean_text

_CURLY_QUOTED = re.compile(r"^([^=\n]*=[ \t]*)[\u201c\u201e\u2018](.*)[\u201d\u201c\u2019][ \t]*$", re.MULTILINE)
_ONLY_A_COMMENT = re.compile(r"^([\w \t]*=)[ \t]+#[ \t].*$", re.MULTILINE)


def read_env_file(path: Path) -> dict[str, str]:
    """Return the non-empty variables in a `.env` file."""
    return {name: value for name, value in dotenv_values(stream=_text(path)).items() if value and value.strip()}


def find_invalid_env_lines(path: Path) -> list[int]:
    """Return the numbers of the lines that cannot be parsed as `NAME=value`, a comment or an empty line."""
    bad = (each.original for each in parse_stream(_text(path)) if each.error or (each.key and each.value is None))
    # A statement begins with the empty lines before it.
    return [each.line + each.string.removesuffix(each.string.lstrip()).count("\n") for each in bad]


def _text(path: Path) -> StringIO:
    text = decode_and_clean_text(path.read_bytes())
    return StringIO(_ONLY_A_COMMENT.sub(r"\1", _CURLY_QUOTED.sub(r"\1'\2'", text)))
