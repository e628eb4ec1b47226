"""The health of a dependency of the installation."""

from typing import Literal

from .base import Value

SETUP_PATH = "/ops/setup"


class HealthRow(Value):
    """One dependency. `detail` describes it or, if something is wrong, says what and how to fix it.

    Attributes:
        link: The path of the page on which it is set up; empty if there is none.
    """

    name: str
    state: Literal["ok", "degraded", "down", "off"]
    detail: str
    link: str = ""
