"""Loads rights.toml, which specifies the right that each route and event handler requires."""

from functools import cache
from pathlib import Path
from typing import Literal

from ..base import Value
from ..files.toml import read_toml
from .rights import Right

Over = Literal["all", "any", "incident", "both incidents", "target", "service", "silence", "risk", "kill switch"]


class AccessRule(Value):
    """One rule of rights.toml. The comment at the top of that file explains the values."""

    needs: Right | Literal["nothing", "account", "sender", "signature", "link"]
    over: Over = "all"
    limited: bool = False
    personal: bool = False
    demos: bool = False
    configures: bool = False
    routes: tuple[str, ...] = ()
    handlers: tuple[str, ...] = ()


@cache
def load_access_rules() -> dict[str, AccessRule]:
    """Return the access rule of each route and event handler.

    A route or handler without a rule is denied to everybody.
    """
    found: dict[str, AccessRule] = {}
    for rule in map(AccessRule.model_validate, read_toml(Path(__file__).with_name("rights.toml"))["rule"]):
        for name in (*rule.routes, *rule.handlers):
            if found.setdefault(name, rule) is not rule:
                raise ValueError(f"rights.toml has two rules for {name}")
    return found
