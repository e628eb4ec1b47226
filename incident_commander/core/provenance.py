"""Defines provenance, which records whether a number was measured, recorded, simulated or assumed.

Every number on a page has a provenance.
"""

from typing import Literal

from pydantic import Field

from .base import Value

ProvenanceKind = Literal["live", "recorded", "simulated", "assumed"]


class Provenance(Value):
    """The origin of a statement or figure.

    Attributes:
        kind: `live` if the value was measured now, `recorded` if it was measured earlier, `simulated` if it comes from
            a demo run, and `assumed` if it is cited from a document.
        source: `local`, `loopback`, the name of an AWS service, or the source document of an assumption.
        available: Whether the source could provide the value.
        reason: Why the value is not available, or what an assumption is based on.
    """

    kind: ProvenanceKind
    source: str
    available: bool = True
    reason: str = ""


class Figure(Value):
    """A number for display, with its unit and origin. `value` is None if the number is not known yet.

    Attributes:
        high: The upper bound if the number is a range. `value` is then the lower bound.
        sample_size: How many values a mean was computed from. It is left out for other figures.
    """

    name: str
    value: float | None
    high: float | None = None
    unit: str
    provenance: Provenance
    detail: str = ""
    sample_size: int = Field(default=0, exclude_if=lambda size: not size)
