"""Holds what all forms need to validate what an admin enters. Error messages never repeat a URL or a secret."""

from .texts.placeholders import find_placeholder_form

MAX_URL_LENGTH = 2048


class NotSaved(ValueError):
    """An entry is invalid, fails its test or cannot be changed by guided setup. The message says what to do."""


def require_no_placeholder(*entries: str) -> None:
    """Raise NotSaved if a URL or a token still contains a placeholder."""
    if form := next(filter(None, map(find_placeholder_form, entries)), ""):
        raise NotSaved(f"The entry contains a placeholder like {form}, which is not filled in. Enter the real value.")


def require_one_url(written: str) -> str:
    """Return an entry without the spaces around it. Raises NotSaved if it cannot be a single URL."""
    if not (url := written.strip()):
        raise NotSaved("Enter a URL.")
    if len(url) > MAX_URL_LENGTH:
        raise NotSaved(f"The URL can have at most {MAX_URL_LENGTH:,} characters.")
    require_no_placeholder(url)
    if " " in url or not url.isprintable():
        raise NotSaved("Enter one URL, without spaces. Write a space in a password as %20.")
    return url
