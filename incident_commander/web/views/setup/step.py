"""The status of one step of the Setup page, or of one part of a step."""

from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.health import HealthRow

State = Literal["todo", "done", "problem"]


class Configured(Value):
    """A setting that the page cannot change, and where it is set. `value` is empty if the setting is a secret."""

    origin: str
    value: str = ""


class ChecklistStep(Value):
    """The status of one step, with the state of its sources and its read-only settings."""

    state: State = "todo"
    status: str = ""
    rows: tuple[HealthRow, ...] = ()
    configured: tuple[Configured, ...] = ()
