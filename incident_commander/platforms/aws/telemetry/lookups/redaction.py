"""Removes what may be secret from a text that is allowed to be shown."""

import re

from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.privacy.secret_patterns import HIDDEN

MAX_TEXT_CHARACTERS = 1_500
"""The length of one value. Only the description of an AWS Health event is usually longer."""
_MAX_SEARCHED_CHARACTERS = 4 * MAX_TEXT_CHARACTERS
"""A text is redacted before it is shortened, because a part of a secret would not be recognised."""
_URL_AFTER_SCHEME = re.compile(r"(?<=://)\S+")
_HOST = re.compile(r"[\w.*-]+(?::\d+)?")
_QUERY = re.compile(r"\?[\w%.-]{1,64}=\S*")
_QUOTED_INPUT = re.compile(r"(?<![$#])\{|\bvalue:? ['\"(\[]", re.IGNORECASE)
"""Matches where an error message begins to quote a request, as Lambda's does with environment variables.

`${...}` is a variable in a policy, and `#{...}` is one in a redirect.
"""


def redact_lookup_text(text: str) -> str:
    """Return a text on one line, without secrets, personal data, quoted input, and the paths and queries of URLs."""
    text = " ".join(text[:_MAX_SEARCHED_CHARACTERS].split())
    if quoted := _QUOTED_INPUT.search(text):
        text = text[: quoted.start()] + HIDDEN
    text = _QUERY.sub(f"?{HIDDEN}", _URL_AFTER_SCHEME.sub(_host_only, text))
    return redact_text(text)[:MAX_TEXT_CHARACTERS]


def _host_only(address: re.Match[str]) -> str:
    """Return the host of a URL. If there is an `@`, what looks like a host can be a part of a password."""
    authority, _, path = address[0].partition("/")
    host = authority.rpartition("@")[2].partition("?")[0]
    if "@" in path or not _HOST.fullmatch(host):
        return HIDDEN
    return host if host == address[0] else f"{host}/{HIDDEN}"
