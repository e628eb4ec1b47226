"""Defines the immutable base class of all domain values, and their canonical JSON form and digest."""

import hashlib
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Annotated, NewType, Self

import rfc8785
from pydantic import AfterValidator, BaseModel, ConfigDict, JsonValue
from pydantic_core import PydanticSerializationError, to_json

IncidentId = NewType("IncidentId", str)
RunId = NewType("RunId", str)
ServiceName = NewType("ServiceName", str)
Digest = NewType("Digest", str)
Fingerprint = NewType("Fingerprint", str)

JsonObject = dict[str, JsonValue]

_MAX_EXACT_INTEGER = 2**53 - 1


def get_utc_now() -> datetime:
    """Return the current wall-clock time in UTC."""
    return datetime.now(UTC)


def assume_utc(moment: datetime) -> datetime:
    """Return a time unchanged if it has a time zone, and otherwise as a time in UTC."""
    return moment if moment.tzinfo else moment.replace(tzinfo=UTC)


def find_day_start(moment: datetime) -> datetime:
    """Return the midnight in UTC with which the day of a time begins."""
    return moment.astimezone(UTC).replace(hour=0, minute=0, second=0, microsecond=0)


def _as_utc(value: datetime) -> datetime:
    if value.tzinfo is UTC:
        return value
    if value.tzinfo is None:
        raise ValueError(f"the time {value.isoformat()!r} has no time zone; write it with an offset, such as Z")
    try:
        return value.astimezone(UTC)
    except OverflowError as error:
        raise ValueError(f"the time {value.isoformat()!r} is out of range in UTC; use a different time") from error


UtcDatetime = Annotated[datetime, AfterValidator(_as_utc)]
"""A timezone-aware time, normalised to UTC. A time without a time zone is rejected."""


class Value(BaseModel):
    """The base class of domain values. Instances are frozen, and they reject unknown fields, NaN and infinity."""

    model_config = ConfigDict(frozen=True, extra="forbid", allow_inf_nan=False)

    def canonical(self) -> bytes:
        """Return this value as canonical JSON (RFC 8785), omitting fields that have their default value.

        Because defaults are omitted, digests and signatures stay valid when a later version adds a field.
        """
        return encode_canonical_json(self.model_dump(mode="json", exclude_defaults=True))

    def updated(self, fields: Mapping[str, object]) -> Self:
        """Return a copy with the given fields replaced, without validating them.

        Return the same object if nothing changes.
        """
        return self if fields.items() <= self.__dict__.items() else self.model_copy(update=fields)

    def content_digest(self) -> Digest:
        """Return the SHA-256 hash of this value's canonical JSON, in hexadecimal."""
        return Digest(hashlib.sha256(self.canonical()).hexdigest())


def encode_canonical_json(value: JsonValue) -> bytes:
    """Serialise a value as canonical JSON (RFC 8785), so that equal values give the same bytes on every machine.

    Raises:
        rfc8785.CanonicalizationError: the value holds NaN, infinity, an integer beyond 2**53 or a lone surrogate.
    """
    try:
        return to_json(_sort_keys(value))
    except _NotPlain, PydanticSerializationError:
        return rfc8785.dumps(value)


class _NotPlain(Exception):
    """Raised for a value that needs the special serialisation rules of RFC 8785.

    These rules apply to floats, very large integers and non-ASCII keys.
    """


def _sort_keys(value: JsonValue) -> JsonValue:
    """Return the value with its keys sorted.

    With sorted keys, Pydantic produces the same output as the rfc8785 library, but ten times faster.
    """
    if isinstance(value, dict):
        if not "".join(value).isascii():
            raise _NotPlain
        ordered = dict(sorted(value.items()))
        for key, item in ordered.items():
            if type(item) is not str and item is not None:  # Most values need no call.
                ordered[key] = _sort_keys(item)
        return ordered
    if isinstance(value, list):
        return [_sort_keys(each) for each in value]
    if value is None or isinstance(value, str) or (isinstance(value, int) and abs(value) <= _MAX_EXACT_INTEGER):
        return value
    raise _NotPlain
