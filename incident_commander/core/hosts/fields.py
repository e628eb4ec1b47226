"""Defines the types that bound and clean the fields of a probe's answer."""

import re
from typing import Annotated

from pydantic import BeforeValidator, ConfigDict, Field

from ..base import Value
from ..privacy.redaction import MaskedDiff, MaskedText

MAX_ITEMS = 1000
"""The length of a list in a report. The probe's own limits are lower."""
MAX_NAME_CHARACTERS = 1024
MAX_TEXT_CHARACTERS = 32_000

_UNPRINTABLE = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]")


def _as_text(value: object) -> object:
    """Replace control characters, and the surrogates with which Python reads a file name that is not UTF-8."""
    return _UNPRINTABLE.sub("\ufffd", value[:MAX_TEXT_CHARACTERS]) if isinstance(value, str) else value


def _as_name(value: object) -> object:
    if not isinstance(value, str):
        return value
    return _as_text(value[:MAX_NAME_CHARACTERS].replace("\n", " ").replace("\t", " "))


Text = Annotated[str, BeforeValidator(_as_text)]
Name = Annotated[str, BeforeValidator(_as_name)]
OptionalName = Annotated[Name, Field(exclude_if=lambda name: not name)]
"""A name that is not stored while it is empty."""
SecretFreeText = Annotated[MaskedText, BeforeValidator(_as_text)]
SecretFreeDiff = Annotated[MaskedDiff, BeforeValidator(_as_text)]
Count = Annotated[int, Field(ge=0, lt=2**63)]
Amount = Annotated[float, Field(ge=0, lt=2**63)]
Seconds = Annotated[float, Field(ge=0, lt=2**33)]
"""A time in seconds since the epoch."""
Port = Annotated[int, Field(ge=0, le=65_535)]


class Reported(Value):
    """A part of a probe's answer. Unknown fields are ignored, so that a newer probe works with this server."""

    model_config = ConfigDict(frozen=True, extra="ignore", allow_inf_nan=False)
