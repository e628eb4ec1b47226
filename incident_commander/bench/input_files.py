"""Reads the input files of benchmarks. Errors include the file name and, if possible, the line."""

import json
from pathlib import Path

from pydantic import TypeAdapter, ValidationError


class BadData(Exception):
    """The data given to a benchmark cannot be used; the message names the file and line, and says what to do."""


def read_text(path: Path) -> str:
    """Read a file as text, and remove any byte order mark.

    Raises:
        BadData: the file is missing, is not a regular file, cannot be opened, or is not UTF-8 text.
    """
    try:
        if not path.exists():
            raise BadData(f"{path} is missing; restore it from the published data set")
        if not path.is_file():
            raise BadData(f"{path} is not a file; restore the published one")
        raw = path.read_bytes()
    except OSError as error:
        raise BadData(f"{path} cannot be read: {error.strerror or error}; fix its permissions") from error
    if b"\0" in raw:
        raise BadData(f"{path}, line {_line_of(raw, raw.index(0))}: a NUL byte; it is not a text file")
    try:
        return raw.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        where = f"line {_line_of(raw, error.start)}: byte {raw[error.start]:#04x}"
        raise BadData(f"{path}, {where} is not UTF-8; convert the file") from error


def read_json[T](path: Path, form: TypeAdapter[T]) -> T:
    """Read a JSON file and validate its content.

    Raises:
        BadData: the file cannot be read, is not JSON, or does not have the expected structure.
    """
    text = read_text(path)
    try:
        return form.validate_python(json.loads(text))
    except json.JSONDecodeError as error:
        raise BadData(f"{path}, line {error.lineno}: not JSON ({error.msg}); restore the file") from error
    except ValidationError as error:
        first = error.errors()[0]
        where = ".".join(str(part) for part in first["loc"]) or "the whole"
        raise BadData(f"{path}: at {where!r}: {first['msg']}; restore the published file") from error
    except (ValueError, RecursionError) as error:
        raise BadData(f"{path}: a number is too long, or the nesting too deep; restore the file") from error


def _line_of(raw: bytes, at: int) -> int:
    return raw.count(b"\n", 0, at) + 1
