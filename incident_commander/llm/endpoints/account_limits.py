"""Recognises the limits of a vendor's account that a retry does not lift. Vendors use different statuses for them."""

import re
from typing import Literal

AccountLimit = Literal["spending", "credit", "daily_quota", "request_size"]
"""`request_size` means that one request has more tokens than the account may use in a minute."""

_PATTERNS: dict[AccountLimit, str] = {
    "spending": r"(spend|usage|hard)[ _]limit|budget[ _](has been )?exceeded",
    "credit": r"insufficient[ _](quota|balance|credit)|credit[ _]balance|billing_",
    "daily_quota": r"per[ -]?day",
    "request_size": r"request too large",
}
"""The words for each limit. The first match applies."""


def detect_account_limit(error: str) -> AccountLimit | None:
    """Return the lasting limit that an error message reports, or None if it reports none."""
    if limit := next((name for name, words in _PATTERNS.items() if re.search(words, error, re.IGNORECASE)), None):
        return limit
    # Gemini's rate limit has the same words as OpenAI's exhausted credit.
    has_no_credit = "exceeded your current quota" in error.lower() and "RESOURCE_EXHAUSTED" not in error
    return "credit" if has_no_credit else None
