"""Rewords the log lines of demo incidents, so that no rule benefits from knowing the simulator's wording."""

import re
import zlib
from collections.abc import Iterable
from dataclasses import replace
from functools import cache, cached_property
from pathlib import Path
from string import Template
from typing import Self

from pydantic import BaseModel, ConfigDict, Field, TypeAdapter, model_validator

from incident_commander.core.files.toml import read_toml
from incident_commander.core.telemetry import LogRecord

FILE = Path(__file__).with_name("rewordings.toml")


class RewordedSentence(BaseModel):
    """One of the simulator's log lines and its paraphrases. Variable parts are written as `$name`."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    original: str
    paraphrases: tuple[str, ...] = Field(min_length=2)

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        """A pattern that matches the simulator's line, with a group for each variable part."""
        return re.compile(re.sub(r"\\\$(\w+)", r"(?P<\1>.+?)", re.escape(self.original)))

    @model_validator(mode="after")
    def _has_known_placeholders(self) -> Self:
        for text in self.paraphrases:
            template = Template(text)
            if not template.is_valid() or not set(template.get_identifiers()) <= self.pattern.groupindex.keys():
                raise ValueError(f"{text!r} has a placeholder that {self.original!r} lacks; write $$ for a dollar sign")
        return self


def reword_logs(logs: Iterable[LogRecord], seed: int) -> tuple[LogRecord, ...]:
    """Return the reworded log lines. The seed selects one paraphrase for each service and sentence.

    Raises:
        ValueError: rewordings.toml has no entry for a line.
    """
    return tuple(replace(record, message=_paraphrase(record, seed)) for record in logs)


@cache
def load_sentences() -> tuple[RewordedSentence, ...]:
    return TypeAdapter(tuple[RewordedSentence, ...]).validate_python(read_toml(FILE)["sentence"])


def _paraphrase(record: LogRecord, seed: int) -> str:
    for sentence in load_sentences():
        if match := sentence.pattern.fullmatch(record.message):
            choice = zlib.crc32(f"{seed} {record.service} {sentence.original}".encode()) % len(sentence.paraphrases)
            return Template(sentence.paraphrases[choice]).substitute(match.groupdict())
    raise ValueError(f"The demo company wrote {record.message!r}, which has no paraphrase. Add one to {FILE.name}.")
