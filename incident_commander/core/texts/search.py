"""The search syntax that people and models use for telemetry."""


def matches_search(text: str, search: str) -> bool:
    """Return whether a text matches a search, ignoring case.

    The search `a b|c` matches a text that contains both a and b, or contains c. An empty search matches every text.
    """
    lower = text.casefold()
    choices = [words for choice in search.casefold().split("|") if (words := choice.split())]
    return not choices or any(all(word in lower for word in words) for words in choices)
