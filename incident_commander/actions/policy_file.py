"""Reads a policy file; an unknown key or value is refused with its line."""

import tomllib
from collections.abc import Mapping
from difflib import get_close_matches
from pathlib import Path
from typing import get_args

from pydantic import ValidationError

from ..domain.base import Value
from ..domain.plan import ActionName
from ..domain.telemetry import ServiceKind
from ..domain.texts.toml_text import line_of, nearest
from .policy import FilePolicy
from .rules import DECISIONS, Freeze, Limits, Maintenance, Rule

_TABLES: Mapping[str, type[Value]] = {
    "rules": Rule,
    "freezes": Freeze,
    "maintenance": Maintenance,
    "limits": Limits,
}


class PolicyError(ValueError):
    """A policy file is not valid; the message names the file, the line and the key, and what to do."""


def load_policy(path: Path) -> FilePolicy:
    """Read and validate a policy file.

    Raises:
        PolicyError: the file cannot be read, is not TOML, or contains an unknown key or value. A typo is an error,
            never ignored; the message names the file, the line and the key.
    """
    try:
        text = path.read_text("utf-8")
    except (OSError, UnicodeDecodeError) as error:
        raise PolicyError(f"the policy {path} cannot be read: {error}; correct it or unset IC_POLICY_FILE") from error
    try:
        return FilePolicy.model_validate(tomllib.loads(text))
    except tomllib.TOMLDecodeError as error:
        raise PolicyError(f"the policy {path} is not TOML: {error}") from error
    except ValidationError as error:
        raise PolicyError(_explain(path, text, error)) from error


def _explain(path: Path, text: str, error: ValidationError) -> str:
    # A misspelt key is reported twice, as unknown and as missing; the unknown one shows where the mistake is.
    first = min(error.errors(), key=lambda found: found["type"] != "extra_forbidden")
    location = first["loc"]
    line = line_of(text, location)
    where = f"{path}:{line}" if line else str(path)
    what = ".".join(str(part) for part in location) or "the file"
    if first["type"] == "extra_forbidden":
        return f"{where}: {what}: unknown key{nearest(str(location[-1]), _keys_beside(location))}"
    if first["type"] == "literal_error":
        given = str(first["input"])
        words = (*get_args(ActionName), *DECISIONS, *get_args(ServiceKind))
        near = get_close_matches(given, words, n=1)
        return f"{where}: {what}: {given!r}: {first['msg']}{f'; do you mean {near[0]!r}?' if near else ''}"
    return f"{where}: {what}: {first['msg']}"


def _keys_beside(location: tuple[int | str, ...]) -> tuple[str, ...]:
    table = _TABLES.get(str(location[0])) if len(location) > 1 else FilePolicy
    return tuple((table or FilePolicy).model_fields)
