"""Defines the base class of the actions that run a text which a model wrote. Code says where, and with which rights."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from dataclasses import dataclass
from typing import cast

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.fixes.written import WrittenFix
from incident_commander.core.telemetry import Observations

from ..catalogue import Catalogue
from .kind import get_named_kind
from .platform_action import FixContext


@dataclass(frozen=True, slots=True)
class BlankFix:
    """A written fix that lacks only its text.

    Attributes:
        description: Tells the model where the text would run, with which rights, and what it may touch.
    """

    fix: WrittenFix
    description: str


class WrittenAction(ABC):
    """An action whose catalogue entry has `is_written`. It lists no uses, so nobody can vote for it or order it."""

    @abstractmethod
    def list_blanks(self, incident_id: IncidentId, service: ServiceName, telemetry: Observations) -> Iterable[BlankFix]:
        """Return each way in which a service's own system has agreed to run a text."""

    @abstractmethod
    def plan_written_fix(self, fix: WrittenFix, context: FixContext) -> Plan:
        """Return the plan for one of the blanks with its text. No part of the plan quotes that text."""


def list_written_actions(catalogue: Catalogue) -> list[WrittenAction]:
    """Return the classes of the actions that run a written fix."""
    return [cast(WrittenAction, get_named_kind(name)) for name, spec in catalogue.actions.items() if spec.is_written]
