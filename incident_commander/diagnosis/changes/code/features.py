"""Recognises code constructs such as locks and checks, using the regular expressions in `features.toml`."""

import re
from collections.abc import Iterable
from functools import cached_property, lru_cache
from pathlib import Path

from pydantic import Field, TypeAdapter

from incident_commander.core.base import Value
from incident_commander.core.files.toml import read_toml


class Feature(Value):
    """A recognisable code construct. Evidence refers to it by its `description`."""

    description: str
    lines: tuple[str, ...] = Field(min_length=1)

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        """A pattern that matches any expression in `lines`. A leading `(?i)` applies only to its own expression."""
        return re.compile("|".join(map(_as_group, self.lines)))

    def matching_lines(self, lines: Iterable[str]) -> list[str]:
        """Return the lines that contain this construct."""
        return [line for line in lines if self.pattern.search(line)]


@lru_cache(maxsize=1)
def load_code_features() -> dict[str, Feature]:
    """Return the constructs defined in `features.toml`, by name."""
    path = Path(__file__).with_suffix(".toml")
    return TypeAdapter(dict[str, Feature]).validate_python(read_toml(path))


def _as_group(expression: str) -> str:
    if expression.startswith("(?i)"):
        return f"(?i:{expression.removeprefix('(?i)')})"
    return f"(?:{expression})"
