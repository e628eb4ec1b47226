"""Builds sets of words from space-separated strings."""


def build_word_set(text: str) -> frozenset[str]:
    """Return the set of whitespace-separated words in a string."""
    return frozenset(text.split())
