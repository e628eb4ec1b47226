"""Lists the kinds of ledger event."""

from pathlib import Path
from typing import get_args

from incident_commander.core.event import EventKind
from incident_commander.core.files.toml import read_toml

from .markdown import format_markdown_table


def format_event_kinds() -> str:
    """Return a table for each group of events. Raises ValueError if `events.toml` has missing or unknown kinds."""
    groups = read_toml(Path(__file__).with_name("events.toml"))
    if different := {kind for group in groups.values() for kind in group} ^ set(get_args(EventKind)):
        raise ValueError(f"server/reference/events.toml and EventKind differ in {sorted(different)}")
    return "\n\n".join(
        f"## {title}\n\n"
        + format_markdown_table(("Kind", "Meaning"), ((f"`{kind}`", meaning) for kind, meaning in group.items()))
        for title, group in groups.items()
    )
