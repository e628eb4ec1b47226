"""Defines what a model's investigation needs from a platform."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING

from incident_commander.core.telemetry import Observations

if TYPE_CHECKING:  # Listing the platforms must not load the investigation.
    from pydantic import BaseModel

    from incident_commander.core.alert import Alert
    from incident_commander.core.aws.lookups.ports import LookupLog
    from incident_commander.core.ports import Environment

    from .briefing.platform_states import StateBriefing
    from .readers import Readers
    from .tools import Tool


@dataclass(frozen=True, slots=True)
class LiveAccess:
    """What a platform's tools need to call its API during an incident."""

    environment: Environment
    alerts: Sequence[Alert]
    log: LookupLog


class InvestigatedPlatform(ABC):
    """A platform that a model can read. All of its tools are read-only."""

    @abstractmethod
    def list_readers(self) -> Readers:
        """Return the tools that read the platform's collected state."""

    def describe_state(self, seen: Observations, onset: datetime) -> StateBriefing | None:
        """Return what the overview says about the platform's state, or None if its defects are enough."""
        return None

    def list_lookup_forms(self) -> Mapping[str, type[BaseModel]]:
        """Return the name and the arguments of each tool that `create_lookup_tools` can return."""
        return {}

    def create_lookup_tools(self, seen: Observations, onset: datetime, live: LiveAccess | None) -> Sequence[Tool]:
        """Return the tools that call the platform's API. Without `live`, they answer from a recorded case."""
        return ()
