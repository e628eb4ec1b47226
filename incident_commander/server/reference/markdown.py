"""Generates Markdown fragments."""

from collections.abc import Iterable, Sequence


def format_markdown_table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a table. The cells are Markdown, and may contain `|`."""
    lines = [headings, ["---"] * len(headings), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |" for line in lines)


def format_code_list(values: Iterable[object]) -> str:
    """Format the values as inline code, separated by commas."""
    return ", ".join(f"`{value}`" for value in values)


def format_exact_duration(seconds: float) -> str:
    """Format a duration in the largest unit that gives a whole number, such as `15 minutes`."""
    units = (("day", 86_400), ("hour", 3600), ("minute", 60))
    unit, size = next(((unit, size) for unit, size in units if seconds % size == 0), ("second", 1))
    return f"{seconds / size:,g} {unit}{'' if seconds == size else 's'}"
