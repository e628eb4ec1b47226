"""Loads rights.toml, which says what each route and event handler needs."""

from functools import cache
from pathlib import Path
from typing import Literal

from ..domain.base import Value
from ..domain.files.toml import read_toml
from .rights import Right


class Rule(Value):
    """One row of the table, whose head explains the values."""

    needs: Right | Literal["nothing", "account", "sender", "signature", "link"]
    over: Literal["all", "any", "incident", "both incidents", "target", "silence", "kill switch"] = "all"
    limited: bool = False
    routes: tuple[str, ...] = ()
    handlers: tuple[str, ...] = ()


@cache
def rules() -> dict[str, Rule]:
    """The rule of each route and handler. What has none is refused to everybody."""
    found: dict[str, Rule] = {}
    for rule in map(Rule.model_validate, read_toml(Path(__file__).with_name("rights.toml"))["rule"]):
        for name in (*rule.routes, *rule.handlers):
            if found.setdefault(name, rule) is not rule:
                raise ValueError(f"rights.toml has two rules for {name}")
    return found
