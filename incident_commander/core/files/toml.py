"""Reads and validates all TOML files, whether they ship with the product or are supplied by users."""

import re
import tomllib
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path
from typing import Any, get_args

from pydantic import BaseModel, ValidationError
from pydantic_core import ErrorDetails

from .documents import KeyPath, walk_values
from .file_copy import FileCopy, FileSource
from .text import decode_and_clean_text
from .toml_text import suggest_similar_word

MAX_TOML_BYTES = 4 * 1024 * 1024
_CAUSES = (
    ("[\u2018\u2019\u201c\u201d\u201e]", "the line has curly quotes, so replace them with straight quotes"),
    ("[\u00a0\u202f\u3000]", "the line has a non-breaking or wide space, so replace it with an ordinary space"),
    (r'"[^"]*\\', "put a value with backslashes, such as a Windows path, in single quotes"),
    (r"=\s*(True|False|TRUE|FALSE)\b", "write true and false in lower case"),
    (r"^\s*```", "remove the ``` lines around the text"),
    (r"^\s*[\w.-]+\s*:", "write `key = value`, with an equals sign"),
    (r"=\s*[^\s\"'\[{\d+-]", "put text in straight quotes"),
)
"""The likely causes of a TOML syntax error, each with a pattern. The first pattern that matches the line is used."""

_KEY = r"""(?:[\w-]+|"(?:[^"\\]|\\.)*"|'[^']*')"""
_DOTTED_KEY = rf"{_KEY}(?:\s*\.\s*{_KEY})*"
_STATEMENT = re.compile(rf"\s*(?:(?P<open>\[\[?)\s*(?P<table>{_DOTTED_KEY})\s*]]?\s*(#|$)|(?P<key>{_DOTTED_KEY})\s*=)")

Location = Sequence[int | str]


class TomlError(ValueError):
    """Raised when a TOML file cannot be used.

    The message gives the file, the line number and the cause, but never quotes the line.
    """


def read_toml(path: Path) -> dict[str, Any]:
    """Return the content of a TOML file. Raises TomlError if the file cannot be read or parsed."""
    return TomlFile.read(path).content


def load_toml[Model: BaseModel](path: Path, model: type[Model], error: Callable[[str], Exception] = TomlError) -> Model:
    """Return the content of a TOML file as a validated model. Raises `error` if the file is invalid."""
    return TomlFile.read(path, error).validate_as(model)


def read_file_copy(path: Path, error: Callable[[str], Exception], setting: str = "") -> FileCopy:
    """Read a configuration file. Raises `error` if it is missing or too large."""
    remedy = f"; correct or unset {setting}" if setting else ""
    try:
        with path.open("rb") as file:
            raw = file.read(MAX_TOML_BYTES + 1)
    except OSError as failure:
        raise error(f"{path} cannot be read: {failure.strerror}{remedy}") from failure
    if len(raw) > MAX_TOML_BYTES:
        raise error(f"{path} has more than {MAX_TOML_BYTES:,} bytes{remedy}")
    return FileCopy(str(path), decode_and_clean_text(raw), path.parent, raw=raw)


def read_file_text(path: FileSource, error: Callable[[str], Exception], setting: str = "") -> str:
    """Return the text of a configuration file. Raises `error` if it is missing, too large or not plain text."""
    copy = path if isinstance(path, FileCopy) else read_file_copy(path, error, setting)
    if copy.read_bytes().startswith((b"{\\rtf", b"PK\x03\x04")):
        raise error(f"{path} is not TOML: it is a formatted document, so save it as plain text")
    return copy.text


def parse_toml(text: str) -> dict[str, Any]:
    """Parse a TOML string. Raises TomlError if its syntax is invalid."""
    try:
        return tomllib.loads(text)
    except RecursionError:
        raise TomlError("its lists or tables are nested too deeply") from None
    except ValueError as error:
        at = re.search(r"at line (\d+)", str(error))
        line = text.split("\n")[int(at[1]) - 1][:1000] if at else ""
        cause = next((f"; {said}" for pattern, said in _CAUSES if re.search(pattern, line)), "")
        raise TomlError(f"{error}{cause}") from None


