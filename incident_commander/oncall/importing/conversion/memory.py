"""Remembers what an import produced, so that the next import can tell which side has changed an entry."""

import hashlib
import json
from typing import Literal

from pydantic import Field

from incident_commander.core.base import Value

Changed = Literal["nowhere", "here", "there", "both"]
"""Where an entry was changed since the last import: in Incident Commander, in the old tool, or in both."""


class ImportMemory(Value):
    """What the last import from one tool produced. It holds digests of entries, because they contain addresses.

    Attributes:
        entries: The digest of each entry, or of one part of an entry, by the digest of its key.
        routes: The digests of the routes' keys, in the old tool's order.
        overrides: The IDs of the overrides.
        answers: The matcher that an admin gave for each condition that could not be converted, by the question's ID.
    """

    entries: dict[str, str] = {}
    routes: tuple[str, ...] = ()
    overrides: frozenset[str] = frozenset()
    answers: dict[str, str] = Field(default={}, exclude_if=lambda answers: not answers)


class ImportVersions:
    """Compares entries with the last import, and collects the entries of the next memory."""

    def __init__(self, last: ImportMemory) -> None:
        self.last = last
        self.entries: dict[str, str] = {}

    def knows(self, key: str) -> bool:
        """Return whether the last import produced something for a key."""
        return compute_entry_digest(key) in self.last.entries

    def is_as_imported(self, key: str, value: object) -> bool:
        """Return whether the last import produced this value. None means that the entry does not exist."""
        return self.last.entries.get(compute_entry_digest(key)) == (
            None if value is None else compute_entry_digest([key, value])
        )

    def remember(self, key: str, value: object) -> None:
        """Record what this import produces."""
        if value is not None:
            self.entries[compute_entry_digest(key)] = compute_entry_digest([key, value])

    def carry_over(self, key: str) -> None:
        """Keep what the last import produced, for an entry that stays although this import does not produce it."""
        if self.knows(key):
            self.entries[compute_entry_digest(key)] = self.last.entries[compute_entry_digest(key)]

    def compare(self, key: str, here: object, there: object, source: object = None) -> Changed:
        """Return where an entry was changed, and remember the old tool's version.

        Args:
            source: What `there` was converted from, if the result of the conversion also depends on the date.
        """
        self.remember(key, there)
        self.remember(f"source of {key}", source)
        if here == there:
            return "nowhere"
        if self.is_as_imported(key, here):
            return "there"
        if there is None:
            return "both"
        has_same_source = source is not None and self.is_as_imported(f"source of {key}", source)
        return "here" if has_same_source or self.is_as_imported(key, there) else "both"


def compute_entry_digest(value: object) -> str:
    """Return a short digest of a JSON value."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]
