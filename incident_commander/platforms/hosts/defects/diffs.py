"""Reads the unified diff of a configuration file, whatever its format is."""

import re

_COMMENT = re.compile(r"\s*(?:$|[#;]|//|--(?:\s|$)|<!--.*-->\s*$|<no newline at |<CR(?:LF)?>$)")
_SETTING = re.compile(
    r"""\W{0,40}
    (?:(?:define|export|set|option|env|setenv|environment|php_\w{1,20})\W{1,10})?  # a keyword before the name
    (?P<name>[a-z_][\w.-]{1,60})
    (?!://)\b  # An address is a value.
    (?P<qualifier>\ [a-z_-]{3,20}(?=\ +\d))?  # the second word of a name such as `timeout server 30s`
    ['"\]]{0,2}\s{0,40}[\s=:,>(]\s*\S  # A word without a value may itself be a value.
    """,
    re.IGNORECASE | re.VERBOSE,
)


def list_changed_settings(diff: str) -> list[str]:
    """Return the names of the settings on the changed lines, without their values."""
    lines = (line for line in (*_lines(diff, "+"), *_lines(diff, "-")) if not _COMMENT.match(line))
    settings = filter(None, map(_SETTING.match, lines))
    return list(dict.fromkeys(each["name"] + (each["qualifier"] or "") for each in settings))


def is_only_comments(diff: str) -> bool:
    """Return whether a diff is known and complete, and changes nothing but comments and empty lines."""
    is_complete = bool(diff) and "\n\\ " not in diff
    return is_complete and all(_COMMENT.match(line) for line in (*_lines(diff, "+"), *_lines(diff, "-")))


def reverses_diff(diff: str, earlier: str) -> bool:
    """Return whether a diff reverses an earlier one. If only hidden values differ, that cannot be known."""
    added, removed = _lines(diff, "+"), _lines(diff, "-")
    return added != removed and (added, removed) == (_lines(earlier, "-"), _lines(earlier, "+"))


def _lines(diff: str, mark: str) -> list[str]:
    return [line[1:] for line in diff.splitlines() if line.startswith(mark)]
