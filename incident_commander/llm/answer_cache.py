"""Caches the answers of AI services, because a response stage asks the same questions when it runs again."""

from cachetools import TTLCache

SECONDS = 900.0
MAX_CACHED_ANSWERS = 256


class AnswerCache[T](TTLCache[str, T]):
    """A cache of answers by question, which evicts the least recently used answer first."""

    def __init__(self) -> None:
        super().__init__(MAX_CACHED_ANSWERS, SECONDS)
