"""Looks up the meaning of a word that a monitoring tool uses, ignoring case and punctuation."""

import re
from functools import lru_cache
from typing import Self

from pydantic import PrivateAttr, model_validator

from incident_commander.core.base import Value

_NOT_LETTERS = re.compile(r"[\W_]+")


class WordTable[M: str](Value):
    """A table of the words for each severity or status, as listed in `severity.toml` and `status.toml`.

    Attributes:
        words: The words that most tools use.
        tools: The words that have a special meaning for individual tools. Each entry is keyed by a tool's name, and
            applies to the alerts whose source contains that name.
    """

    words: dict[M, tuple[str, ...]]
    tools: dict[str, dict[M, tuple[str, ...]]]
    _meanings: dict[str, dict[str, M]] = PrivateAttr()

    @model_validator(mode="after")
    def _read(self) -> Self:
        of_tools = {normalise_word(tool): _by_word(tool, words) for tool, words in self.tools.items()}
        self._meanings = {**of_tools, "": _by_word("words", self.words)}  # every source contains ""
        return self

    def meaning(self, word: str, source: str) -> M | None:
        """Return the meaning of a word in the alerts of the given source, or None if the word is unknown."""
        word, source = normalise_word(word), normalise_word(source)
        tables = (meanings for tool, meanings in self._meanings.items() if tool in source)
        return next((meanings[word] for meanings in tables if word in meanings), None)


def _by_word[M: str](name: str, words: dict[M, tuple[str, ...]]) -> dict[str, M]:
    """Map each word to its meaning. Raises ValueError if a word is listed under two meanings."""
    found: dict[str, M] = {}
    for meaning, listed in words.items():
        own = {normalise_word(word) for word in listed}
        if both := sorted(own & found.keys()):
            raise ValueError(f"{name}: {', '.join(both)} is listed under two meanings")
        found |= dict.fromkeys(own, meaning)
    return found


@lru_cache(maxsize=4096)
def normalise_word(word: str) -> str:
    """Normalise a word by converting it to lower case and removing spaces and punctuation."""
    return _NOT_LETTERS.sub("", word.casefold())
