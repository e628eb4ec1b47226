"""Holds what all forms need to validate what an admin enters. Error messages never repeat a URL or a secret."""

MAX_URL_LENGTH = 2048


class NotSaved(ValueError):
    """An entry is invalid, fails its test or cannot be changed by guided setup. The message says what to do."""


def require_one_url(written: str) -> str:
    """Return an entry without the spaces around it. Raises NotSaved if it cannot be a single URL."""
    if not (url := written.strip()):
        raise NotSaved("Enter a URL.")
    if len(url) > MAX_URL_LENGTH:
        raise NotSaved(f"The URL can have at most {MAX_URL_LENGTH:,} characters.")
    if " " in url or not url.isprintable():
        raise NotSaved("Enter one URL, without spaces. Write a space in a password as %20.")
    return url
