"""Decides whether a passage that a search returned is about the problem at all.

A search always returns its nearest passages, however far away they are, and every service scores them on its own scale.
So relevance is judged from the words, in the same way for all services.
"""

import re
from collections.abc import Iterable, Sequence

from incident_commander.core.llm.requests import Passage

from .vectors import split_search_words

MIN_SHARED_WORDS = 2
"""How many key words a passage must share with a topic. One admits many unrelated passages. Three would
exclude an earlier incident with the same fault in another service."""
MIN_SHARE_IN_TITLE = 1 / 3
"""A passage also qualifies if its title has this share of the key words, as "Memory" does for a memory leak."""

_FILLERS = frozenset(
    split_search_words("an and are as at be by do for from has have how in is it no not of on or the to what with")
)
_COMMON = (
    "about above after alarm alert almost api app aws bad been being below cannot check count critical down error fail "
    "failure fault full high html incident kube kubernetes low many md nearly one out pdf problem prod production rate "
    "ratio run runbook server service slow threshold too txt unknown up usage used"
)
"""Words that are common in alerts and runbooks on any subject."""


def select_relevant(passages: Iterable[Passage], topics: Sequence[str], service: str) -> tuple[Passage, ...]:
    """Return the passages that are about one of the topics or about the service, in their order.

    Args:
        topics: The names of alerts, or short descriptions of faults.
    """
    return tuple(passage for passage in passages if any(_is_about(passage, topic, service) for topic in topics))


def select_by_keywords(passages: Iterable[Passage], keywords: str) -> tuple[Passage, ...]:
    """Return the passages that have one of the keywords that somebody chose, in their order."""
    wanted = _stem_words(keywords) - _FILLERS
    return tuple(passage for passage in passages if wanted & _stem_words(f"{passage.title} {passage.text}"))


def _is_about(passage: Passage, topic: str, service: str) -> bool:
    """Return whether a passage names the topic, shares enough key words with it, or is the service's own runbook.

    The service's name counts as one key word.
    """
    whole = f"{passage.title} {passage.text}"
    if len(split_search_words(topic)) > 1 and topic.casefold() in whole.casefold():
        return True
    own = _find_key_words(service)
    if own and own in map(_find_key_words, passage.title.split(":")):
        return True
    wanted, present = _find_key_words(topic) - own, _find_key_words(whole)
    if wanted and len(wanted & _find_key_words(passage.title)) / len(wanted) >= MIN_SHARE_IN_TITLE:
        return True
    return len(wanted & present) + bool(own and own <= present) >= MIN_SHARED_WORDS


def _find_key_words(text: str) -> set[str]:
    return _stem_words(text) - _IGNORED


def _stem_words(text: str) -> set[str]:
    """Return the words without their endings, so that `leaks` matches `leaking`."""
    return {re.sub(r"(?<=\w{3})(?:ing|ions?|ed|es|e|(?<!s)s)$", "", word) for word in split_search_words(text)}


_IGNORED = _stem_words(" ".join((*_FILLERS, _COMMON)))
