"""Maps the field names of other tools to those of the `generic` format."""

import re
from collections.abc import Callable

from pydantic import JsonValue

from ..fields import as_text
from ..words.severity import severity_of
from ..words.status import status_of

_OTHER_NAMES: dict[str, tuple[tuple[str, ...], Callable[[str], object]]] = {
    "name": (
        ("title", "alert_name", "alertname", "rule_name", "check_name", "search_name", "check", "message", "subject"),
        str,
    ),
    "status": (("state", "alert_status"), status_of),
    "severity": (("priority", "urgency", "level"), severity_of),
}
"""For each field: its other names, of which the first present one counts, and a check that its text must pass."""
_PREFIX = re.compile(
    r"(?:\[([\w -]+?)(?: on [^]]*|:\d+)?\]|(problem|resolved|recovered|recovery)(?: in [\dhms ]+)?:)\s*(?=\S)",
    re.IGNORECASE,
)
"""A status in front of a title: `[Triggered on {host:a}] `, `Resolved in 8m 4s: `."""


def with_usual_names(
    fields: dict[str, JsonValue], path: str, notes: list[str], *, named: bool = False
) -> dict[str, JsonValue]:
    """Rename the fields of other tools to the generic ones, if those are missing.

    Args:
        named: The alert's name is known from the event that carries it.
    """
    renamed = dict(fields)
    if isinstance(name := fields.get("name"), str):
        renamed["name"] = _without_status(name)
    for ours, (others, means) in _OTHER_NAMES.items():
        if as_text(fields.get(ours)).strip() or (named and ours == "name"):
            continue
        for theirs in others:
            text = as_text(fields.get(theirs)).strip()
            if text and means(text):
                renamed[ours] = _without_status(text) if ours == "name" else text
                del renamed[theirs]
                notes.append(f"{path}{theirs} was read as {ours}")
                break
    return renamed


def _without_status(title: str) -> str:
    """A title without a status in front, such as `[Recovered] X`, so that both ends of an alert have the same name."""
    prefix = _PREFIX.match(title)
    return title[prefix.end() :] if prefix and status_of(prefix[1] or prefix[2]) else title
