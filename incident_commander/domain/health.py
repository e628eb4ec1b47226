"""The health of a dependency of the installation."""

from typing import Literal, Self

from .base import Value

SETUP_PATH = "/ops/setup"
STATE_NAMES = {"down": "Down", "degraded": "Degraded", "ok": "Healthy", "off": "Not set up"}
"""The states as pages show them, the worst first. What is not set up has not failed."""
UNPROVEN_NAMES = {"valid": "Valid", "untested": "Not tested"}
"""What pages show in place of "Healthy" if no request has proved it."""


class HealthRow(Value):
    """One dependency. `detail` describes it or, if something is wrong, says what and how to fix it.

    Attributes:
        link: The path of the page on which it is set up; empty if there is none.
        unproven: Empty unless the state is `ok` only because no problem is known. `valid`: a file or setting was
            read and has no mistake. `untested`: the dependency has not been used.
    """

    name: str
    state: Literal["ok", "degraded", "down", "off"]
    detail: str
    link: str = ""
    unproven: Literal["", "valid", "untested"] = ""

    @classmethod
    def valid(cls, name: str, detail: str) -> Self:
        """The row for a file or setting that was read and has no mistake."""
        return cls(name=name, state="ok", detail=detail, unproven="valid")

    @classmethod
    def untested(cls, name: str, detail: str) -> Self:
        """The row for a dependency that is configured but has not been used. `detail` says how to test it."""
        return cls(name=name, state="ok", detail=detail, unproven="untested")

    @property
    def result(self) -> str:
        """The word that `doctor` prints. It is `ok` only if a real request succeeded."""
        return self.unproven or self.state
