"""Reads how long a server asks its clients to wait."""

from collections.abc import Mapping

from urllib3.exceptions import InvalidHeader
from urllib3.util import Retry

MAX_DELAY_SECONDS = 86400


def parse_retry_delay(
    headers: Mapping[str, str], name: str = "retry-after", maximum: int = MAX_DELAY_SECONDS
) -> float | None:
    """Return the seconds that a header such as Retry-After gives as a number or a date, or None if it gives neither."""
    text = headers.get(name, "").strip()
    if text.isascii() and text.replace(".", "", 1).isdigit():  # Some servers send a fraction, which urllib3 rejects.
        return float(min(float(text), maximum))
    try:
        return Retry(retry_after_max=maximum).parse_retry_after(text)
    except InvalidHeader, ValueError, OverflowError:
        return None
