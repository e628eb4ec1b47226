"""Loads the words and formats of log levels from `levels.toml`."""

import re
from collections.abc import Iterable
from functools import cache, cached_property
from pathlib import Path
from typing import Literal, Self

from pydantic import model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

from .search_words import WORDS

Level = Literal["DEBUG", "INFO", "WARN", "ERROR", "FATAL"]


class LevelTable(Value):
    """The content of `levels.toml`, which explains the fields."""

    names: dict[Level, tuple[str, ...]]
    field_values: dict[Level, tuple[str, ...]]
    ambiguous: frozenset[str]
    inconclusive: frozenset[str]
    details: tuple[str, ...]
    formats: tuple[re.Pattern[str], ...]
    ignored: tuple[re.Pattern[str], ...]
    failures: tuple[re.Pattern[str], ...]
    trouble: tuple[re.Pattern[str], ...]

    @model_validator(mode="after")
    def _consistent(self) -> Self:
        if unknown := (self.ambiguous | self.inconclusive) - self.by_name.keys():
            raise ValueError(f"{min(unknown)!r} is not the name of a level; add it to `names`")
        if wrong := [each.pattern for each in self.formats if each.groups != 1]:
            raise ValueError(f"the format {wrong[0]!r} needs exactly one group, for the level")
        return self

    @cached_property
    def by_name(self) -> dict[str, Level]:
        """The level of each name that can appear in the text of a line."""
        return {name: level for level, names in self.names.items() for name in names}

    @cached_property
    def by_field_value(self) -> dict[str, Level]:
        """The level of each value that a level field can have."""
        return self.by_name | {name: level for level, names in self.field_values.items() for name in names}

    @cached_property
    def any_format(self) -> re.Pattern[str]:
        """A pattern for all formats. The last group that matched is the level."""
        return _any_of(each.pattern for each in self.formats)

    @cached_property
    def any_ignored(self) -> re.Pattern[str]:
        """A pattern for all parts of a line whose words do not count."""
        return _any_of(each.pattern for each in self.ignored)

    @cached_property
    def any_failure(self) -> re.Pattern[str]:
        """A pattern for all reports of failed work."""
        return _any_of(each.pattern for each in self.failures)

    @cached_property
    def any_trouble(self) -> re.Pattern[str]:
        """A pattern for all words that suggest a problem."""
        return _any_of((WORDS, *(each.pattern for each in self.trouble)))


@cache
def load_level_table() -> LevelTable:
    """Return the validated table."""
    return load_toml(Path(__file__).with_name("levels.toml"), LevelTable)


def _any_of(patterns: Iterable[str]) -> re.Pattern[str]:
    return re.compile("|".join(patterns))
