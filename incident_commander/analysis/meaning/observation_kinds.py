"""Defines a fact, and loads the forms that it can take from `observation_kinds.toml`."""

import re
from collections.abc import Set
from functools import cache
from pathlib import Path
from typing import Literal

from pydantic import Field

from ...domain.base import Value
from ...domain.files.toml import load_toml
from ...domain.findings import FaultKind

CONNECTING = frozenset(("refused", "unreachable", "timed_out", "unavailable"))
"""The forms that say that a dependency did not answer, but not why."""
OF_CLOUD_ROLE = frozenset(("role_denied", "no_credentials"))
"""The forms that say that a service cannot use its role in the cloud."""


class ObservationKind(Value):
    """One form of observation. `observation_kinds.toml` explains the fields."""

    statement: str
    weight: float = Field(gt=0)
    about: Literal["self", "peer", "database", "cache", "dns"] = "self"
    is_effect: bool = False
    is_event: bool = False
    faults: tuple[FaultKind, ...] = ()
    step: str = ""
    phrases: tuple[re.Pattern[str], ...] = ()
    hints: tuple[re.Pattern[str], ...] = ()
    unplaced: tuple[re.Pattern[str], ...] = ()


class _File(Value):
    requires: dict[FaultKind, tuple[frozenset[str], ...]]
    kinds: dict[str, ObservationKind]


def observation_kind(name: str) -> ObservationKind:
    return _loaded().kinds[name]


def observation_kinds() -> dict[str, ObservationKind]:
    """Return the forms in the order in which their phrases are tried."""
    return _loaded().kinds


def has_requirements(fault: FaultKind, seen: Set[str]) -> bool:
    """Return whether the observations that a kind of fault requires are among those that were seen."""
    return all(not alternatives.isdisjoint(seen) for alternatives in _loaded().requires.get(fault, ()))


@cache
def _loaded() -> _File:
    return load_toml(Path(__file__).with_name("observation_kinds.toml"), _File)
