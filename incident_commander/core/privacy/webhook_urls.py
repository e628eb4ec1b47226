"""Hides the path and the query of an action's webhook, because they may contain a secret."""

import re
from urllib.parse import unquote

_PARTS = re.compile(r"(?P<origin>https?://[^/?#]*)(?P<path>[^?#]*)\??(?P<query>.*)", re.DOTALL)
_URL = r"https?://[^/?#\s]+[/?#]\S*?"
_IN_RESULTS = re.compile(
    rf"\bwebhook ({_URL})(?=: | \(| with \{{| was being | is signed | is no longer | did cannot |…|$)"
    rf"|\b(?:GET|POST) ({_URL})(?= would be called | gave no answer: | could not be reached: | answered .{{0,310}}: )"
)
"""Matches the sentences in which versions up to 0.5 named a webhook by its whole URL."""
MIN_REPEATED_CHARACTERS = 4
"""A shorter path or query would also match other parts of a text."""


def shorten_webhook_url(url: str) -> str:
    """Return only the scheme, the host and the port of a URL."""
    return parts["origin"] if (parts := _PARTS.match(url)) else ""


def hide_webhook_url(text: str, url: str) -> str:
    """Shorten a URL in a text. Also hide its path and its query on their own, because error pages repeat them."""
    if (parts := _PARTS.match(url)) is None:
        return text
    text = text.replace(url, parts["origin"])
    for part in (parts["path"], parts["query"], unquote(parts["path"]), unquote(parts["query"])):
        if len(part) >= MIN_REPEATED_CHARACTERS:
            text = re.sub(rf"(?<!:/){re.escape(part)}", "…", text)  # A path may also be the start of the host.
    return text


def hide_earlier_webhook_urls(text: str) -> str:
    """Shorten the URLs in what an earlier version wrote about an action's webhook."""
    if "://" not in text:
        return text
    urls = {match[1] or match[2] for match in _IN_RESULTS.finditer(text)}
    for url in sorted(urls, key=len, reverse=True):
        text = hide_webhook_url(text, url)
    return text
