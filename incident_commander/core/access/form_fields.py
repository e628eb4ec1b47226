"""Defines the types of the fields that people fill in, so that forms and the API validate them in the same way."""

from datetime import UTC, datetime, timedelta
from typing import Annotated

from pydantic import AfterValidator, StringConstraints

from ..base import UtcDatetime
from .reason import reason_of

LONGEST_QUIET = timedelta(days=366)


def single_line(written: str) -> str:
    """Return a text as one line. Raises ValueError if it has control characters."""
    return plain_text(" ".join(written.split()))


def plain_text(written: str) -> str:
    """Return a text without surrounding whitespace. Raises ValueError if it has control characters."""
    text = written.replace("\r\n", "\n").strip()
    if any(character < " " and character not in "\n\t" for character in text):
        raise ValueError("it has control characters; write plain text")
    return text


def filled(text: str) -> str:
    """Return the text unchanged. Raises ValueError if it is empty."""
    if not text:
        raise ValueError("it is empty")
    return text


def _ahead(moment: datetime) -> datetime:
    if not timedelta() < moment - datetime.now(UTC) <= LONGEST_QUIET:
        raise ValueError("it must be in the future, and at most a year from now")
    return moment


Line = Annotated[str, StringConstraints(max_length=300), AfterValidator(single_line)]
Name = Annotated[Line, AfterValidator(filled)]
Reason = Annotated[str, AfterValidator(reason_of)]
Ahead = Annotated[UtcDatetime, AfterValidator(_ahead)]
