"""Shortens a text to a maximum length, or reduces it to one line."""


def shorten_text(
    text: str, max_length: int, mark: str = "…", *, counts_mark: bool = False, keep_end: int = 0, at_word: bool = False
) -> str:
    """Return a text unchanged if it has at most `max_length` characters, and otherwise its start and a mark.

    Args:
        mark: What stands in place of the removed characters.
        counts_mark: Whether the mark must also fit into `max_length`.
        keep_end: How many of the kept characters come from the end of the text, so that its middle is removed.
        at_word: Whether to cut at a space. Use it before redaction, which would not recognise half of a secret.
    """
    if len(text) <= max_length:
        return text
    kept_length = max_length - len(mark) if counts_mark else max_length
    start = text[: max(0, kept_length - keep_end)]
    if at_word:
        start = start.rpartition(" ")[0]
    return start + mark + text[len(text) - keep_end :]


def flatten_text(text: str) -> str:
    """Return a text on one line, with a single space for each run of whitespace and unprintable characters."""
    return " ".join("".join(letter if letter.isprintable() else " " for letter in text).split())
