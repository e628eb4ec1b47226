"""Loads and validates `kinds.toml`, which explains each field."""

import re
from functools import cache
from pathlib import Path
from typing import Annotated

import jmespath
from pydantic import AfterValidator, Field, RootModel

from ....domain.account import LinkKind
from ....domain.base import Value
from ....domain.files.toml import load_toml
from ....domain.telemetry import ServiceKind


def _valid(expression: str) -> str:
    jmespath.compile(expression)
    return expression


Expression = Annotated[str, AfterValidator(_valid)]


class Read(Value):
    """A call that lists or describes resources. `page` is the page size to ask for."""

    call: str
    ask: Expression = "`{}`"
    keep: Expression = "@"
    into: str = ""
    paged: bool = False
    page: int = 0
    regular: bool = False
    lasting: bool = False
    exists: bool = False


class Reference(Value):
    """Where a document refers to other resources. With `from`, the link starts at the other resource."""

    kind: LinkKind
    to: Expression = "null"
    origin: Expression = Field(default="null", alias="from")
    through: str = ""


class Measures(Value):
    """Some CloudWatch metrics of a resource. `names` gives the statistic of each."""

    namespace: str
    dimensions: Expression
    names: dict[str, str]
    settings: dict[str, str] = {}


class Kind(Value):
    """A type of resource."""

    key: str = ""
    noun: str
    api: str
    id: Expression
    name: Expression
    aliases: Expression = "null"
    role: ServiceKind | None = None
    service: Expression = "null"
    owners: Expression = "null"
    pattern: re.Pattern[str] | None = None
    variable: re.Pattern[str] | None = None
    listing: tuple[Read, ...] = Field(default=(), alias="list")
    reads: tuple[Read, ...] = ()
    settings: Expression = "null"
    status: Expression = "null"
    revised: Expression = "null"
    revisions: Expression = "null"
    reports: Expression = "null"
    policies: Expression = "null"
    links: tuple[Reference, ...] = ()
    measures: tuple[Measures, ...] = ()


@cache
def kinds() -> dict[str, Kind]:
    """Return the types of resources by their keys."""
    found = load_toml(Path(__file__).with_name("kinds.toml"), RootModel[dict[str, Kind]]).root
    return {key: kind.updated({"key": key}) for key, kind in found.items()}
