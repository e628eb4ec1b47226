"""Detects secrets and personal data in text with regular expressions."""

import re
from typing import Final

HIDDEN = "[hidden]"
_OPENING_QUOTE = r" {1,3}(?P<quote>\\?[\"'`])"
_GENERATED_VALUE = r"(?=[\w+/.~-]{0,256}\d)(?=[\w+/.~-]{0,256}[A-Za-z])(?P<masked>[^\s\"'`\\\[\]:]{8,256}+)(?!:)"
"""A value with a digit and a letter, unlike the word in `unexpected token "SELECT"`. An ARN is not such a value."""
_NAME_OF_SECRET = r"(?:[a-z0-9]{1,15}[./_-]){0,12}[a-z0-9]{1,15}(?P=quote)|\S{1,256} (?:was )?not found"
"""Short lower-case words, as in the name of a Kubernetes Secret, or anything that was looked up and not found."""
SECRETS: Final[tuple[tuple[str, re.Pattern[str]], ...]] = (
    (
        "PRIVATE_KEY",
        re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----.{0,10000}?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)", re.DOTALL),
    ),
    ("AWS_KEY", re.compile(r"\b(?:AKIA|ASIA)[A-Z0-9]{16}\b")),
    ("TOKEN", re.compile(r"\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{4,}")),
    (
        "TOKEN",
        re.compile(r"\b(?:gh[pousr]_[A-Za-z0-9]{20,}|xox[abprs]-[A-Za-z0-9-]{10,}|(?:sk-|syt_)[A-Za-z0-9_-]{20,})\b"),
    ),
    ("TOKEN", re.compile(r"(?i)(?<=bearer )[A-Za-z0-9._~+/-]{12,}=*")),
    ("PASSWORD", re.compile(r"(?<=://)[^\s/:@]{1,64}:[^\s/@]{1,128}(?=@)")),
    (
        "SECRET",
        re.compile(
            r"(?i)(?:password|passwd|pwd|secret|api[_-]?key|access[_-]?key|auth[_-]?token)[\"']?\s{0,3}[=:]\s{0,3}"
            r"[\"']?(?P<masked>[^\s\"',;&<>\[\]]{4,256})"
        ),
    ),
    (
        "SECRET",
        re.compile(
            r"(?i)(?:password|(?<!/)passwd|passphrase|client[ _-]?secret"
            r"|(?:api|access|secret)[ _-]?key|auth[ _-]?token)"
            # A quote that is followed by a space or a separator ends a text, as in `msg="no password " user="ana"`.
            rf"{_OPENING_QUOTE}(?![\s,;)\[\]}}])(?P<masked>(?:(?!(?P=quote))\\?.){{1,256}})"
        ),
    ),
    ("SECRET", re.compile(rf"(?i:token){_OPENING_QUOTE}{_GENERATED_VALUE}")),
    ("SECRET", re.compile(rf"(?i:secret|credentials?|pwd){_OPENING_QUOTE}(?!{_NAME_OF_SECRET}){_GENERATED_VALUE}")),
)
"""Each kind of secret with its pattern. If a pattern ends in a group named `masked`, only that group is the secret."""
SECRET_WORDS = r"passw(?:or)?d|pwd|secret|token|credentials?|signature|(?:api|access|private|routing|secret)[_-]?key"
LIKELY_SECRETS: Final[tuple[tuple[str, re.Pattern[str]], ...]] = tuple(
    ("SECRET", re.compile(pattern))
    for pattern in (
        # The value needs a digit and a letter, so that "invalid token: signature expired" stays readable.
        # In an ARN of Secrets Manager, the value would be the region.
        rf"(?i)(?!secretsmanager:)(?:{SECRET_WORDS})[\w.-]{{0,20}}\\?[\"']?\s{{0,3}}(?:=~|[=:])\s{{0,3}}\\?[\"']?"
        r"(?=[\w+/.~%-]{0,256}\d)(?=[\w+/.~%-]{0,256}[a-z])(?P<masked>[\w+/.~%-]{8,}=*)",
        r"(?i)[?&](?:token|key|sig|code)=(?P<masked>[^\s&\"'\[\]]{8,})",
        r"(?i)authorization[\"']?\s{0,3}[=:]\s{0,3}[\"']?(?:basic|token) (?P<masked>[\w+/.~-]{8,}=*)",
        r"://:(?P<masked>[^\s/@\[\]]{1,128})(?=@)",
        r"hooks\.slack\.com/services/(?P<masked>[\w/]+)",
        r"(?i)(?:--(?:password|passwd|token|secret|api-key) {1,3}|_pass(?:phrase)?=)[\"']?"
        r"(?P<masked>[^\s\"'\[\]-][^\s\"']{3,256})",
        r"\s(?:-u|--user) {1,3}[\"']?[\w.@-]{1,64}:(?P<masked>[^\s\"'\[\]]{4,256})",
        r"(?i)\bcookie[\"']?:\s{0,3}[\"']?"
        r"(?P<masked>[\w.-]{1,64}=[^\s\"';\[\]]+(?:; ?[\w.-]{1,64}=[^\s\"';\[\]]+){0,30})",
    )
)
"""Additional patterns for secrets in diffs, commands, headers and URLs. They also match some harmless text, so they are
applied only to text that is sent to external services.
"""
PERSONAL_DATA: Final[tuple[tuple[str, re.Pattern[str]], ...]] = (
    ("EMAIL", re.compile(r"\b[A-Za-z0-9._%+-]{1,64}@[A-Za-z0-9-]{1,63}(?:\.[A-Za-z0-9-]{1,63}){1,5}\b")),
    ("CARD", re.compile(r"\b(?:\d[ -]?){12,18}\d\b(?!:\d\d:\d\d)")),  # not a number, a date and an hour
    ("IBAN", re.compile(r"\b[A-Z]{2}\d{2}(?: ?[A-Z0-9]{4}){3,7}(?: ?[A-Z0-9]{1,3})?\b")),
    ("SSN", re.compile(r"\b\d{3}-\d{2}-\d{4}\b")),
    ("PHONE", re.compile(r"(?<![\w+])\+\d{1,3}[ -]?(?:\(\d{1,4}\)|\d{1,4})(?:[ -]?\d{2,4}){2,4}\b")),
)
"""Each kind of personal data with its pattern. A match of `CARD` must also pass `is_card`."""


def without_secrets(text: str, patterns: tuple[tuple[str, re.Pattern[str]], ...] = SECRETS) -> str:
    """Return the text with each secret replaced by `HIDDEN`."""
    for _, pattern in patterns:
        text = pattern.sub(lambda match: match[0].removesuffix(match[match.lastgroup or 0]) + HIDDEN, text)
    return text


def redacted(text: str) -> str:
    """Return the text with all secrets and personal data replaced by `HIDDEN`."""
    text = without_secrets(text)
    for kind, pattern in PERSONAL_DATA:
        text = pattern.sub(_hidden_card if kind == "CARD" else HIDDEN, text)
    return text


def is_card(text: str) -> bool:
    """Return whether the digits pass the Luhn check for card numbers.

    Most other long numbers, such as timestamps, fail it.
    """
    digits = [int(each) for each in text if each.isdigit()]
    doubled = [2 * each - 9 if each > 4 else 2 * each for each in digits[-2::-2]]
    return (sum(digits[-1::-2]) + sum(doubled)) % 10 == 0


def _hidden_card(match: re.Match[str]) -> str:
    return HIDDEN if is_card(match[0]) else match[0]
