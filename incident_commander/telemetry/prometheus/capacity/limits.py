"""Loads and validates `limits.toml`, the table of well-known limits and renewals."""

import re
from functools import cache
from pathlib import Path
from typing import Literal, Self

from pydantic import Field, PositiveFloat, model_validator

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.risk import RiskKind
from incident_commander.core.files.toml import load_toml

from ..readings import check_selectors


class Reset(Value):
    """The usage at which a program frees a resource by default, and the query for the value that is configured."""

    usage: PositiveFloat
    setting: str


class KnownLimit(Value):
    """One row of the table. The file explains the keys."""

    used: str = ""
    named: re.Pattern[str] | None = None
    limit: str | PositiveFloat
    kind: RiskKind = "other"
    unit: Literal["count", "bytes", "percent"] = "count"
    grouping: str = Field(default="", pattern=r"^((sum|max) without \([\w,]+\))?$")
    of: Literal["instance", "machine", "claim", "cluster"] = "instance"
    name: tuple[str, ...] = ()
    outcome: str = Field(default="", pattern=r"^([^{}]|\{service\}|\{name\})*$")
    advice: str = ""
    reset_at: Reset | None = None

    @model_validator(mode="after")
    def _is_complete(self) -> Self:
        if bool(self.used) == bool(self.named):
            raise ValueError("give either `used` or `named`")
        if self.kind == "other" and not (self.outcome and self.advice):
            raise ValueError("a limit without a `kind` needs an `outcome` and an `advice`")
        for query in (self.used, self.limit, self.reset_at and self.reset_at.setting):
            if query and isinstance(query, str):
                check_selectors(query)
        return self


class KnownRenewals(Value):
    """The metrics that state a renewal, and those of certificates that always renew themselves."""

    expiry: str
    renewal: str
    automatic: frozenset[str]
    lead_share: float = Field(gt=0, lt=1)


class KnownLimits(Value):
    """The content of the file."""

    limits: tuple[KnownLimit, ...]
    renewals: KnownRenewals


@cache
def load_known_limits() -> KnownLimits:
    """Return the built-in table."""
    return load_toml(Path(__file__).with_name("limits.toml"), KnownLimits)
