"""Limits the length of the title of a cause."""

import re
from typing import Annotated

from pydantic import AfterValidator

MAX_TITLE_WORDS = 12
"""The length of a title that can be read at a glance, and that fits on two lines of a phone."""
_LEAD_PREFIX_WORDS = 1
"""The room that a shortened name leaves for the word that marks a title as unconfirmed."""
_ARN_PREFIX = re.compile(r"^arn:[\w-]+:[\w-]+:[\w-]*:(?::|\d+:(?:[\w-]+[:/])?)(?=.)")
"""Matches what precedes a resource's own name in an ARN: its service, region, account and type."""


def fits_title(text: str) -> bool:
    """Return whether a text is short enough to be a title."""
    return len(text.split()) <= MAX_TITLE_WORDS


def choose_fitting_title(*titles: str) -> str:
    """Return the first title that is neither empty nor too long, or else the last one."""
    return next((title for title in titles if title and fits_title(title)), titles[-1])


def shorten_name_in_title(statement: str, name: str) -> str:
    """Turn a statement into a title by shortening the name in it. The other words are always kept."""
    words = shorten_arn_to_name(name).split()
    excess = len(statement.split()) + _LEAD_PREFIX_WORDS - MAX_TITLE_WORDS
    if excess <= 0 or len(words) <= 1:
        return statement.replace(name, shorten_arn_to_name(name))
    kept = words[: max(1, len(words) - excess)]
    return statement.replace(name, f"{' '.join(kept).rstrip(',')}…")


def shorten_arn_to_name(name: str) -> str:
    """Return the name of the resource that an ARN identifies. Any other name is returned unchanged."""
    return _ARN_PREFIX.sub("", name)


def _require_short_title(template: str) -> str:
    if not fits_title(template):
        raise ValueError(f"{template!r} has {len(template.split())} words; shorten it to at most {MAX_TITLE_WORDS}")
    return template


TitleTemplate = Annotated[str, AfterValidator(_require_short_title)]
"""A title in a TOML file, in which SERVICE stands for the name of a component."""
