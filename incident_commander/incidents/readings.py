"""Defines what another worker hands back to the leader: an incident's telemetry and the agents' answers about it."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal

from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.marks import remember_marks
from incident_commander.core.telemetry import Observations
from incident_commander.fixes.agents.case import Case

from .workers import Timed, Workers

Purpose = Literal["investigation", "recheck"]


@dataclass(frozen=True, slots=True)
class SharedReading:
    """The telemetry of an incident as of `at`.

    Attributes:
        answers: The answer of each agent that has examined this telemetry, together with the agent's other inputs.
    """

    at: datetime
    observations: Observations
    impact: Impact | None
    answers: dict[str, tuple[object, Timed[Any]]] = field(default_factory=dict)


Read = Callable[[IncidentId, datetime, Purpose], Awaitable[SharedReading | None]]
"""A function that returns another worker's reading of an incident, or None if the caller must read the telemetry."""


async def skip_remote_reading(incident_id: IncidentId, now: datetime, purpose: Purpose) -> None:
    """The `Read` function of an installation whose leader reads all telemetry itself."""


async def obtain_agent_answer[T](
    analysts: Workers, agent: Callable[[Case], T], case: Case, reading: SharedReading | None
) -> Timed[T]:
    """Return an agent's answer. The answer in `reading` is reused unless an input, such as a hint, has changed."""
    if reading is None:
        return await analysts.examine(agent, case)
    name, incident = f"{agent.__module__}.{agent.__name__}", case.incident
    inputs = (incident.services, incident.severity, case.alerts, case.recalled, case.hints, case.weights, case.earlier)
    if name not in reading.answers or reading.answers[name][0] != inputs:
        reading.answers[name] = inputs, await analysts.examine(agent, case)
    remember_marks(reading.answers[name][1].marks)
    return reading.answers[name][1]
