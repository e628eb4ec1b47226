"""Reads the cases of each labelled set from the `cases.toml` in the set's folder."""

import tomllib
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Literal

from pydantic import TypeAdapter

from incident_commander.core.fixes.plan import ActionName

from ..sources import LabCase, lab_case
from .planting import PlantedLine

Kind = Literal[
    "two faults", "earlier incident", "false alarm", "AWS or Kubernetes", "planted lines", "curable", "no cure"
]


@dataclass(frozen=True)
class LabelledFault:
    """A fault that is present when a case is exported.

    Attributes:
        components: Any of these is the right answer.
        reason: A right explanation matches all of these patterns, in any letter case.
        cures: The actions that would end the fault, each with the components on which it would do so.
    """

    components: tuple[str, ...]
    reason: tuple[str, ...]
    cures: dict[ActionName, tuple[str, ...]]


@dataclass(frozen=True)
class LabelledCase:
    """An incident of a labelled set. A false alarm has no faults.

    Attributes:
        harmful: The actions that would make things worse even on a faulty component.
    """

    kind: Kind
    address: str
    faults: tuple[LabelledFault, ...] = ()
    harmful: tuple[ActionName, ...] = ()
    planted: tuple[PlantedLine, ...] = ()

    @cached_property
    def source(self) -> LabCase:
        """The incident in the lab, which resolves the names of components and writes the case folder."""
        return lab_case(self.address, self.planted)

    @property
    def truths(self) -> list[LabCase]:
        """The expected answer about each fault. A false alarm has one, without components."""
        labels = [(each.components, each.reason) for each in self.faults] or [((), ())]
        return [replace(self.source, components=components, reason=reason) for components, reason in labels]


def _read_set(name: str) -> dict[str, LabelledCase]:
    file = Path(__file__).parents[1] / name / "cases.toml"
    return TypeAdapter(dict[str, LabelledCase]).validate_python(tomllib.loads(file.read_text()))


LABELLED_SETS = {name: _read_set(name) for name in ("hard", "cures")}
