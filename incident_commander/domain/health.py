"""The health of a dependency of the installation."""

from typing import Literal

from .base import Value

SETUP_PATH = "/ops/setup"
STATE_NAMES = {"down": "Down", "degraded": "Degraded", "ok": "Healthy", "off": "Not set up"}
"""The states as pages show them, the worst first. What is not set up has not failed."""


class HealthRow(Value):
    """One dependency. `detail` describes it or, if something is wrong, says what and how to fix it.

    Attributes:
        link: The path of the page on which it is set up; empty if there is none.
    """

    name: str
    state: Literal["ok", "degraded", "down", "off"]
    detail: str
    link: str = ""
