"""Describes a part of the configuration that is off because it is broken."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from pydantic import JsonValue


@dataclass(frozen=True, slots=True)
class SwitchedOff:
    """A broken part that the server runs without.

    Attributes:
        reason: What is wrong, and how to correct it.
        configured: The part's settings as they were given, by name. It is empty if a value could not be parsed.
        last_good: What was stored when the part last worked, or None if nothing was.
    """

    part: str
    reason: str
    configured: Mapping[str, object] = field(default_factory=dict, repr=False)
    last_good: JsonValue = field(default=None, repr=False)
