"""Defines what a drill needs from a platform, apart from its executor's dry run."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import ClassVar

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.drill import LinkResult
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.ports import Environment
from incident_commander.core.settings import Settings
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds
from incident_commander.fixes.journal import JournalExecutor


@dataclass(frozen=True)
class DrillSystems(ABC):
    """The systems of one platform. The methods only read, and raise CallFailed or ActionFailed with a remedy.

    Attributes:
        noun: What one of the systems is called, such as "Host".
        executor_class: The executor whose dry run says something about these systems.
        rehearsed_fixes: The fixes that a drill can use, as they are named in a sentence.
    """

    settings: Settings
    environment: Environment
    catalogue: Catalogue

    noun: ClassVar[str]
    executor_class: ClassVar[type[JournalExecutor]]
    rehearsed_fixes: ClassVar[str] = "a fix such as Restart or Scale out"

    def build_actions(self, names: Iterable[ActionName], service: ServiceName) -> list[Action]:
        """Return the actions with these names, except those whose arguments come from a diagnosis."""
        actions = []
        for name in names:
            with suppress(OutOfBounds):
                actions.append(self.catalogue.action(name, service))
        return actions

    @abstractmethod
    def list_names(self) -> Sequence[str]:
        """Return the names of the configured systems, without using the network."""

    @abstractmethod
    async def list_actions(self, system: str) -> Sequence[Action]:
        """Return the fixes that can be rehearsed on a healthy system. Among restarts, earlier ones are preferred."""

    @abstractmethod
    async def reach(self, system: str, action: Action) -> str:
        """Contact a system with the credentials for actions, and return a sentence that says what answered."""

    @abstractmethod
    async def judge_permission(self, system: str, action: Action) -> LinkResult:
        """Return what is known about the system's own permission, after the executor's dry run has succeeded."""
