"""Defines the keys of named values. A key has the name of a value, its type, and the form in which it is stored."""

import base64
import bz2
import logging
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from datetime import datetime
from functools import cache
from typing import Annotated, Any, Protocol, TypeVar

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    PlainSerializer,
    TypeAdapter,
    ValidationError,
    WrapValidator,
)

from ..base import JsonObject
from ..privacy.masking import mask_json
from ..privacy.needed_secrets import Hide

T = TypeVar("T")

ARGUMENTS = '"arguments":{"'
"""What a stored document contains if it has an action with arguments."""

_get_adapter: Callable[[Any], TypeAdapter[Any]] = cache(TypeAdapter)
_COMPRESSED_START = '{"bzip2":'


def _decompress(text: str) -> str:
    try:
        return bz2.decompress(base64.b64decode(text)).decode()
    except OSError as error:
        raise ValueError("it cannot be decompressed") from error


class _Compressed(BaseModel):
    """A compressed JSON text. For series of numbers, bzip2 needs less space than xz or gzip."""

    bzip2: Annotated[str, AfterValidator(_decompress)]


@dataclass(frozen=True)
class _Declaration[T]:
    """The name and the type of a stored JSON object.

    Attributes:
        kind: A type that Pydantic stores as an object. Use a `Value` to reject unknown fields, and a plain `BaseModel`
            to ignore them.
        is_masked: Whether reading removes the secrets that an earlier version may have stored in the texts.
        hide: Returns the value without the secrets that it must keep, which are then stored encrypted. The arguments
            of actions need no such function.
        is_compressed: Whether the value is written compressed, which is slow. Both forms are read.
            Version 0.5 reads only the plain form, so a value that it knows needs another name to be compressed.
        empty_is_missing: Whether an empty object counts as a missing value, instead of as a damaged one.
        by_alias, exclude_defaults, exclude_none: Pydantic's options for writing the value.
    """

    name: str
    kind: type[T]
    _: KW_ONLY
    is_masked: bool = False
    hide: Hide | None = None
    is_compressed: bool = False
    empty_is_missing: bool = False
    by_alias: bool | None = None
    exclude_defaults: bool = False
    exclude_none: bool = False

    def parse(self, document: str) -> T:
        """Return the value in a stored JSON text. Raises ValidationError if it is damaged."""
        adapter: TypeAdapter[T] = _get_adapter(self.kind)
        if self.is_compressed and document.startswith(_COMPRESSED_START):
            document = _Compressed.model_validate_json(document).bzip2
        if not self.is_masked:
            return adapter.validate_json(document)
        fields = _get_adapter(JsonObject).validate_json(document)
        return adapter.validate_python({name: mask_json(part, name) for name, part in fields.items()})

    def dump(self, value: T) -> str:
        """Return the JSON text to store for a value."""
        document = _get_adapter(self.kind).dump_json(
            value, by_alias=self.by_alias, exclude_defaults=self.exclude_defaults, exclude_none=self.exclude_none
        )
        if self.is_compressed:
            return f'{_COMPRESSED_START}"{base64.b64encode(bz2.compress(document)).decode()}"}}'
        return document.decode()


class ValueKey[T](_Declaration[T]):
    """The key of one value, such as `ValueKey("kill-switch", KillSwitch)`."""

    def read(self, document: str) -> T | None:
        """Return the value in a JSON text like `parse`, or None if the text counts as a missing value."""
        return None if self.empty_is_missing and document == "{}" else self.parse(document)


class ReadableKey[T_co](Protocol):
    """A `ValueKey` that is only read. It is covariant, so that the result can be used in any expression."""

    @property
    def name(self) -> str: ...

    def read(self, document: str) -> T_co | None: ...


class KeyFamily[T](_Declaration[T]):
    """The keys of many values of one type. `name` has a `{}` for each part that varies, as in `round/{}/{}`.

    A value is archived with an incident if the incident's ID follows a slash in its name.
    """

    @property
    def prefix(self) -> str:
        """The text with which all names of this family begin."""
        return self.name.partition("{")[0]

    def of(self, *parts: str | int) -> ValueKey[T]:
        """Return the key with these parts in place of the placeholders."""
        return self.with_name(self.name.format(*parts))

    def with_name(self, name: str) -> ValueKey[T]:
        """Return the key of the member that has this whole name."""
        return ValueKey(**{**vars(self), "name": name})


class PresenceMarker(BaseModel):
    """A value without content. Its existence records that something has happened."""


class StoredMoment(BaseModel):
    """A value that is only a time. It is written with its offset, as in `+00:00`."""

    at: Annotated[datetime, PlainSerializer(datetime.isoformat)]


def _discard_if_damaged(value: object, validate: Callable[[object], object]) -> object:
    try:
        return validate(value)
    except ValidationError as error:
        _warn_of_damage(error.title)
        return None


@cache  # Some values are read every few seconds, and one warning is enough.
def _warn_of_damage(kind: str) -> None:
    logging.getLogger(__name__).warning("A damaged part of a stored value is ignored. Its type is %s.", kind)


NoneIfDamaged = Annotated[T | None, WrapValidator(_discard_if_damaged)]
"""A part of a value that is read as None if it is damaged, so that the other parts can still be used."""

AnyText = Annotated[str, BeforeValidator(str)]
"""A text in a value. Anything else in its place is converted to text, so that the other parts can still be used."""
