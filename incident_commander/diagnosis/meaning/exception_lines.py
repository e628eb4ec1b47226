"""Recognises the lines of a stack trace that say what went wrong, and removes what would push them out of sight."""

import re

MIN_LONG_PATH_CHARACTERS = 200
"""The path and query of a URL are left out from this length. Signed URLs often have more than a thousand characters."""

EXCEPTION_LINE = re.compile(
    r"(?:\| |---> |\[cause\]: |\[errors\]: \[ ?)?"  # in a Python exception group, in .NET, and in Node.js
    r"(?:(?:Caused by|caused by|Suppressed|Wrapped by): |panic: |fatal error: "
    r"|(?=[\w$.:\\]{0,200}?(?:Error|Exception|Throwable|Timeout|Errno::[A-Z]+)(?![\w$.]))"
    r"(?:[\w$]++(?:\.|::|\\))*[A-Z][\w$]*+(?: \((?:0x)?[\dA-F-]++\)| \[\w++\])?(?:: |:?$))",
    re.MULTILINE,
)
"""Matches the start of the line on which an exception states its type and its message, after any indentation."""

_LONG_URL = re.compile(rf"""(?<=\w)://(?P<host>[^\s"'/]*+)/[^\s"']{{{MIN_LONG_PATH_CHARACTERS},}}+""")


def is_exception_line(line: str) -> bool:
    """Return whether a line states an exception or its cause, however it is indented."""
    return EXCEPTION_LINE.match(line.lstrip()) is not None


def shorten_long_urls(text: str) -> str:
    """Replace the path and query of each long URL with an ellipsis, because the reason usually follows the URL."""
    return _LONG_URL.sub(_shortened_url, text) if "://" in text else text


def _shortened_url(url: re.Match[str]) -> str:
    # Without its `@`, a password that contains a slash would no longer be recognised and redacted.
    may_have_password = "@" in url[0]
    return "://…" if may_have_password else f"://{url['host']}/…"
