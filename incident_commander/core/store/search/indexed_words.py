"""Keeps the words that an incident's alerts repeat out of the full-text index.

A search for a common word then reads about one index entry for each incident, instead of one for each alert.
"""

from collections.abc import Sequence

from cachetools import LRUCache

_MAX_INCIDENTS, _MAX_WORDS_PER_INCIDENT = 1000, 500
"""The limits of the memory. A word that was forgotten is indexed again, which does not change any search result."""


class IndexedWords:
    """Remembers which words are in the index for the most recently changed incidents.

    This is safe with several workers, because an incident's words stay in the index until the incident is archived.
    """

    def __init__(self) -> None:
        self._of_incident = LRUCache[str, set[str]](_MAX_INCIDENTS)

    def columns(self, incident_id: str, words: str, labels: Sequence[str] = ()) -> dict[str, str]:
        """Divide the words of a new row of `search_texts` between its columns, and remember them as indexed."""
        known = self._of_incident.get(incident_id)
        if known is None or len(known) > _MAX_WORDS_PER_INCIDENT:
            known = self._of_incident[incident_id] = set()
        own = words.split()
        new = [word for word in dict.fromkeys((*own, *labels)) if word not in known]
        repeated = [word for word in own if word in known]
        known.update(new)
        return {"words": " ".join(new), "repeated_words": " ".join(repeated)}

    def clear(self) -> None:
        """Forget all words, after rows were deleted from the index."""
        self._of_incident.clear()
