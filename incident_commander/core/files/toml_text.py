"""Suggests what a misspelt word in a file was meant to be."""

from collections.abc import Sequence
from difflib import get_close_matches


def suggest_similar_word(word: str, known: Sequence[str]) -> str:
    """Return a suggestion such as `; do you mean 'services'?`, or the list of valid words if none is similar."""
    near = get_close_matches(word, known, n=1)
    return f"; do you mean {near[0]!r}?" if near else f"; choose from {', '.join(known)}"
