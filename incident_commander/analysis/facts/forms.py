"""Defines a fact, and loads the forms that it can take from `forms.toml`."""

import re
from collections.abc import Set
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Literal

from pydantic import Field

from ...domain.base import ServiceName, Value
from ...domain.files.toml import load_toml
from ...domain.findings import FaultKind
from ...domain.telemetry import MetricSeries, Signal

CONNECTING = frozenset(("refused", "unreachable", "timed_out", "unavailable"))
"""The forms that say that a dependency did not answer, but not why."""
OF_CLOUD_ROLE = frozenset(("role_denied", "no_credentials"))
"""The forms that say that a service cannot use its role in the cloud."""
_VAGUE = 0.55
"""The weight of words that merely suggest a form, relative to those that state it."""


class Form(Value):
    """One form of observation. `forms.toml` explains the fields."""

    says: str
    tells: float = Field(gt=0)
    about: Literal["self", "peer", "database", "cache", "dns"] = "self"
    is_effect: bool = False
    is_event: bool = False
    kinds: tuple[FaultKind, ...] = ()
    step: str = ""
    phrases: tuple[re.Pattern[str], ...] = ()
    hints: tuple[re.Pattern[str], ...] = ()
    unplaced: tuple[re.Pattern[str], ...] = ()


class _File(Value):
    requires: dict[FaultKind, tuple[frozenset[str], ...]]
    forms: dict[str, Form]


@dataclass(frozen=True, slots=True)
class Fact:
    """One observation about a component.

    Attributes:
        form: The name of its form.
        about: The component that it is about. `source` is the one whose telemetry shows it.
        what: The measurement or the quotation, as a clause that does not begin with a capital.
        since: When it began, in seconds since the epoch.
        size: How large and how timely it is, in [0, 1].
        is_vague: Whether the form is only suggested.
        is_placed: Whether the telemetry says which component it is about. If not, it may be about a dependency.
        series: The series that shows it, if any.
    """

    form: str
    about: ServiceName
    source: ServiceName
    signal: Signal
    what: str
    since: float
    size: float = 1.0
    is_vague: bool = False
    is_placed: bool = True
    series: MetricSeries | None = None

    @property
    def claim(self) -> str:
        """What it means in plain words, as a clause that names the component."""
        return form_of(self.form).says.replace("SERVICE", self.about)

    @property
    def strength(self) -> float:
        """How much of an incident it could explain, from 0 to about 1."""
        return form_of(self.form).tells * self.size * (_VAGUE if self.is_vague else 1.0)

    @property
    def is_effect(self) -> bool:
        """Whether a slow or failing dependency could have brought it about."""
        return self.is_vague or form_of(self.form).is_effect


def form_of(name: str) -> Form:
    return _loaded().forms[name]


def all_forms() -> dict[str, Form]:
    """Return the forms in the order in which their phrases are tried."""
    return _loaded().forms


def has_requirements(fault: FaultKind, seen: Set[str]) -> bool:
    """Return whether the observations that a kind of fault requires are among those that were seen."""
    return all(not alternatives.isdisjoint(seen) for alternatives in _loaded().requires.get(fault, ()))


@cache
def _loaded() -> _File:
    return load_toml(Path(__file__).with_name("forms.toml"), _File)
