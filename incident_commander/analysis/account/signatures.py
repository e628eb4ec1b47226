"""Loads and validates `signatures.toml`, which explains each field."""

import re
from functools import cache
from pathlib import Path
from typing import Literal

from ...domain.base import Value
from ...domain.files.toml import load_toml
from ...domain.findings import FaultKind


class Reach(Value):
    """A comparison of a metric or a status with a limit, which is a number or the name of a setting."""

    used: str
    limit: float | str
    times: float = 1.0
    share: float = 0.95
    below: bool = False

    def is_reached(self, value: float, limit: float) -> bool:
        """Return whether a value of the metric has reached the value of the limit."""
        if self.below:
            return value * self.times <= limit
        return value * self.times >= limit * self.share


class Signature(Value):
    """How a defect shows in one type of resource, and what to say about it."""

    kinds: tuple[str, ...] = ()
    fault: FaultKind
    what: str
    fix: str
    command: str = ""
    when: dict[str, re.Pattern[str]] = {}
    says: re.Pattern[str] | None = None
    min_reports: int = 1
    reaches: tuple[Reach, ...] = ()
    logs: re.Pattern[str] | None = None
    rises: tuple[str, ...] = ()
    stops: tuple[str, ...] = ()
    dated: str = ""
    settings: re.Pattern[str] | None = None
    calls: re.Pattern[str] | None = None
    release: bool = False
    raised: bool = False
    needs: Literal["nothing", "impact", "change"] = "nothing"
    parts: bool = False
    logged_by: Literal["own", "callers", "direct callers"] = "own"
    restarts_caller: bool = False
    is_symptom: bool = False
    is_vague: bool = False
    cures: tuple[Literal["restart", "scale_out", "grow_storage", "restore_setting"], ...] = ()
    switch: tuple[str, str] | None = None

    @property
    def is_bare(self) -> bool:
        """Whether only its impact shows the defect."""
        return not (self.when or self.says or self.reaches)

    @property
    def has_signs(self) -> bool:
        """Whether it names log lines or metrics that show the defect's impact."""
        return bool(self.logs or self.rises or self.stops)

    @property
    def is_state(self) -> bool:
        """Whether it describes a state that someone may have chosen, such as a disabled trigger."""
        return bool(self.when) and not self.is_symptom


class Signatures(Value):
    """The signatures of each check, and the commands that show a type of resource or set one of its settings."""

    stated_failure: tuple[Signature, ...]
    bad_state: tuple[Signature, ...]
    reached_limit: tuple[Signature, ...]
    inspectors: dict[str, str]
    setters: dict[str, dict[str, str]]


@cache
def signatures() -> Signatures:
    """Load and validate `signatures.toml`."""
    return load_toml(Path(__file__).with_name("signatures.toml"), Signatures)
