"""Limits the length of the title of a cause."""

from typing import Annotated

from pydantic import AfterValidator

MAX_TITLE_WORDS = 12
"""The length of a title that can be read at a glance, and that fits on two lines of a phone."""


def fits_title(text: str) -> bool:
    """Return whether a text is short enough to be a title."""
    return len(text.split()) <= MAX_TITLE_WORDS


def first_that_fits(*titles: str) -> str:
    """Return the first title that is neither empty nor too long. If there is none, the last one is shortened."""
    shortened = " ".join(titles[-1].split()[:MAX_TITLE_WORDS])
    return next((title for title in titles if title and fits_title(title)), shortened)


def _checked(template: str) -> str:
    if not fits_title(template):
        raise ValueError(f"{template!r} has {len(template.split())} words; shorten it to at most {MAX_TITLE_WORDS}")
    return template


TitleTemplate = Annotated[str, AfterValidator(_checked)]
"""A title in a TOML file, in which SERVICE stands for the name of a component."""
