"""Parts of error messages and notifications: the first mistake in invalid data, and the beginning of a long list."""

from collections.abc import Sequence

from pydantic import ValidationError


def first_mistake(error: ValidationError, whole: str = "") -> str:
    """`rules.1.actions: Field required`; a mistake of the data as a whole begins with `whole` instead of a field."""
    first = error.errors()[0]
    return f"{'.'.join(str(part) for part in first['loc']) or whole}: {first['msg']}"


def some_of(names: Sequence[str], most: int) -> str:
    """`checkout, cart and 3 more`, with at most `most` names."""
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return f"{', '.join(names[:most])}{more}"


def as_sentence(text: str) -> str:
    """The text with a full stop, and with a capital letter unless it begins with a name such as a path."""
    first = text.partition(" ")[0]
    capital = text[:1].upper() + text[1:] if first.rstrip(",;").isalpha() else text
    return capital if not text or text.endswith((".", "?", "!")) else f"{capital}."
