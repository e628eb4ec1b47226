"""Defines the health status of a dependency of Incident Commander, such as its database or a telemetry source."""

from typing import Literal, Self

from .base import Value

ON_CALL_PATH = "/ops/on-call"
SETUP_PATH = "/ops/setup"
SYSTEM_PATH = "/ops/system"
STATE_NAMES = {"down": "Down", "degraded": "Degraded", "ok": "Healthy", "off": "Not set up"}
"""The display name of each health state, worst first. A dependency that is not set up does not count as failed."""
UNPROVEN_NAMES = {"valid": "Valid", "untested": "Not tested"}
"""The names that pages show instead of "Healthy" when no real request has confirmed that a dependency works."""
COMPONENT_LABELS = {"ledger": "audit log", "leader": "paging server"}
"""What pages call the components whose names in `/health` are our own terms."""


class HealthRow(Value):
    """The health of one dependency. `detail` describes the dependency, or explains the problem and how to fix it.

    Attributes:
        link: The path of the page on which the dependency is set up. Empty if there is no such page.
        unproven: Set if the state is `ok` only because no problem is known. `valid` means that a file or setting passed
            validation, and `untested` means that the dependency has not been used yet.
    """

    name: str
    state: Literal["ok", "degraded", "down", "off"]
    detail: str
    link: str = ""
    unproven: Literal["", "valid", "untested"] = ""

    @classmethod
    def valid(cls, name: str, detail: str) -> Self:
        """Return the health row for a file or setting that passed validation."""
        return cls(name=name, state="ok", detail=detail, unproven="valid")

    @classmethod
    def untested(cls, name: str, detail: str) -> Self:
        """Return the health row for a dependency that is configured but has not been used.

        `detail` says how to test it.
        """
        return cls(name=name, state="ok", detail=detail, unproven="untested")

    @property
    def result(self) -> str:
        """The result that the `doctor` command prints. It is `ok` only if a real request succeeded."""
        return self.unproven or self.state