@dataclass(frozen=True, slots=True)
class TomlFile:
    """A parsed TOML file that can report errors with their line numbers.

    Attributes:
        error: A callable that creates the exception from a message.
        docs: The documentation page that describes the file's format.
    """

    path: FileSource
    text: str
    content: dict[str, Any]
    error: Callable[[str], Exception]
    docs: str = ""

    @classmethod
    def read(
        cls, path: FileSource, error: Callable[[str], Exception] = TomlError, *, setting: str = "", docs: str = ""
    ) -> TomlFile:
        """Read and parse a TOML file. Raises `error` if the file is missing, is too large or is not valid TOML.

        Args:
            setting: The environment variable that specified the path.
        """
        text = read_file_text(path, error, setting)
        try:
            return cls(path, text, parse_toml(text), error, docs)
        except TomlError as failure:
            raise error(f"{path} is not TOML: {failure}") from None

    def validate_as[Model: BaseModel](self, model: type[Model], context: object = None) -> Model:
        """Return the content as a validated model.

        Raises `error` with the line number and key of the first invalid value.
        """
        try:
            return model.model_validate(self.content, context=context)
        except ValidationError as failure:
            # Pydantic's own text quotes the value, which may be a secret.
            raise self.mistake(*explain_validation_error(failure, model, self.content)) from None

    def mistake(self, location: Location, problem: str, line: int | None = None) -> Exception:
        """Return the exception for a wrong value, such as `policy.toml:7: rules.1.decision: it is missing`."""
        is_saved = isinstance(self.path, FileCopy) and self.path.is_saved
        parts = (
            str(self.path) if is_saved else f"{self.path}:{line or find_key_line(self.text, location)}",
            ".".join(map(str, location)),
            problem,
        )
        help_text = f"; {self.docs} shows the format" if self.docs and not problem.endswith("?") else ""
        return self.error(": ".join(filter(None, parts)) + help_text)


def explain_validation_error(error: ValidationError, model: type[BaseModel], content: object) -> tuple[Location, str]:
    """Return the key path of the first validation error in `content`, and a description of that error."""
    # A misspelt key is reported twice, as unknown and as missing; the unknown one shows where the mistake is.
    first = min(error.errors(), key=lambda found: found["type"] != "extra_forbidden")
    return tuple(_keys_in(content, first["loc"])), _problem(first, model)


def find_key_line(text: str, path: Location) -> int:
    """Return the line that defines a path, or else the first line that shares the most keys with it."""
    best_line, best_length = 1, 0
    for number, defined in _list_definitions(text):
        shared = next((at for at, pair in enumerate(zip(defined, path, strict=False)) if pair[0] != pair[1]), None)
        length = min(len(defined), len(path)) if shared is None else shared
        if length > best_length:
            best_line, best_length = number, length
    return best_line


def _list_definitions(text: str) -> Iterator[tuple[int, KeyPath]]:
    table: KeyPath = ()
    lengths = Counter[KeyPath]()
    for number, line in enumerate(text.split("\n"), 1):
        if (statement := _STATEMENT.match(line[:1000])) is None:
            continue
        if statement["key"]:
            yield number, (*table, *_split_key(statement["key"]))
            continue
        table, keys = (), _split_key(statement["table"])
        for depth, key in enumerate(keys, 1):
            table = (*table, key)
            lengths[table] += depth == len(keys) and statement["open"] == "[["
            table = (*table, lengths[table] - 1) if lengths[table] else table
        yield number, table


def _split_key(dotted: str) -> KeyPath:
    try:
        return next(walk_values(parse_toml(f"{dotted} = 0"), ()))[0]
    except TomlError:  # The line is inside a text of several lines.
        return ()


def _problem(found: ErrorDetails, model: type[BaseModel]) -> str:
    if found["type"] == "extra_forbidden":
        known = _keys_of(model, found["loc"][:-1])
        return f"unknown key{suggest_similar_word(str(found['loc'][-1]), known) if known else ''}"
    if found["type"] == "missing":
        return "it is missing"
    if found["type"] == "literal_error":
        given = str(found["input"])[:60]
        near = get_close_matches(given.lower(), re.findall("'([^']*)'", found["msg"]), n=1)
        return f"{given!r}: {found['msg']}" + (f"; do you mean {near[0]!r}?" if near else "")
    return found["msg"].removeprefix("Value error, ")


def _keys_in(content: object, location: Location) -> Iterator[int | str]:
    """Yield the parts of a Pydantic error location that are keys in the file, skipping the names of union members."""
    for at, part in enumerate(location, 1):
        if isinstance(content, dict) and part in content:
            content = content[part]
        elif isinstance(content, list) and isinstance(part, int):
            content = content[part] if part < len(content) else None
        elif at < len(location) or part == "[key]" or not isinstance(content, dict):
            continue
        yield part


def _keys_of(model: type[BaseModel], location: Location) -> list[str]:
    """Return the keys that are allowed in the TOML table at the given location."""
    models = [model]
    for part in location:
        fields = [field for each in models for name, field in each.model_fields.items() if part in (name, field.alias)]
        tagged = [each for each in models if part == each.__name__ or part in _tags(each)]
        models = [inner for field in fields for inner in _models_in(field.annotation)] or tagged or models
    return list(dict.fromkeys(field.alias or name for each in models for name, field in each.model_fields.items()))


def _tags(model: type[BaseModel]) -> list[object]:
    """Return the literal values of a model's fields. A tagged union uses one of them to select the model."""
    return [value for field in model.model_fields.values() for value in get_args(field.annotation)]


def _models_in(annotation: object) -> Iterator[type[BaseModel]]:
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        yield annotation
    for argument in get_args(annotation):
        yield from _models_in(argument)
