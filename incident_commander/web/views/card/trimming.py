"""Makes the card's texts shorter without cutting a sentence, by dropping raw labels and whatever is repeated."""

import re
from collections.abc import Sequence

_URL = re.compile(r"https?://[^\s<>\"']*[^\s<>\"'.,;:)]")
_SENTENCE_END = re.compile(r"(?<=[.!?])\s+")
_RAW_DATA = re.compile(
    r"""\s*(?:
        \bVALUE\s?[=:]\s?\S+
        | (?:\bLABELS\s?[=:]\s?)?\bmap\[[^\]]*(?:\]|$)
        | (?:\bLABELS\s?[=:]\s?)?[{(]\s?[\w.]+\s?=~?[^=][^{}()]*(?:[})]|$)
        | \s\[[^\[\]]*,[^\[\]]*(?:\]|$)
    )""",
    re.VERBOSE,
)
"""Matches what alert templates print for a value, a Go map, a set of labels, and a list of samples."""


def remove_raw_labels(alert_text: str) -> str:
    """Return an alert's text without dumps of its labels and samples, such as `{job="api", pod="api-1"}`."""
    return _RAW_DATA.sub("", alert_text).strip()


def remove_repeated_sentences(texts: Sequence[str]) -> list[str]:
    """Return texts that are read one after the other, without the sentences that were already read.

    A URL that is the same as the one before it becomes `this URL`.
    """
    read, last_url = "", ""

    def shown_url(found: re.Match[str]) -> str:
        nonlocal last_url
        is_repeated, last_url = found[0] == last_url, found[0]
        if not is_repeated:
            return found[0]
        return "this URL" if found.start() else "This URL"

    trimmed = []
    for text in texts:
        new_sentences = []
        for sentence in _SENTENCE_END.split(text):
            if _words(sentence) not in read:
                new_sentences.append(_URL.sub(shown_url, sentence))
                read += _words(sentence)
        trimmed.append(" ".join(new_sentences))
    return trimmed


def _words(sentence: str) -> str:
    """Return a sentence without punctuation and capitals, and with a space on both sides of each word."""
    words = re.findall(r"\w+", sentence.casefold())
    return f" {' '.join(words)} "
