"""Recognises secrets in a text by their form."""

import re
from typing import Final

HIDDEN = "[hidden]"
SECRETS: Final[tuple[tuple[str, re.Pattern[str]], ...]] = (
    (
        "PRIVATE_KEY",
        re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----.{0,10000}?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)", re.DOTALL),
    ),
    ("AWS_KEY", re.compile(r"\b(?:AKIA|ASIA)[A-Z0-9]{16}\b")),
    ("TOKEN", re.compile(r"\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{4,}")),
    ("TOKEN", re.compile(r"\b(?:gh[pousr]_[A-Za-z0-9]{20,}|xox[abprs]-[A-Za-z0-9-]{10,}|sk-[A-Za-z0-9_-]{20,})\b")),
    ("TOKEN", re.compile(r"(?i)(?<=bearer )[A-Za-z0-9._~+/-]{12,}=*")),
    ("PASSWORD", re.compile(r"(?<=://)[^\s/:@]{1,64}:[^\s/@]{1,128}(?=@)")),
    (
        "SECRET",
        re.compile(
            r"(?i)(?:password|passwd|pwd|secret|api[_-]?key|access[_-]?key|auth[_-]?token)[\"']?\s{0,3}[=:]\s{0,3}"
            r"[\"']?(?P<masked>[^\s\"',;&<>\[\]]{4,256})"
        ),
    ),
)
"""Each kind with its pattern. If that ends in a group `masked`, only the group is the secret."""


def without_secrets(text: str) -> str:
    """The text with `HIDDEN` for each secret."""
    for _, pattern in SECRETS:
        text = pattern.sub(lambda match: match[0].removesuffix(match[match.lastgroup or 0]) + HIDDEN, text)
    return text
