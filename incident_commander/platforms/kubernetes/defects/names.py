"""Suggests the object that was probably intended when a name matches nothing."""

import re
from collections import defaultdict
from collections.abc import Iterable

_FILLER = re.compile(r"(?:[-_]?(?:service|svc|server|addr|address|host|hostname|url|uri|endpoint|api))+$")
_MIN_FUZZY_LENGTH = 4
"""The minimum name length for fuzzy matching. Shorter names often resemble each other by chance."""
_MAX_NAME_LENGTH = 63
"""The maximum length of a Service's name."""


class SimilarNameIndex:
    """An index for finding similar names. The cost of a search does not depend on the number of names."""

    def __init__(self, names: Iterable[str]) -> None:
        self._by_core: defaultdict[str, list[str]] = defaultdict(list)
        self._by_misspelling: defaultdict[str, list[str]] = defaultdict(list)
        self._by_part: defaultdict[str, list[str]] = defaultdict(list)
        for name in sorted(names):
            normalised = normalise_object_name(name)
            self._by_core[normalised].append(name)
            for each in _misspellings(normalised):
                self._by_misspelling[each].append(name)
            for each in _parts(normalised):
                self._by_part[each].append(name)

    def same(self, name: str) -> list[str]:
        """Return the names that differ from `name` only in case, separators or a common suffix."""
        return self._by_core.get(normalise_object_name(name), [])

    def like(self, name: str) -> list[str]:
        """Return the names that differ from `name` by a letter, a prefix or a suffix, closest first."""
        normalised = normalise_object_name(name)
        misspelt = sorted(other for each in _misspellings(normalised) for other in self._by_misspelling.get(each, ()))
        shorter = (other for each in _parts(normalised) for other in self._by_core.get(each, ()))
        longer = self._by_part.get(normalised, [])
        candidates = (*self.same(name), *misspelt, *shorter, *(longer if len(longer) == 1 else ()))
        return [other for other in dict.fromkeys(candidates) if other != name]


def normalise_object_name(name: str) -> str:
    """Normalise a name by removing case, separators and common suffixes.

    For example, `CART_SERVICE_ADDR` becomes `cart`.
    """
    name = name[:_MAX_NAME_LENGTH].lower()
    return re.sub(r"[^a-z0-9]", "", _FILLER.sub("", name)) or name


def _misspellings(name: str) -> set[str]:
    """Return the name and its variants with one letter deleted. Two names that differ by one typo share a variant."""
    return (
        {name, *(name[:index] + name[index + 1 :] for index in range(len(name)))}
        if len(name) >= _MIN_FUZZY_LENGTH
        else set()
    )


def _parts(name: str) -> list[str]:
    """Return the prefixes and suffixes of a name, longest first."""
    return [part for size in range(len(name) - 1, _MIN_FUZZY_LENGTH - 1, -1) for part in (name[:size], name[-size:])]
